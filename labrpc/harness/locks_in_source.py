"""Read from a function's source which locks a line takes, and which locks are held there."""

from __future__ import annotations

import functools
import linecache
import re
from itertools import islice
from types import CodeType
from typing import NamedTuple

_PATH = r"[^\W\d][\w.]*"  # such as self.mu
_WITH = re.compile(rf"with\s+({_PATH}(?:\s*,\s*{_PATH})*)\s*:")
_CALL = re.compile(rf"({_PATH})\.(acquire|release)\(\)\s*(?:#.*)?")


class LocksAtLine(NamedTuple):
    """Locks as the source writes them, such as self.mu."""

    taken: list[str]  # by the line
    held: list[str]  # at the line
    released: set[str]  # by an earlier line; a caller may have taken them


@functools.lru_cache(maxsize=1024)
def locks_at(code: CodeType, instruction: int) -> LocksAtLine:
    """The locks at an instruction of a function. Indentation tells which `with` statements its line is in."""
    line, _, column, _ = next(islice(code.co_positions(), max(0, instruction) // 2, None))  # each has two bytes
    *before, current = linecache.getlines(code.co_filename)[code.co_firstlineno - 1 : line or 0] or [""]
    held: list[str] = []
    released: set[str] = set()
    level = _indentation(current)
    for text in reversed(before):
        statement = text.strip()
        if not statement or statement.startswith("#"):
            continue
        call = _CALL.fullmatch(statement)
        if call and call[2] == "release":
            released.add(call[1])
        elif _indentation(text) < level or (call and _indentation(text) == level):
            held += [path for path in _taken_by(statement) if path not in released]
        level = min(level, _indentation(text))
    taken = _taken_by(current.strip())
    block = _WITH.match(current, _indentation(current))
    in_body = block and (column or 0) >= block.end()  # as in `with self.mu: self.step()`
    return LocksAtLine([], taken + held, released) if in_body else LocksAtLine(taken, held, released)


def _taken_by(statement: str) -> list[str]:
    if block := _WITH.match(statement):
        return re.findall(_PATH, block[1])
    call = _CALL.fullmatch(statement)
    return [call[1]] if call and call[2] == "acquire" else []


def _indentation(text: str) -> int:
    return len(text) - len(text.lstrip())
