"""Convert the journal of a trial to the data that a picture shows.

`Trial` reads the lines of a journal file (schema: labwatch.journal). It ignores unknown and invalid lines, because a
submission may have written the file. Times are converted to whole microseconds.

The roles and terms of servers come from `server_roles`. An instance that has crashed no longer changes
them.
"""

from __future__ import annotations

import bisect
import re
from collections.abc import Iterable
from typing import Annotated, Any, Final, Literal, TypeVar

import msgspec

from labrpc.harness.wording import clipped
from labrun.labs.lab2.model.message_fields import field_of, kind_of, may_be_prevote, number_of
from labrun.labs.lab2.model.message_text import describe_reply, describe_request
from labrun.labs.lab2.model.server_roles import ServerRoles
from labwatch.journal import shorten
from labwatch.picture.log_layout import Accepted

Kind = Literal["vote", "entries", "heartbeat", "snapshot", "other"]

MAX_TEXT = 300  # characters of a command, a note or a printed line
MAX_LIST = 12  # elements of a list in args or a reply
MAX_SERVERS = 99
NEVER = -1  # the time of an event that has not happened
NO_SERVER = ("begin", "end", "network", "noted", "check", "printed", "died", "failed")  # events that may have no server

_Struct = TypeVar("_Struct")

KINDS: Final[dict[str, Kind]] = {"vote": "vote", "append": "entries", "install": "snapshot"}  # by kind_of


class Rule(msgspec.Struct):
    """A broken rule of the paper, from the header."""

    message: str
    t: float
    events: list[int] = []


class RaceFound(msgspec.Struct):
    """A data race, from the header."""

    summary: str
    t: float
    owner: str = ""  # "server 0", or "" if it is unknown
    report: str = ""


class History(msgspec.Struct):
    """The operations of clients on one key in lab 3, from the header (kvraft._harness.history.describe)."""

    key: str
    verdict: Literal["ok", "illegal", "unknown"]
    # Client, kind, value, time of the call and of the return (None: it did not return), and place in the order that the
    # checker found (-1: none).
    operations: list[tuple[int, str, str, float, float | None, int]]
    candidates: list[int]
    state: str = ""
    explanation: str = ""
    left_out: int = 0

    @property
    def error(self) -> float | None:
        """When the first candidate returned. One of them would have to be in the order by then, but none can be."""
        returns = [self.operations[i][4] for i in self.candidates if 0 <= i < len(self.operations)]
        return min((time for time in returns if time is not None), default=None)


class Head(msgspec.Struct):
    """The fields of a journal's header that a picture needs."""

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
    broken: list[Rule] = []
    races: list[RaceFound] = []
    history: History | None = None
    dropped: int = 0
    interrupted: bool = False  # by Ctrl-C
    # By method: the zero values of args and reply, which are not sent.
    unsent: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {}


Server = Annotated[int, msgspec.Meta(ge=-1, lt=MAX_SERVERS)]  # -1: none


class Line(msgspec.Struct):
    """An event of any kind, as in a journal file."""

    n: int
    t: float
    kind: str
    server: Server = -1
    incarnation: int = 0
    servers: Annotated[int, msgspec.Meta(ge=0, le=MAX_SERVERS)] = 0
    yes: bool = False
    mode: str = ""
    call: int = 0
    to: Server = -1
    method: str = ""
    args: Any = None
    reply: Any = None
    ms: int = 0
    why: str = ""
    state: int = 0
    snapshot: int = 0
    index: int | None = None
    command: Any = None
    size: int = 0
    term: int | None = None
    leads: bool | None = None
    check: int = 0
    step: str = ""
    text: str = ""
    thread: str = ""
    what: str = ""
    where: str = ""


class Message(msgspec.Struct):
    """A Call. Times are in microseconds, or NEVER."""

    n: int  # the number of its `sent` event
    server: int
    incarnation: int
    to: int
    method: str
    kind: Kind
    term: int  # of the args; 0: none
    label: str  # a short text for the request
    args: Any
    sent: int
    reached: int = NEVER
    began: int = NEVER
    ended: int = NEVER
    left: int = NEVER  # the reply has left its server
    back: int = NEVER  # the Call has returned
    late: int = 0  # ms for which the reply was held back
    fate: str = ""  # "delivered", the reason for a loss, or "" if the journal ends before
    reply: Any = None
    answer: str = ""  # a short text for the reply


class Place(msgspec.Struct):
    """The position of an event: its server, its time, and the number of the message or mark that shows it."""

    n: int
    server: int
    time: int


class Alarm(msgspec.Struct):
    """A failure, or a finding that may explain it. It is drawn as a line through all lanes."""

    # "paper": a broken rule; "applied": two commands at one index; "history": no order of a key's operations continues
    kind: Literal["failure", "paper", "race", "applied", "history"]
    time: int  # us
    text: str
    detail: str = ""
    shows: list[Place] = []  # the events that contradict each other


class Mark(msgspec.Struct):
    """An event of one server that is not a message."""

    n: int
    time: int
    server: int
    kind: str  # "applied", "accepted", "saved", "snapshot", "installed", "printed", "died"
    text: str


class Election(msgspec.Struct):
    """A candidacy. The lists have the servers by their answers."""

    server: int
    term: int
    time: int
    granted: list[int] = []
    refused: list[int] = []
    lost: list[int] = []
    waiting: list[int] = []


class Attempt(msgspec.Struct, array_like=True):
    """Consecutive attempts of a check that ended for the same reason."""

    begin: int
    end: int
    reason: str
    count: int = 1


class Check(msgspec.Struct):
    """A check of the test, or a pause."""

    n: int
    name: str
    begin: int
    end: int
    verdict: str = "unfinished"  # or "passed", "failed", or "ended" if the check gives no verdict
    result: str = ""
    attempts: list[Attempt] = []  # without the last one, unless it ended in vain, too

    def retry(self, time: int, reason: str) -> None:
        last = self.attempts[-1] if self.attempts else None
        if last and last.reason == reason:
            last.end, last.count = time, last.count + 1
        else:
            self.attempts.append(Attempt(last.end if last else self.begin, time, reason))


class _Spans(list[list[int]]):
    """Periods of time, each with its begin and end."""

    def open(self, time: int) -> None:
        if not self or self[-1][1] != NEVER:
            self.append([time, NEVER])

    def close(self, time: int) -> None:
        if self and self[-1][1] == NEVER:
            self[-1][1] = time


class _Lane:
    """The state of one server while the journal is read."""

    def __init__(self, server: int) -> None:
        self.server = server
        self.incarnation = 0
        self.up = False
        self.roles = ServerRoles()
        self.down = _Spans()
        self.cut = _Spans()


class Trial:
    """The data of a picture, from the decoded lines of a journal. Lines that are not dicts are ignored."""

    def __init__(self, lines: Iterable[Any]) -> None:
        first, *others = lines
        head = self.head = _converted(first, Head) or Head()
        self.messages: list[Message] = []
        self.marks: list[Mark] = []
        self.story: list[tuple[int, int, str]] = []  # number, time, text
        self.checks: list[Check] = []
        self._open_checks: dict[int, Check] = {}
        self.network: list[tuple[int, str, bool]] = []  # time, mode, yes
        self.accepted: list[Accepted] = []
        self.snapshots: list[tuple[int, int, int]] = []  # time, server, index: made or taken by a service
        self.failed: int | None = None  # the time of the failure
        self.threads: list[str] = []  # their positions when the test failed
        self._facts, self.stuck, self.idle = _split_threads(_with_short_paths(head.facts or head.message))
        self.lanes: list[_Lane] = []
        self._wanted = {number for rule in head.broken for number in rule.events}  # events that broken rules name
        self._places: dict[int, Place] = {}  # by event: only those in `_wanted`
        self._differs: Alarm | None = None  # the first command that differs from another server's at its index
        self._calls: dict[int, Message] = {}
        self._applied: dict[int, Mark] = {}  # by index: the first command that a server applied there
        events = [event for line in others if (event := _converted(line, Line))]
        time = self.begin = microseconds(events[0].t) if events else 0  # the time of the first event in the journal
        self.first_event = events[0].n if events else 0
        for event in events:
            time = max(time, microseconds(event.t))
            message = self._calls.get(event.call)
            if event.n in self._wanted:
                self._places[event.n] = Place(message.n if message else event.n, event.server, time)
            if event.kind == "end":
                break
            if message:
                self._follow_call(message, event, time)
            elif event.server >= 0 or event.kind in NO_SERVER:
                see = getattr(self, f"_see_{event.kind}", None)
                if see is not None:
                    see(event, time)
        self.end = time  # when clean-up begins, or the journal ends
        for check in self._open_checks.values():
            check.end = time
        for lane in self.lanes:
            if lane.up:
                lane.roles.end(time)
            lane.down.close(time)
            lane.cut.close(time)

    @property
    def elections(self) -> list[Election]:
        found: dict[tuple[int, int, int], Election] = {}
        for m in self.messages:
            if m.kind != "vote" or m.term == 0 or may_be_prevote(m.args) or m.to == m.server:
                continue
            election = found.setdefault((m.server, m.incarnation, m.term), Election(m.server, m.term, m.sent))
            servers: list[int] | None = election.lost if m.fate else election.waiting
            if m.fate == "delivered":  # None: the reply has other fields
                servers = {"yes": election.granted, "no": election.refused}.get(m.answer.partition(",")[0])
            if servers is not None and m.to not in servers:
                bisect.insort(servers, m.to)
        return list(found.values())

    @property
    def history(self) -> History | None:
        """The history with times in microseconds."""
        history = self.head.history
        return history and msgspec.structs.replace(
            history,
            operations=[
                (
                    client,
                    kind,
                    value[:MAX_TEXT],
                    microseconds(called),
                    NEVER if returned is None else microseconds(returned),
                    place,
                )
                for client, kind, value, called, returned, place in history.operations
            ],
        )

    @property
    def alarms(self) -> list[Alarm]:
        head = self.head
        found = [Alarm("paper", microseconds(b.t), b.message, shows=self._shown(b.events)) for b in head.broken]
        found += [
            Alarm("race", microseconds(r.t), r.summary, detail=r.report, shows=self._owner(r)) for r in head.races
        ]
        if self._differs:
            found.append(self._differs)
        if head.history and (error := head.history.error) is not None:
            text = f"no order of the operations on key {head.history.key[:MAX_TEXT]!r} continues here"
            found.append(Alarm("history", microseconds(error), text, detail=head.history.explanation))
        if head.message and not head.interrupted and not any(alarm.kind == head.cause for alarm in found):
            failed = self.failed
            if failed is None:  # the failure is not from a check of the test
                failed = min((alarm.time for alarm in found), default=self.end)
            first_line = head.message.partition("\n")[0]
            short = clipped(first_line, MAX_TEXT)
            found.append(Alarm("failure", failed, short, detail="" if self._facts == short else self._facts))
        return sorted(found, key=lambda alarm: alarm.time)

    def _owner(self, race: RaceFound) -> list[Place]:
        """Return the place of a race, on the lane of the server that owns the variable, or [] if it is unknown."""
        return [
            Place(0, lane.server, microseconds(race.t)) for lane in self.lanes if race.owner == f"server {lane.server}"
        ]

    def _shown(self, numbers: list[int]) -> list[Place]:
        return [self._places[number] for number in numbers if number in self._places]

    # --- servers ---

    def _lane(self, server: int) -> _Lane:
        """Return the lane of a server, and add those that are missing."""
        while len(self.lanes) <= server:
            self.lanes.append(_Lane(len(self.lanes)))
        return self.lanes[server]

    def _roles(self, event: Line) -> ServerRoles:
        """Return the roles of the event's server, or an object that is not kept if this instance has crashed."""
        lane = self._lane(event.server)
        if lane.incarnation == 0:  # the journal no longer has its start
            lane.incarnation, lane.up = event.incarnation, True
            lane.roles.start(self.begin)
        return lane.roles if lane.up and lane.incarnation == event.incarnation else ServerRoles()

    def _see_begin(self, event: Line, time: int) -> None:
        for server in range(event.servers):
            self._lane(server)

    def _see_start(self, event: Line, time: int) -> None:
        lane = self._lane(event.server)
        lane.down.close(time)
        lane.incarnation, lane.up = event.incarnation, True
        lane.roles.start(time)

    def _see_crash(self, event: Line, time: int) -> None:
        lane = self._lane(event.server)
        self._roles(event).end(time)
        lane.up = False
        lane.down.open(time)

    def _see_connect(self, event: Line, time: int) -> None:
        cut = self._lane(event.server).cut
        if event.yes:
            cut.close(time)
        else:
            cut.open(time)

    def _see_network(self, event: Line, time: int) -> None:
        self.network.append((time, event.mode, event.yes))

    def _see_asked(self, event: Line, time: int) -> None:
        self._roles(event).is_asked(time)

    def _see_said(self, event: Line, time: int) -> None:
        if event.term is not None:
            self._roles(event).says(time, event.term, bool(event.leads))

    def _see_took(self, event: Line, time: int) -> None:
        self._see_said(event, time)
        if event.leads:
            self._mark(event, time, "accepted", f"Start({str(event.command)[:MAX_TEXT]}): index {event.index}")
            self.accepted.append(Accepted(event.n, event.server, event.term or 0, event.index or 0))

    # --- messages ---

    def _see_sent(self, event: Line, time: int) -> None:
        kind = KINDS.get(kind_of(event.method), "other")
        args = shorten(event.args, MAX_TEXT, MAX_LIST)
        term = number_of(args, "term")
        if kind == "entries" and not field_of(args, "entries"):
            kind = "heartbeat"
        label = _request_label(kind, event.method, self._with_unsent(args, event.method, 0), term)
        message = Message(
            event.n, event.server, event.incarnation, event.to, event.method, kind, term, label, args, time
        )
        if event.to >= 0:
            self._lane(event.to)
            self._calls[event.call] = message
            self.messages.append(message)
            self._roles(event).sends(time, kind_of(event.method), args)

    def _with_unsent(self, message: Any, method: str, place: int) -> Any:
        """Return args (place 0) or a reply (1) with the zero values that were not sent."""
        unsent = self.head.unsent.get(method, ({}, {}))[place]
        return unsent | message if type(message) is dict else message

    def _follow_call(self, message: Message, event: Line, time: int) -> None:
        """Record a later step of a Call."""
        match event.kind:
            case "reached":
                message.reached = time
            case "began":
                message.began = time
            case "ended":
                message.ended, message.reply = time, shorten(event.reply, MAX_TEXT, MAX_LIST)
            case "replied":
                message.left = time
                reply = self._with_unsent(message.reply, message.method, 1)
                message.answer = describe_reply(message.method, message.args, reply)
                if message.server != message.to:
                    self._roles(event).replies(time, kind_of(message.method), message.args, message.reply)
            case "held_back":
                message.late = event.ms
            case "delivered":
                message.back, message.fate = time, "delivered"
                self._roles(event).is_told(time, message.reply)
            case "lost":
                message.back, message.fate = time, event.why[:MAX_TEXT] or "lost"

    # --- what servers do ---

    def _mark(self, event: Line, time: int, kind: str, text: str) -> Mark:
        self._lane(event.server)
        self.marks.append(Mark(event.n, time, event.server, kind, text))
        return self.marks[-1]

    def _see_applied(self, event: Line, time: int) -> None:
        if event.index is None:
            return
        command = str(event.command)[:MAX_TEXT]
        mark = self._mark(event, time, "applied", f"{event.index}: {command}")
        first = self._applied.setdefault(event.index, mark)
        if first.text != mark.text and self._differs is None:
            before = first.text.partition(": ")[2]
            self._differs = Alarm(
                "applied",
                time,
                f"server {mark.server} applied {command} at index {event.index}, where server {first.server} had "
                f"applied {before} at {first.time / 1e6:.3f} s",
                shows=[Place(m.n, m.server, m.time) for m in (first, mark)],
            )

    def _see_applied_snapshot(self, event: Line, time: int) -> None:
        self.snapshots.append((time, event.server, event.index or 0))
        self._mark(event, time, "installed", f"took a snapshot up to index {event.index}, {event.size} bytes")

    def _see_made_snapshot(self, event: Line, time: int) -> None:
        self.snapshots.append((time, event.server, event.index or 0))
        self._mark(event, time, "snapshot", f"made a snapshot up to index {event.index}, {event.size} bytes")

    def _see_saved(self, event: Line, time: int) -> None:
        snapshot = f" and a snapshot of {event.snapshot}" if event.snapshot else ""
        self._mark(event, time, "saved", f"saved {event.state} bytes{snapshot}")

    def _see_printed(self, event: Line, time: int) -> None:
        text = event.text[:MAX_TEXT]
        if event.server >= 0:
            self._mark(event, time, "printed", text)
        else:
            self.story.append((event.n, time, f"prints: {text}"))

    def _see_died(self, event: Line, time: int) -> None:
        text = f"{event.thread} died: {event.what}, {event.where}"[: 2 * MAX_TEXT]
        if event.server >= 0:
            self._mark(event, time, "died", text)
        else:
            self.story.append((event.n, time, text))

    def _see_failed(self, event: Line, time: int) -> None:
        if self.failed is None:
            self.failed = time

    def _see_check(self, event: Line, time: int) -> None:
        text = event.text[:MAX_TEXT]
        if event.step == "began":
            self.checks.append(Check(event.n, text, time, time))
            self._open_checks[event.check] = self.checks[-1]
        elif check := self._open_checks.get(event.check):
            if event.step == "retry":
                check.retry(time, text)
            elif event.step in ("passed", "failed", "ended"):
                check.end, check.verdict, check.result = time, event.step, text
                del self._open_checks[event.check]

    def _see_noted(self, event: Line, time: int) -> None:
        text = event.text
        lists_threads = bool(self.story) and self.story[-1][2].startswith("the test ends here")  # see raft.config
        if lists_threads and text.startswith("    "):
            self.threads.append(_with_short_paths(text.strip())[:MAX_TEXT])
            return
        if text.startswith(("FAILED", "the test ends here")) and self.failed is None:
            self.failed = time
        self.story.append((event.n, time, text[:MAX_TEXT]))


def _split_threads(facts: str) -> tuple[str, list[str], list[str]]:
    """Split the text of a deadlock in a journal of an older release, in which each thread has a paragraph.

    Return the text without the threads, the threads that hold a lock or wait for one, and the other threads.
    """
    paragraphs = facts.split("\n\n")
    threads = [p.strip() for p in paragraphs if re.match("  .* waits in ", p)]
    if not threads:
        return facts, [], []
    rest = "\n\n".join(p for p in paragraphs if p.strip() not in threads).removesuffix(" The threads:")
    holding = [thread for thread in threads if re.match(".* while holding ", thread)]
    waiting = [thread for thread in threads if re.match(".*; it is held by ", thread) and thread not in holding]
    return rest, holding + waiting, [thread for thread in threads if thread not in holding + waiting]


def _with_short_paths(text: str) -> str:
    """Shorten /home/me/lab/myraft.py:7 to myraft.py:7."""
    return re.sub(r"(?<![^\s(])/(?:[^/\s:()]+/)*([^/\s:()]+\.py:\d)", r"\1", text)


def _converted(line: Any, struct: type[_Struct]) -> _Struct | None:
    """Return the line as a struct, or None if it has other fields or values."""
    try:
        return msgspec.convert(line, struct)
    except msgspec.ValidationError:
        return None


def microseconds(seconds: float) -> int:
    return round(min(max(seconds, 0.0), 1e6) * 1e6)


# --- what messages say ---------------------------------------------------------------------------------------------


def _request_label(kind: Kind, method: str, args: Any, term: int) -> str:
    """Describe a request, with its term and commit index. `args` must include the zero values that were not sent."""
    of_term = f", term {term}" if term and kind not in ("entries", "other") else ""
    commit = f", commit {index}" if kind != "other" and (index := number_of(args, "leadercommit")) else ""
    return f"{describe_request(method, args)}{of_term}{commit}"
