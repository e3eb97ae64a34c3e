"""Convert the events of a trial to the data that a picture shows. Times become whole microseconds.

Each server has a lane, and all clients share one more. The lab's Narrator describes messages and roles.
"""

import functools
import re
from collections.abc import Sequence
from typing import Any, Literal

import msgspec

from labwatch import journal as j
from labwatch.messages import decoded
from labwatch.picture.header import (
    NEVER,
    GroupHeader,
    Head,
    KeyHistory,
    RaceHeader,
    TrackHeader,
    TracksHeader,
    from_header,
)
from labwatch.picture.reachability import Reachability
from labwatch.stored_journal import MAX_SERVERS
from labwatch.trial_model import Call, handlers_of
from labwatch.views.grouped_narrator import narrate
from labwatch.views.narrator import Narrator, microseconds
from labwatch.wording import shown

MAX_TEXT = 300  # characters of a command, a note or a printed line
MAX_TITLE = 500
MAX_LIST = 12  # elements of a list in args or a reply
MAX_TRACKS = 50
MAX_EXACT = 2**53  # a browser rounds larger integers


class DrawnCall(msgspec.Struct):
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
    entries: tuple[str, int] | None  # as in Arrow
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


class EventPosition(msgspec.Struct):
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
    shows: list[EventPosition] = []  # the events that contradict each other


class Mark(msgspec.Struct):
    """An event of one server that is not a message."""

    n: int
    time: int
    server: int
    kind: str  # "applied", "accepted", "saved", "snapshot", "installed", "printed", "stalled", "died"
    text: str


class StallBar(msgspec.Struct):
    """A stall of a thread."""

    mark: int  # the position of the mark at its beginning
    end: int
    is_needed: bool  # whether the failure needs stalls at its line


class EntryMarks(msgspec.Struct):
    """The way of a command through the log, as positions among the marks."""

    index: int  # in the log
    accepted: int
    applied: list[int]
    replaced: list[int]  # where a server has applied another command at its index


class CheckAttempt(msgspec.Struct, array_like=True):
    """Consecutive attempts of a check that ended for the same reason."""

    begin: int
    end: int
    reason: str
    count: int = 1


class CheckBar(msgspec.Struct):
    """A check of the test, or a pause."""

    n: int
    name: str
    begin: int
    end: int
    verdict: str = "unfinished"  # or "passed", "failed", or "ended" if the check gives no verdict
    result: str = ""
    attempts: list[CheckAttempt] = []  # without the last one, unless it ended in vain, too

    def retry(self, time: int, reason: str) -> None:
        last = self.attempts[-1] if self.attempts else None
        if last and last.reason == reason:
            last.end, last.count = time, last.count + 1
        else:
            self.attempts.append(CheckAttempt(last.end if last else self.begin, time, reason))


class PictureData:
    """The data of a picture."""

    def __init__(self, head: Head, events: Sequence[j.Event], narrator: type[Narrator[Any]]) -> None:
        self.head = head
        self.groups = _in_a_row(head.groups)
        self.protocol = narrator.protocol
        self.narration = narrate(narrator, events, [group.numbers for group in self.groups])
        self.marks: list[Mark] = []
        self.stalls: list[StallBar] = []
        self.story: list[tuple[int, int, str, str]] = []  # number, time, text, topic
        self.checks: list[CheckBar] = []
        self._open_checks: dict[int, CheckBar] = {}
        self.network: list[tuple[int, str, bool]] = []  # time, mode, yes
        self.snapshots: list[tuple[int, int, int]] = []  # time, server, index: made or taken by a service
        self.failed: int | None = None  # the time of the failure
        self.threads: list[str] = []  # their positions when the test failed
        self._facts, self.stuck, self.idle = _split_threads(_with_short_paths(head.facts or head.message))
        self.servers = sum(group.servers for group in self.groups)  # their number
        self.reachability = Reachability(events, head.operations)
        self._firsts = [0, *(group.first for group in self.groups)]  # the first server of each group
        self._wanted = {number for rule in head.broken for number in rule.events}  # events that broken rules name
        self._places: dict[int, EventPosition] = {}  # by event: only those in `_wanted`
        self._differs: Alarm | None = None  # the first command that differs from another server's at its index
        self._first_applied: dict[tuple[int, int], tuple[Mark, str]] = {}  # by group and index; with the command
        self._applied_marks: dict[int, int] = {}  # by the number of the event: the position among the marks
        self._accepted: dict[int, tuple[int, j.Took]] = {}  # by the number of the event
        self.begin = microseconds(events[0].time) if events else 0  # the time of the first event in the journal
        self.end = self._read(events)  # when clean-up begins, or the journal ends
        self._client_of = {call: operation.client for operation in head.operations for call in operation.calls}
        self._echoes = {call for operation in head.operations for call in operation.echoes}
        self.messages = [self._message(call) for call in self.narration.calls.values()]
        self.has_clients = any(message.server == self.servers for message in self.messages)
        for check in self._open_checks.values():
            check.end = self.end

    def _read(self, events: Sequence[j.Event]) -> int:
        """Read the events up to the clean-up, and return the time of the last one."""
        handlers, time = handlers_of(self, "_see_"), self.begin
        for event in events:
            time = microseconds(event.time)
            if type(event) is j.End:
                break
            if isinstance(event, j.OfServer) and event.server >= 0:
                self._add_lane(event.server)
                if event.number in self._wanted:
                    call = self.narration.calls.get(event.call) if isinstance(event, j.OfCall) else None
                    self._places[event.number] = EventPosition(
                        (call.sent if call else event).number, event.server, time
                    )
            if type(event) in handlers:
                handlers[type(event)](event)
        return time

    @property
    def history(self) -> KeyHistory | None:
        """The history with times in microseconds."""
        history = self.head.history
        return history and msgspec.structs.replace(
            history,
            operations=[
                (
                    client,
                    kind,
                    shown(value, MAX_TEXT),
                    from_header(called),
                    from_header(returned),
                    place,
                )
                for client, kind, value, called, returned, place in history.operations
            ],
        )

    @property
    def tracks(self) -> TracksHeader | None:
        """The tracks with times in microseconds."""
        tracks = self.head.tracks
        if tracks is None:
            return None
        rows = [
            TrackHeader(row.name, [(from_header(time), shown(value, MAX_TEXT)) for time, value in row.values], row.note)
            for row in tracks.rows[:MAX_TRACKS]
        ]
        return TracksHeader(tracks.title, rows)

    @property
    def cause_period(self) -> list[int]:
        return list(map(from_header, self.head.cause_period or ()))

    @property
    def first_cause(self) -> dict[str, list[int]] | None:
        cause = self.head.first_cause
        if cause is None:
            return None
        servers = [server for server in cause.servers if 0 <= server < self.servers]
        return {"servers": servers, "period": list(map(from_header, cause.period))}

    @property
    def alarms(self) -> list[Alarm]:
        head = self.head
        found = [Alarm("paper", from_header(b.t), b.message, shows=self._shown(b.events)) for b in head.broken]
        found += [Alarm("race", from_header(r.t), r.summary, detail=r.report, shows=self._owner(r)) for r in head.races]
        if self._differs:
            found.append(self._differs)
        if head.history and (error := head.history.error) is not None:
            text = f"no order of the operations on key {shown(head.history.key, MAX_TEXT)!r} continues here"
            found.append(Alarm("history", from_header(error), text, detail=head.history.explanation))
        if head.message and not head.interrupted and not any(alarm.kind == head.cause for alarm in found):
            failed = self.failed
            if failed is None:  # the failure is not from a check of the test
                failed = min((alarm.time for alarm in found), default=self.end)
            short = shown(head.title or head.message.partition("\n")[0], MAX_TITLE)
            found.append(Alarm("failure", failed, short, detail="" if self._facts == short else self._facts))
        return sorted(found, key=lambda alarm: alarm.time)

    def _owner(self, race: RaceHeader) -> list[EventPosition]:
        """Return the place of a race, on the lane of the server that owns the variable, or [] if it is unknown."""
        return [EventPosition(0, i, from_header(race.t)) for i in range(self.servers) if race.owner == f"server {i}"]

    def _shown(self, numbers: list[int]) -> list[EventPosition]:
        return [self._places[number] for number in numbers if number in self._places]

    # --- servers ---

    @property
    def roles_and_elections(self) -> dict[str, Any]:
        """The narrator's data. The roles in the servers' fields replace those that it infers from their messages."""
        data = self.narration.picture_data()
        recorded: list[tuple[Any, ...]] = [
            (server, from_header(begin), from_header(end), role, min(term, MAX_EXACT), 0, True)
            for server, begin, end, role, term in self.head.roles
            if server < self.servers
        ]
        periods: dict[int, tuple[int, int]] = {}  # by server: from when to when its roles are recorded
        for server, begin, end, *_ in sorted(recorded):
            periods[server] = periods.get(server, (begin, end))[0], end
        inferred: list[tuple[Any, ...]] = []
        for server, begin, end, *rest in data["stretches"]:
            first, last = periods.get(server, (end, end))
            inferred += [(server, begin, min(end, first), *rest), (server, max(begin, last), end, *rest)]
        return data | {"stretches": sorted(row for row in (*inferred, *recorded) if row[1] < row[2])}

    def _add_lane(self, server: int) -> None:
        self.servers = max(self.servers, min(server + 1, MAX_SERVERS))

    def _see_begin(self, e: j.Begin) -> None:
        self._add_lane(e.servers - 1)

    def _see_group(self, e: j.Group) -> None:
        self._firsts.append(e.first)
        self._add_lane(e.first + e.servers - 1)

    def _see_network(self, e: j.Network) -> None:
        self.network.append((_time(e), e.mode, e.yes))

    # --- messages ---

    def _see_sent(self, e: j.Sent) -> None:
        self._add_lane(e.to)

    def _message(self, call: Call) -> DrawnCall:
        sent, arrow = call.sent, self.narration.arrow(call)
        fate = "delivered" if call.delivered else ""
        if call.lost:
            fate = shown(call.lost.why, MAX_TEXT) or "lost"
        kind = arrow.style
        if sent.call in self._echoes:
            kind = "echo"
        elif call.detained:
            kind = call.detained[0].how
        return DrawnCall(
            n=sent.number,
            server=sent.server if sent.server >= 0 else self.servers,
            sender=f"client {self._client_of[sent.call]}" if sent.call in self._client_of else j.name_of(sent.server),
            to=sent.to,
            method=sent.request.method,
            kind=kind,
            term=arrow.term,
            label=arrow.label,
            args=_shown_message(sent.request.args),
            entries=arrow.entries,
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
        self._add_lane(server)
        self.marks.append(Mark(e.number, _time(e), server, kind, text))
        return self.marks[-1]

    def _see_took(self, e: j.Took) -> None:
        if e.leads:
            self._accepted[e.number] = len(self.marks), e
            self._mark(e, e.server, "accepted", f"Start({_command_of(e)}): index {e.index}, term {e.term}")

    def _see_applied(self, e: j.Applied) -> None:
        if type(e.index) is not int:
            return
        command = _command_of(e)
        self._applied_marks[e.number] = len(self.marks)
        mark = self._mark(e, e.server, "applied", f"{e.index}: {command}")
        first, before = self._first_applied.setdefault((self._group_of(e.server), e.index), (mark, command))
        if command != before and self._differs is None:
            self._differs = Alarm(
                "applied",
                mark.time,
                f"server {mark.server} applied {command} at index {e.index}, where server {first.server} had "
                f"applied {before} at {first.time / 1e6:.3f} s",
                shows=[EventPosition(m.n, m.server, m.time) for m in (first, mark)],
            )

    def entry_of(self, event: int) -> EntryMarks | None:
        """Return the entry that Start has accepted in the event with this number, if the picture has that event."""
        if event not in self._accepted:
            return None
        mark, took = self._accepted[event]
        fate = self.narration.fate_of_entry(took)
        applied = [self._applied_marks[put.number] for put in fate.applied]
        replaced = [self._applied_marks[put.number] for put in fate.replaced]
        return EntryMarks(min(took.index or 0, MAX_EXACT), mark, applied, replaced)

    def _group_of(self, server: int) -> int:
        return max(first for first in self._firsts if first <= server)

    def _see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        self._see_snapshot(e, "installed", "took")

    def _see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        self._see_snapshot(e, "snapshot", "made")

    def _see_snapshot(self, e: j.AppliedSnapshot | j.MadeSnapshot, kind: str, verb: str) -> None:
        if type(e.index) is int:
            self.snapshots.append((_time(e), e.server, min(e.index, MAX_EXACT)))
        self._mark(e, e.server, kind, shown(f"{verb} a snapshot up to index {e.index}, {e.size} bytes", MAX_TEXT))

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
        text = f"stalls for {e.seconds:.3f} s before {shown(e.place, MAX_TEXT)}"
        if e.server is None:
            self.story.append((e.number, _time(e), f"a thread {text}", ""))
            return
        self.stalls.append(
            StallBar(len(self.marks), from_header(e.time + e.seconds), e.where in self.head.needed_stalls)
        )
        self._mark(e, e.server, "stalled", text)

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
            self.checks.append(CheckBar(e.number, text, time, time))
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


def _in_a_row(groups: list[GroupHeader]) -> list[GroupHeader]:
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


def _command_of(e: j.Took | j.Applied) -> str:
    return shown(str(e.command), MAX_TEXT)


def _time(event: j.Event | None) -> int:
    return NEVER if event is None else microseconds(event.time)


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
