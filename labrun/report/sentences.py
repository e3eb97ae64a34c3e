"""Fit a report's sentences into a terminal: shorten their values, so that their advice stays whole, and wrap them.

Commands and code stay on one line, so that they can be pasted. Scripts expect one line for each message, so the callers
wrap only if the output goes to a terminal.
"""

import copy
import re
import textwrap
from collections import UserString
from collections.abc import Sequence
from typing import Any

_ID = re.compile(r"(?<![\w.])(\d{2})\d{7,}(\d{4})\b")  # a seed has fewer digits
_VALUE = re.compile(r"""(?<!\w)b?'[^']*'|"[^"]*"|\[[^\[\]]*\]|\S{200,}""")
_ONLY_TIME = re.compile(r"(: the test failed|; checked) at \d+\.\d+ s$")
_FOLDERS = re.compile(r"(?<![^\s(])(?:[A-Z]:)?[/\\]\S*[/\\](?=\S+\.py:\d)")
MAX_VALUE = 100  # characters
KEPT = 25  # characters at each end of a longer value
_COMMAND = re.compile(r"\s*(repeat with: |Am I done\? Run: )?pytest | +((\S+:)?\d+ )?\| ")  # or a line of code
_MARGIN = re.compile(r"\s*\d+\.\d{3} s  |\s*")  # a time at the left of a line, or its indentation
_UNIT = re.compile(r"(?<=\d) (?=m?s\b)")  # the space in "1.5 s"
_GLUE = "\0"  # replaces a space at which no line may end
_ERROR_LINE = re.compile(r"E {3,}")  # in pytest's tracebacks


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


def wrap(text: str, width: int, indent: str | None = None) -> list[str]:
    """Return lines of at most `width` characters, except for commands and long words.

    A continuation begins with `indent`, or by default a little to the right of its line's text.
    """
    return [row for line in text.split("\n") for row in _wrap_line(line, width, indent)]


def _wrap_line(line: str, width: int, indent: str | None) -> list[str]:
    if len(line) <= width or _COMMAND.match(line):
        return [line]
    if indent is None:
        margin = _MARGIN.match(line)
        indent = " " * min((margin.end() if margin else 0) + 2, width // 3)
    rows = textwrap.wrap(
        _UNIT.sub(_GLUE, line), width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )
    return [row.replace(_GLUE, " ") for row in rows] or [""]


def count_rows(lines: Sequence[str], width: int) -> int:
    """Count the rows that lines take in a terminal, which continues a long line in the next row."""
    return sum(max(1, -(-len(line) // width)) for line in lines)


def wrap_traceback(longrepr: Any, width: int) -> Any:
    """Return a copy of a failure's text, which is a traceback or a string, with its messages wrapped."""
    if isinstance(longrepr, str | UserString):
        return type(longrepr)("\n".join(wrap(str(longrepr), width)))
    wrapped = copy.deepcopy(longrepr)
    for traceback, *_ in getattr(wrapped, "chain", ()):
        for entry in traceback.reprentries:
            entry.lines = [row for line in entry.lines for row in _wrap_error_line(line, width)]
    return wrapped


def _wrap_error_line(line: str, width: int) -> list[str]:
    marker = _ERROR_LINE.match(line)
    return _wrap_line(line, width, f"{marker[0]}  ") if marker else [line]
