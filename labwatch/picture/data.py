"""Convert the events of a trial to the data that a picture shows. Times become whole microseconds.

Each server has a lane, and all clients share one more. The lab's Narrator describes messages and roles.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Sequence
from typing import Any, Literal

import msgspec

from labrpc.harness.wording import shown
from labwatch import journal as j
from labwatch.messages import decoded
from labwatch.stored_journal import MAX_SERVERS, MAX_TIME, Count, Server
from labwatch.trial_model import Call, handlers_of
from labwatch.views.grouped_narrator import narrate, narrate_with_clients
from labwatch.views.narrator import Narrator, microseconds

MAX_TEXT = 300  # characters of a command, a note or a printed line
MAX_TITLE = 500
MAX_LIST = 12  # elements of a list in args or a reply
MAX_TRACKS = 50
MAX_EXACT = 2**53  # a browser rounds larger integers
NEVER = -1  # the time of an event that has not happened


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


class Group(msgspec.Struct):
    """A group of servers, from the header."""

    name: str
    first: Server
    servers: Count

    @property
    def numbers(self) -> range:
        return range(self.first, self.first + self.servers)


class Track(msgspec.Struct):
    """A value over time, from the header."""

    name: str
    values: list[tuple[float, str]]  # each with the time from which it holds
    note: str = ""  # why this track matters most


class Tracks(msgspec.Struct):
    title: str
    rows: list[Track]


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
    broken: list[Rule] = []
    races: list[RaceFound] = []
    history: History | None = None
    groups: list[Group] = []  # empty if the trial has one
    tracks: Tracks | None = None
    dropped: int = 0
    interrupted: bool = False  # by Ctrl-C
    walk: bool = False
    # By method: the zero values of args and reply, which are not sent.
    unsent: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {}


class Message(msgspec.Struct):
    """A Call. Times are in microseconds, or NEVER."""

    n: int  # the number of its `sent` event
    server: int  # the sender's lane
    sender: str  # "server 0" or "client 0"
    to: int
    method: str
    kind: str  # the style of its arrow
    term: int  # 0: none
    label: str  # a short text for the request
    args: Any
    sent: int
    reached: int
    began: int
    ended: int
    left: int  # the reply has left its server
    back: int  # the Call has returned
    late: int  # ms for which the reply was held back
    fate: str  # "delivered", the reason for a loss, or "" if the journal ends before
    reply: Any
    answer: str  # a short text for the reply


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
    kind: str  # "applied", "accepted", "saved", "snapshot", "installed", "printed", "stalled", "died"
    text: str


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
    """The periods in which a server is down, and in which it is disconnected."""

    def __init__(self, server: int) -> None:
        self.server = server
        self.down = _Spans()
        self.cut = _Spans()


class PictureData:
    """The data of a picture."""

    def __init__(self, head: Head, events: Sequence[j.Event], narrator: type[Narrator[Any]]) -> None:
        self.head = head
        self.groups = _in_a_row(head.groups)
        self.protocol = narrator.protocol
        numbers = [group.numbers for group in self.groups]
        if head.walk:  # its steps begin single operations, and disturb their Calls
            self.narration = narrate_with_clients(narrator, events, numbers)
        else:
            self.narration = narrate(narrator, events, numbers)
        self.marks: list[Mark] = []
        self.story: list[tuple[int, int, str, str]] = []  # number, time, text, topic
        self.checks: list[Check] = []
        self._open_checks: dict[int, Check] = {}
        self.network: list[tuple[int, str, bool]] = []  # time, mode, yes
        self.snapshots: list[tuple[int, int, int]] = []  # time, server, index: made or taken by a service
        self.failed: int | None = None  # the time of the failure
        self.threads: list[str] = []  # their positions when the test failed
        self._facts, self.stuck, self.idle = _split_threads(_with_short_paths(head.facts or head.message))
        self.lanes = [_Lane(server) for group in self.groups for server in group.numbers]  # of the servers
        self._firsts = [0, *(group.first for group in self.groups)]  # the first server of each group
        self._minority: set[int] = set()  # servers that a new partition cuts off from most of their group
        self._wanted = {number for rule in head.broken for number in rule.events}  # events that broken rules name
        self._places: dict[int, Place] = {}  # by event: only those in `_wanted`
        self._differs: Alarm | None = None  # the first command that differs from another server's at its index
        self._applied: dict[tuple[int, int], tuple[Mark, str]] = {}  # by group and index: the first command there
        self.begin = microseconds(events[0].time) if events else 0  # the time of the first event in the journal
        self.end = self._read(events)  # when clean-up begins, or the journal ends
        self.messages = [self._message(call) for call in self.narration.calls.values()]
        self.has_clients = any(message.server == len(self.lanes) for message in self.messages)
        for check in self._open_checks.values():
            check.end = self.end
        for lane in self.lanes:
            lane.down.close(self.end)
            lane.cut.close(self.end)

    def _read(self, events: Sequence[j.Event]) -> int:
        """Read the events up to the clean-up, and return the time of the last one."""
        handlers, time = handlers_of(self, "_see_"), self.begin
        for event in events:
            time = microseconds(event.time)
            if type(event) is j.End:
                break
            if isinstance(event, j.OfServer) and event.server >= 0:
                self._lane(event.server)
                if event.number in self._wanted:
                    call = self.narration.calls.get(event.call) if isinstance(event, j.OfCall) else None
                    self._places[event.number] = Place((call.sent if call else event).number, event.server, time)
            if type(event) in handlers:
                handlers[type(event)](event)
        return time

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
                    shown(value, MAX_TEXT),
                    _from_header(called),
                    NEVER if returned is None else _from_header(returned),
                    place,
                )
                for client, kind, value, called, returned, place in history.operations
            ],
        )

    @property
    def tracks(self) -> Tracks | None:
        """The tracks with times in microseconds."""
        tracks = self.head.tracks
        if tracks is None:
            return None
        rows = [
            Track(row.name, [(_from_header(time), shown(value, MAX_TEXT)) for time, value in row.values], row.note)
            for row in tracks.rows[:MAX_TRACKS]
        ]
        return Tracks(tracks.title, rows)

    @property
    def cause_period(self) -> list[int]:
        return list(map(_from_header, self.head.cause_period or ()))

    @property
    def alarms(self) -> list[Alarm]:
        head = self.head
        found = [Alarm("paper", _from_header(b.t), b.message, shows=self._shown(b.events)) for b in head.broken]
        found += [
            Alarm("race", _from_header(r.t), r.summary, detail=r.report, shows=self._owner(r)) for r in head.races
        ]
        if self._differs:
            found.append(self._differs)
        if head.history and (error := head.history.error) is not None:
            text = f"no order of the operations on key {shown(head.history.key, MAX_TEXT)!r} continues here"
            found.append(Alarm("history", _from_header(error), text, detail=head.history.explanation))
        if head.message and not head.interrupted and not any(alarm.kind == head.cause for alarm in found):
            failed = self.failed
            if failed is None:  # the failure is not from a check of the test
                failed = min((alarm.time for alarm in found), default=self.end)
            short = shown(head.title or head.message.partition("\n")[0], MAX_TITLE)
            found.append(Alarm("failure", failed, short, detail="" if self._facts == short else self._facts))
        return sorted(found, key=lambda alarm: alarm.time)

    def _owner(self, race: RaceFound) -> list[Place]:
        """Return the place of a race, on the lane of the server that owns the variable, or [] if it is unknown."""
        return [
            Place(0, lane.server, _from_header(race.t)) for lane in self.lanes if race.owner == f"server {lane.server}"
        ]

    def _shown(self, numbers: list[int]) -> list[Place]:
        return [self._places[number] for number in numbers if number in self._places]

    # --- servers ---

    def _lane(self, server: int) -> _Lane:
        """Return the lane of a server, and add those that are missing."""
        while len(self.lanes) <= server:
            self.lanes.append(_Lane(len(self.lanes)))
        return self.lanes[server]

    def _see_begin(self, e: j.Begin) -> None:
        for server in range(e.servers):
            self._lane(server)

    def _see_group(self, e: j.Group) -> None:
        self._firsts.append(e.first)
        for server in range(e.first, min(e.first + e.servers, MAX_SERVERS)):
            self._lane(server)

    def _see_start(self, e: j.Start) -> None:
        self.lanes[e.server].down.close(_time(e))

    def _see_crash(self, e: j.Crash) -> None:
        self.lanes[e.server].down.open(_time(e))

    def _see_partition(self, e: j.Partition) -> None:
        """A folded group hides the lost messages that show a partition, so its minority counts as disconnected."""
        for group in self.groups:
            for side in (e.one, e.other):
                if len(side) <= group.servers // 2:
                    self._minority.update(server for server in side if server in group.numbers)

    def _see_connect(self, e: j.Connect) -> None:
        if e.yes and e.server not in self._minority:
            self.lanes[e.server].cut.close(_time(e))
        else:
            self.lanes[e.server].cut.open(_time(e))
        self._minority.discard(e.server)

    def _see_network(self, e: j.Network) -> None:
        self.network.append((_time(e), e.mode, e.yes))

    # --- messages ---

    def _see_sent(self, e: j.Sent) -> None:
        self._lane(e.to)

    def _message(self, call: Call) -> Message:
        sent, arrow = call.sent, self.narration.arrow(call)
        fate = "delivered" if call.delivered else ""
        if call.lost:
            fate = shown(call.lost.why, MAX_TEXT) or "lost"
        return Message(
            n=sent.number,
            server=sent.server if sent.server >= 0 else len(self.lanes),
            sender=j.name_of(sent.server),
            to=sent.to,
            method=sent.request.method,
            kind=arrow.style,
            term=arrow.term,
            label=arrow.label,
            args=_shown_message(sent.request.args),
            sent=_time(sent),
            reached=_time(call.reached),
            began=_time(call.began),
            ended=_time(call.ended),
            left=_time(call.replied),
            back=_time(call.delivered or call.lost),
            late=call.held_back.ms if call.held_back else 0,
            fate=fate,
            reply=_shown_message(call.ended.reply) if call.ended and call.ended.reply else None,
            answer=self.narration.answer(call) if call.replied else "",
        )

    # --- what servers do ---

    def _mark(self, e: j.Event, server: int, kind: str, text: str) -> Mark:
        self._lane(server)
        self.marks.append(Mark(e.number, _time(e), server, kind, text))
        return self.marks[-1]

    def _see_took(self, e: j.Took) -> None:
        if e.leads:
            self._mark(e, e.server, "accepted", f"Start({shown(str(e.command), MAX_TEXT)}): index {e.index}")

    def _see_applied(self, e: j.Applied) -> None:
        if type(e.index) is not int:
            return
        command = shown(str(e.command), MAX_TEXT)
        mark = self._mark(e, e.server, "applied", f"{e.index}: {command}")
        group = max(first for first in self._firsts if first <= e.server)
        first, before = self._applied.setdefault((group, e.index), (mark, command))
        if command != before and self._differs is None:
            self._differs = Alarm(
                "applied",
                mark.time,
                f"server {mark.server} applied {command} at index {e.index}, where server {first.server} had "
                f"applied {before} at {first.time / 1e6:.3f} s",
                shows=[Place(m.n, m.server, m.time) for m in (first, mark)],
            )

    def _see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        self.snapshots.append((_time(e), e.server, e.index or 0))
        self._mark(e, e.server, "installed", f"took a snapshot up to index {e.index}, {e.size} bytes")

    def _see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        self.snapshots.append((_time(e), e.server, e.index or 0))
        self._mark(e, e.server, "snapshot", f"made a snapshot up to index {e.index}, {e.size} bytes")

    def _see_saved(self, e: j.Saved) -> None:
        snapshot = f" and a snapshot of {e.snapshot}" if e.snapshot else ""
        self._mark(e, e.server, "saved", f"saved {e.state} bytes{snapshot}")

    def _see_printed(self, e: j.Printed) -> None:
        text = shown(e.text, MAX_TEXT)
        if e.server is None:
            self.story.append((e.number, _time(e), f"prints: {text}", ""))
        else:
            self._mark(e, e.server, "printed", text)

    def _see_stalled(self, e: j.Stalled) -> None:
        if e.server is not None:
            self._mark(e, e.server, "stalled", f"stalls for {e.seconds:.3f} s before {shown(e.place, MAX_TEXT)}")

    def _see_died(self, e: j.Died) -> None:
        text = shown(f"{e.thread} died: {e.what}, {e.where}", 2 * MAX_TEXT)
        if e.server is None:
            self.story.append((e.number, _time(e), text, ""))
        else:
            self._mark(e, e.server, "died", text)

    # --- the test ---

    def _see_failed(self, e: j.Failed) -> None:
        if self.failed is None:
            self.failed = _time(e)

    def _see_check(self, e: j.Check) -> None:
        text, time = shown(e.text, MAX_TEXT), _time(e)
        if e.step == "began":
            self.checks.append(Check(e.number, text, time, time))
            self._open_checks[e.check] = self.checks[-1]
        elif check := self._open_checks.get(e.check):
            if e.step == "retry":
                check.retry(time, text)
            elif e.step in ("passed", "failed", "ended"):
                check.end, check.verdict, check.result = time, e.step, text
                del self._open_checks[e.check]

    def _see_noted(self, e: j.Noted) -> None:
        if e.topic == "thread":
            self.threads.append(shown(_with_short_paths(e.text.strip()), MAX_TEXT))
            return
        if e.topic in ("failure", "end") and self.failed is None:
            self.failed = _time(e)
        self.story.append((e.number, _time(e), shown(e.text, MAX_TEXT), e.topic))


def _in_a_row(groups: list[Group]) -> list[Group]:
    """Return the groups if they number their servers in a row from 0, as the harness does, and otherwise none."""
    servers = [server for group in groups for server in group.numbers]
    return groups if servers == list(range(len(servers))) and all(group.servers for group in groups) else []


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


def _time(event: j.Event | None) -> int:
    return NEVER if event is None else microseconds(event.time)


def _from_header(seconds: float) -> int:
    return microseconds(min(max(seconds, 0.0), MAX_TIME))


@functools.lru_cache(maxsize=256)  # many messages are equal
def _shown_message(data: bytes) -> Any:
    """Return the fields that were sent, shortened. The page adds the zero values."""
    return _with_exact_integers(j.shorten(decoded(data, object), MAX_TEXT, MAX_LIST))


def _with_exact_integers(value: Any) -> Any:
    """Convert the integers that a browser would round to strings, in a value of JSON."""
    if isinstance(value, dict):
        return {name: _with_exact_integers(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_with_exact_integers(part) for part in value]
    return str(value) if isinstance(value, int) and abs(value) > MAX_EXACT else value
