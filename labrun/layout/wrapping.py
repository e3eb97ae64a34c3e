"""Wrap the lab's sentences between words. Commands and code stay on one line, so that they can be pasted.

Scripts expect one line for each message. So the callers wrap only if the output goes to a terminal.
"""

from __future__ import annotations

import copy
import re
import textwrap
from collections import UserString
from collections.abc import Sequence
from typing import Any

_COMMAND = re.compile(r"\s*(repeat with: |Am I done\? Run: )?pytest | +((\S+:)?\d+ )?\| ")  # or a line of code
_MARGIN = re.compile(r"\s*\d+\.\d{3} s  |\s*")  # a time at the left of a line, or its indentation
_UNIT = re.compile(r"(?<=\d) (?=m?s\b)")  # the space in "1.5 s"
_GLUE = "\0"  # replaces a space at which no line may end
_ERROR_LINE = re.compile(r"E {3,}")  # in pytest's tracebacks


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
