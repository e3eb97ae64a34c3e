"""Shorten, escape and list things for reports. labrpc.harness.wording has the helpers that the harness needs, too.

Text from a solution may have any size and content, so it passes through `shown` or `one_line` where it enters.
`shown` keeps the beginning of a message, a name or a path, and `cut` keeps both ends of a log.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Protocol

from labrpc.harness.wording import MAX_TEXT, short_repr

MAX_PATH = 4096  # characters; Linux allows no longer path
MAX_NAME = 100  # characters of a name, such as a file's
MAX_WORD = 80  # characters; a longer word may be cut
MAX_LISTED = 10  # names in a list; the others are only counted


def shown(text: str, limit: int = MAX_TEXT) -> str:
    """Return the text as it can be shown: at most `limit` characters, with unprintable ones except newlines escaped."""
    text = text[: limit + 1]
    if not text.isprintable():
        text = "".join(c if c.isprintable() or c == "\n" else ascii(c)[1:-1] for c in text.expandtabs(4))
    return text if len(text) <= limit else f"{_first_words(text, limit - 4)} ..."


def _first_words(text: str, most: int) -> str:
    """Return at most `most` characters of a longer text. Cut a word only if it is the first one, or very long."""
    ends = [space.start() for space in re.finditer(r"(?<=\S)\s", text[: most + 1])]
    return text[: ends[-1] if ends and most - ends[-1] <= MAX_WORD else most]


def one_line(text: str, limit: int = MAX_NAME) -> str:
    """Return the text as `shown` does, with newlines escaped, too."""
    return shown(text[: limit + 1].replace("\n", "\\n"), limit)


def whole_path(path: str) -> str:
    """Return a path as `one_line` does, but with its end, which the user needs to find or to type it."""
    return one_line(path, MAX_PATH)


def cut(text: str, most: int) -> str:
    """Remove the middle of a text that is longer than `most` characters."""
    if len(text) <= most:
        return text
    half = most // 2
    first, last = _first_words(text, half), _first_words(text[: -half - 2 : -1], half)[::-1]
    return f"{first}\n... {len(text) - len(first) - len(last)} characters left out ...\n{last}"


def shown_path(path: Path) -> str:
    """Return a path of the user's own: relative, if it lies in the current folder."""
    return str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)


def listed(names: Sequence[str], most: int = MAX_LISTED, show: Callable[[str], str] = one_line) -> str:
    """List the first names, each shortened and escaped by `show`, and count the others: "a, b and 7 more"."""
    first = ", ".join(map(show, names[:most]))
    return f"{first} and {len(names) - most} more" if len(names) > most else first


def shown_seeds(seeds: Iterable[int]) -> str:
    """List seeds: "seed 5" or "seeds 5, 7". Of many seeds, list the lowest ones and add "..."."""
    numbers = [str(seed) for seed in sorted(seeds)]
    if len(numbers) > MAX_LISTED:
        numbers[MAX_LISTED:] = ["..."]
    return f"{'seed' if len(numbers) == 1 else 'seeds'} {', '.join(numbers)}"


class Timed(Protocol):
    @property
    def time(self) -> float: ...


def time_of(event: Timed | None) -> str:
    """Return the time of an event in a trial, as in "0.605 s"."""
    return "an unknown time" if event is None else f"{event.time:.3f} s"


def describe_fields(fields: Mapping[str, object]) -> str:
    """Describe the fields of a request or a reply, as in "Client=7, Seq=2"."""
    if not fields:  # labgob does not send a field that has its zero value
        return "only empty fields (0, '' or False)"
    return ", ".join(f"{name}={short_repr(value)}" for name, value in fields.items())
