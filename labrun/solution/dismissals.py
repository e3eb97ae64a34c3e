"""The comments with which a student dismisses a rule or a wrong step, as with a linter.

    self.log.append(entry)  # lab: ignore[creates-an-entry-without-leading]

A wrong step is dismissed at the comment's line. A rule judges messages, which have no line, so it is dismissed in the
whole solution.
"""

import contextlib
import functools
import io
import re
import tokenize
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from labrun.solution import pinned_files

_COMMENT = re.compile(r"\blab:\s*ignore\s*\[([^\]]*)\]", re.IGNORECASE)


class Dismissal(NamedTuple):
    """One name in a comment."""

    name: str  # as `name_of` spells it
    file: Path
    lines: range  # of the comment's statement, without its block

    def covers(self, kind: str) -> bool:
        return self.name == name_of(kind)

    def __str__(self) -> str:
        return f"{self.name} at {self.file.name}:{self.lines.start}"


def name_of(kind: str) -> str:
    """Return the name of a rule or a wrong step in a comment, such as "two-votes"."""
    return "-".join(re.findall(r"[^\W_]+", kind.lower()))


def comment_for(*kinds: str) -> str:
    return f"# lab: ignore[{', '.join(map(name_of, kinds))}]"


def dismissals_in(files: Iterable[Path]) -> list[Dismissal]:
    found: list[Dismissal] = []
    for file in files:
        with contextlib.suppress(OSError):  # a file that has been deleted meanwhile
            found += _dismissals_in_source(file, pinned_files.read(file))
    return found


@functools.lru_cache(maxsize=256)
def _dismissals_in_source(file: Path, source: bytes) -> list[Dismissal]:
    """A comment on a line of its own belongs to the next statement."""
    found: list[Dismissal] = []
    if b"ignore" not in source.lower():  # the usual case, which needs no tokens
        return found
    names: list[str] = []
    first_line = 0  # of the current statement
    with contextlib.suppress(SyntaxError, tokenize.TokenError, UnicodeError):  # loading the file reports these
        for token in tokenize.tokenize(io.BytesIO(source).readline):
            line = token.start[0]
            if token.type == tokenize.COMMENT:
                for listed in _COMMENT.findall(token.string):
                    names += filter(None, map(name_of, listed.split(",")))
            elif token.type in (tokenize.NEWLINE, tokenize.ENDMARKER):
                found += [Dismissal(name, file, range(first_line or line - 1, line + 1)) for name in names]
                names, first_line = [], 0
            elif token.string.strip() and not first_line:
                first_line = line
    return found
