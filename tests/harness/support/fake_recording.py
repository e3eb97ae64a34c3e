"""Write a recording of changes without a Raft."""

from __future__ import annotations

from typing import Any

from labwatch.source.lines import Line
from labwatch.state.recording import Change, Origin, Owner, Part
from labwatch.state.values import ABSENT, Object, Path


def change(
    time: float,
    path: Path | str,
    new: Any,
    old: Any = ABSENT,
    *,
    line: int = 1,
    server: int = 0,
    incarnation: int = 1,
    part: Part = "server",
    event: int = 1,
    **edit: int,
) -> Change:
    """Return a change in the function `f` of my.py. `edit` has `start` and `length` for an edit of a list."""
    origin = Origin(time, event, "thread", 1, (Line("my.py", line, "f"),))
    return Change(
        Owner(part, server, incarnation), origin, (path,) if isinstance(path, str) else path, old, new, **edit
    )


def entry(term: int, command: Any = None) -> Object:
    return Object("Entry", {"term": term, "command": command})
