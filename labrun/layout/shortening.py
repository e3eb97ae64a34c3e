"""Shorten the values in a report's sentences, so that their advice can stay whole."""

from __future__ import annotations

import re

_ID = re.compile(r"(?<![\w.])(\d{2})\d{7,}(\d{4})\b")  # a seed has fewer digits
_VALUE = re.compile(r"""(?<!\w)b?'[^']*'|"[^"]*"|\[[^\[\]]*\]|\S{200,}""")
_ONLY_TIME = re.compile(r"(: the test failed|; checked) at \d+\.\d+ s$")
_FOLDERS = re.compile(r"(?<![^\s(])(?:[A-Z]:)?[/\\]\S*[/\\](?=\S+\.py:\d)")
MAX_VALUE = 100  # characters
KEPT = 25  # characters at each end of a longer value


def short_ids(text: str) -> str:
    """Keep only the ends of long numbers, such as the random ids of clerks."""
    return _ID.sub(r"\1..\2", text)


def short_paths(text: str) -> str:
    """Leave out the folders in places such as "/home/ann/raft/raft.py:12"."""
    return _FOLDERS.sub("", text)


def split_message(message: str, whole: str) -> tuple[str, list[str]]:
    """Return a failure's sentence as one line, and its further lines. `whole` is the lab's `message` with its facts.

    Go's messages have their values on lines of their own, and a value may be empty.
    """
    message = message.removesuffix("\n")
    if "\n" in message and whole.startswith(message):
        whole = " ".join(line or "''" for line in message.split("\n")).replace(" , ", ", ") + whole[len(message) :]
    sentence, *details = short_paths(whole).replace(":\n''", ": ''").split("\n")
    sentence = _ONLY_TIME.sub("", sentence)
    return _VALUE.sub(_short_value, sentence), [line for line in details if line.strip()]


def _short_value(match: re.Match[str]) -> str:
    value = match[0]
    return value if len(value) <= MAX_VALUE else f"{value[:KEPT]} ... {value[-KEPT:]}"
