"""Code of the solution, as a record keeps it for the report of a failure (labrun.layout)."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Note:
    """Something that happened in a line, such as "false: votes = 1"."""

    text: str
    fact: str = ""  # the entry of the record's `facts` that the note stands for


@dataclass(frozen=True)
class Statement:
    """A statement without its blocks. A report with little room shows those with the lowest rank."""

    number: int  # of its first line
    lines: tuple[str, ...]
    rank: int = 0  # 0 for an excerpt's main line, 1 for its other leads, and more for the statements around them
    column: int = 0  # at which the notes point
    notes: tuple[Note, ...] = ()


@dataclass(frozen=True)
class Excerpt:
    title: str  # such as "myraft.py:234 in RequestVote, on server 2 at 4.745 s"
    statements: tuple[Statement, ...]  # all those in a stretch of the function, without comments and docstrings


@dataclass(frozen=True)
class ShownCode:
    """The code behind a failure or a finding, and the words that a report needs beside it."""

    excerpts: tuple[Excerpt, ...] = ()  # the most telling one first
    loose_facts: tuple[str, ...] = ()  # those of the record's `facts` that belong to no line
