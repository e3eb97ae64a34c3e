"""The records of the traps."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

Writer = Callable[[Path], Path]
"""Writes a solution into an empty folder, and returns the path for its part's option, such as --raft."""


class Planted(NamedTuple):
    """One mistake, as a small edit of correct solutions."""

    part: str
    trap: str  # its title in the assignment, or "" if the assignment does not name it
    name: str
    found_by: str  # the name of a test or of a written scenario; further ones follow after spaces
    designs: Mapping[
        str, Writer
    ]  # at least three, unless a test of the lab fails at once or the mistake needs a certain design
    correct: Mapping[str, Writer]  # the same designs without the mistake
    missing: str = ""  # if the mistake is an omission: a pattern for a report that says what is missing


class Harmless(NamedTuple):
    """A trap that is only advice, or whose harm no run shows."""

    part: str
    trap: str
    reason: str
