"""A line of a solution, and the observations that refer to lines."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from labrpc.harness.wording import joined

Span = tuple[int, int, int, int]
"""The line and column at which an expression begins, and at which it ends."""


class Line(NamedTuple):
    """A line of a solution, and the name of the function that contains it. Source.line makes one."""

    file: str  # the path, which identifies the file
    number: int
    function: str = ""
    name: str = ""  # of the file, for messages; without one, they show the path

    @property
    def location(self) -> tuple[str, int]:
        """The file and the number. Two Lines for the same code may name different functions, as in a lambda."""
        return self.file, self.number

    def __str__(self) -> str:
        return f"{self.name or self.file}:{self.number}"


class CallSite(NamedTuple):
    """A line that called another server while its thread held locks."""

    method: str
    line: Line
    server: int
    held: Sequence[str]  # names of locks, such as "Raft.mu of server 2"


class SelfDeadlock(NamedTuple):
    """A thread that waits for a lock which it already holds."""

    thread: str
    lock: str
    at: Line
    held_at: Line


class Complaint(NamedTuple):
    """A warning of labgob: its kind, the class and field that it names, and the line that caused it."""

    kind: str
    cls: str
    field: str
    line: Line


class Raised(NamedTuple):
    """The exception that ended a trial: its class and text, and the program's innermost line."""

    text: str
    line: Line | None
    frames: tuple[tuple[Line, Span], ...] = ()  # of the program, innermost first, each with its running expression
    message: str = ""  # as in the trial's record
    servers: tuple[int, ...] = ()  # that a check of the lab has failed for
    spinning: tuple[Line, ...] = ()  # the stack of a thread that has computed for too long, innermost first
    place: str = ""  # an isolated server sends no traceback, but a text that ends with PATH:NUMBER
    is_broken_rule: bool = False  # whether a rule has failed the trial, and not an exception of the solution


def distinct(lines: Iterable[Line | None]) -> list[Line]:
    """The lines, without the later ones of the same function."""
    first: dict[tuple[str, str], Line] = {}
    for line in filter(None, lines):
        first.setdefault((line.file, line.function), line)
    return list(first.values())


def describe(lines: Iterable[Line | None]) -> str:
    """Name the functions of some lines, each once: "ticker (main.py:20) and stand (main.py:31)". "" for none."""
    return joined(f"{line.function} ({line})" if line.function else line for line in distinct(lines))
