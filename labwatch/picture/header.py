"""The header of a journal, as a picture reads it (schema: labwatch.journal). Times are in seconds."""

from typing import Any, Literal

import msgspec

from labwatch.stored_journal import MAX_TIME, Count, Server, converted
from labwatch.views.narrator import microseconds

NEVER = -1  # in a picture, the time of an event that has not happened


class RuleHeader(msgspec.Struct):
    """A broken rule of the paper."""

    message: str
    t: float
    events: list[int] = []


class RaceHeader(msgspec.Struct):
    """A data race."""

    summary: str
    t: float
    owner: str = ""  # "server 0", or "" if it is unknown
    report: str = ""


class KeyHistory(msgspec.Struct):
    """The operations of clients on one key in lab 3 (labrun.labs.service.harness.history_picture)."""

    key: str
    verdict: Literal["ok", "illegal", "unknown"]
    # Client, kind, value, time of the call and of the return (None: it did not return), and place in the order that the
    # checker found (-1: none).
    operations: list[tuple[int, str, str, float, float | None, int]]
    candidates: list[int]
    explanation: str = ""
    left_out: int = 0

    @property
    def error(self) -> float | None:
        """When the first candidate returned. One of them would have to be in the order by then, but none can be."""
        returns = [self.operations[i][4] for i in self.candidates if 0 <= i < len(self.operations)]
        return min((time for time in returns if time is not None), default=None)


class GroupHeader(msgspec.Struct):
    """A group of servers."""

    name: str
    first: Server
    servers: Count

    @property
    def numbers(self) -> range:
        return range(self.first, self.first + self.servers)


class TrackHeader(msgspec.Struct):
    """A value over time."""

    name: str
    values: list[tuple[float, str]]  # each with the time from which it holds
    note: str = ""  # why this track matters most


class TracksHeader(msgspec.Struct):
    title: str
    rows: list[TrackHeader]


class OperationHeader(msgspec.Struct):
    """An operation of a clerk."""

    client: int
    clerk: int  # the sender of its Calls
    kind: str  # without a key: the whole call, such as "Leave([1])"
    key: str | None
    value: str  # that it writes or has read, ready to be shown
    called: float
    returned: float | None
    calls: list[int]
    starts: list[int]  # the events in which Start has accepted it
    shard: int | None = None
    echoes: list[int] = []  # those of its Calls in which the test has repeated the clerk's request


class MoveHeader(msgspec.Struct):
    """The move of a shard."""

    shard: int
    t: float
    text: str
    calls: list[int]
    takings: list[tuple[float, Server, str]] = []  # when and where each of the two groups takes the configuration


class CauseHeader(msgspec.Struct):
    """The first likely cause."""

    servers: list[int]  # the main one first
    period: tuple[float, float]


class Head(msgspec.Struct):
    """The fields of a journal's header that a picture needs."""

    protocol: str | None = None  # None in the journals of earlier releases
    test: str = ""
    seed: int | None = None
    mode: str = ""
    solution: str = ""
    cause: str = ""
    message: str = ""  # of the failure; "" if there was none
    facts: str = ""  # its full text
    repeat: str = ""
    recorded_facts: list[str] = []  # changes of fields that explain it, a line each
    causes: list[str] = []  # likely ones, a line each
    title: str = ""  # the message as one line
    excerpts: list[tuple[str, str]] = []  # each with its title
    cause_period: tuple[float, float] | None = None  # s
    first_cause: CauseHeader | None = None
    needed_stalls: list[str] = []  # each "PATH:LINE" at which the failure needs threads to stall
    broken: list[RuleHeader] = []
    races: list[RaceHeader] = []
    history: KeyHistory | None = None
    operations: list[OperationHeader] = []
    suspects: list[int] = []  # positions in `operations`
    moves: list[MoveHeader] = []
    roles: list[tuple[Server, float, float, Literal["unknown", "follower", "candidate", "leader"], int]] = []
    groups: list[GroupHeader] = []  # empty if the trial has one
    tracks: TracksHeader | None = None
    dropped: int = 0
    interrupted: bool = False  # by Ctrl-C
    walk: bool = False
    scenario: bool = False  # whether the test is a hunt's written scenario or walk
    # By method: the zero values of args and reply, which are not sent.
    unsent: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {}


def read_head(decoded_line: Any) -> Head:
    """Return the header in the first line of a journal. It is empty if the line is invalid."""
    if isinstance(decoded_line, dict) and decoded_line.get("history") == {}:  # no operation has been recorded
        del decoded_line["history"]
    return converted(decoded_line, Head) or Head()


def from_header(seconds: float | None) -> int:
    """Convert a time of the header for a picture."""
    return NEVER if seconds is None else microseconds(min(max(seconds, 0.0), MAX_TIME))
