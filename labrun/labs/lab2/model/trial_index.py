"""An index of a trial's journal, for diagnoses and time lines (labwatch.views.text_timeline).

    trial = TrialIndex(Evidence(journal, source, ...))

A value is None if the message has no such field (`message_fields` knows the accepted names), or if the reply
never arrived. If the journal has dropped events, the index lacks them.
"""

from __future__ import annotations

import functools
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from labrpc import Loss
from labrun.labs.lab2.model.message_fields import Fields, Message, Vocabulary
from labrun.labs.lab2.model.recognition import recognise
from labwatch import journal as j
from labwatch.findings.finding import Broken
from labwatch.source.code_places import Places
from labwatch.source.lines import CallSite, Complaint, Raised, SelfDeadlock, Source

if TYPE_CHECKING:
    from kvraft._harness.clerk_calls import ClerkCall
    from kvraft._harness.operation import Operation
    from labrpc.harness.failures import FailureKind
    from labrpc.harness.threads import ThreadFacts

NO_MESSAGE = Message()
HANDLERS = {"vote": "RequestVote", "append": "AppendEntries", "install": "InstallSnapshot"}
HELD_REPLY = 0.3  # s on the way, after which a reply counts as held back. A hunt does that without an event


@dataclass
class ServiceEvidence:
    """The records of lab 3's harness that are not in the journal."""

    source: Source  # of the service
    history: Sequence[Operation]
    calls: Sequence[ClerkCall] = ()
    maxraftstate: int = -1
    wrong_key: str | None = None  # if the test has found that the history is not linearizable
    explanation: str = ""  # of that finding, which the failure has shown
    unexpected_key: str | None = None  # if a Get has not returned the value that the test expected


@dataclass
class Evidence:
    """All that the diagnoses can use: the journal of a failed trial, the solution's source, and findings of the run."""

    journal: j.Journal
    source: Source
    call: CallSite | None = None
    self_deadlocks: Sequence[SelfDeadlock] = ()
    complaints: Sequence[Complaint] = ()
    broken: Sequence[Broken] = ()  # rules of the paper
    error: Raised | None = None
    threads: Sequence[ThreadFacts] = ()  # of the solution, when the test failed
    service: ServiceEvidence | None = None  # in lab 3
    failure: FailureKind = ""  # of the error
    holds_messages: bool = False  # whether the test has held messages, as a hunt does
    has_busy_loop: bool = False  # whether a loop of the solution never waits
    standstills: Sequence[tuple[float, float]] = ()  # periods (s) in which the machine did not let the process run


@dataclass(slots=True, eq=False)
class Call:
    """An RPC. Fields for stages that it did not reach have their default values."""

    sent: j.Sent
    kind: str  # a key of HANDLERS, or "other"
    message: Message  # the request
    term: int | None
    previous: int | None  # PrevLogIndex of AppendEntries
    entries: Sequence[Any]  # of AppendEntries, encoded
    commit: int  # LeaderCommit, or 0
    began: j.Began | None = None  # its handler
    handled: float | None = None  # s, when the handler returned
    answer: Message = NO_MESSAGE  # the handler's reply, even if it was lost
    lost: Loss | None = None  # why the Call returned False
    ended: float | None = None  # s, when the Call returned
    delivered: j.Delivered | None = None
    reply_term: int = 0
    yes: bool | None = None  # VoteGranted or Success, in a reply without a newer term
    is_outdated: bool = False  # whether its receiver already knew a newer term

    @property
    def last(self) -> int:
        """The index of the last entry in AppendEntries, or PrevLogIndex if it has none."""
        return (self.previous or 0) + len(self.entries)

    @property
    def log_differs(self) -> bool:
        """Whether the receiver refused AppendEntries because of its log, and not because of a newer term.

        The term in the reply does not tell, because some handlers repeat the term of the request.
        """
        return self.yes is False and not self.is_outdated and self.reply_term <= (self.term or 0)


@dataclass
class Server:
    """The events of one server, in all its incarnations."""

    states: list[tuple[float, int, int, bool]] = field(default_factory=list)  # GetState: s, incarnation, term, leads
    applied: dict[int, list[tuple[float, int]]] = field(default_factory=lambda: defaultdict(list))  # by incarnation
    put: bool = False  # whether it put anything on applyCh
    ignored: list[j.Ignored] = field(default_factory=list)
    starts: list[float] = field(default_factory=list)  # s
    crashes: dict[int, float] = field(default_factory=dict)  # by incarnation, s
    saves: list[j.Saved] = field(default_factory=list)
    made_snapshots: list[j.MadeSnapshot] = field(default_factory=list)  # by its service
    applied_snapshots: list[j.AppliedSnapshot] = field(default_factory=list)  # that it put on applyCh
    connected: list[tuple[float, bool]] = field(default_factory=list)

    @property
    def snapshots(self) -> list[j.MadeSnapshot | j.AppliedSnapshot]:
        return [*self.made_snapshots, *self.applied_snapshots]

    def was_connected(self, since: float, until: float) -> bool:
        """Whether the server was connected, and in no minority of a partition, from `since` to `until`."""
        before = [yes for time, yes in self.connected if time <= since]
        return bool(before and before[-1]) and all(yes for time, yes in self.connected if since < time <= until)

    def was_cut_off(self, since: float, until: float) -> bool:
        """Whether the server was disconnected, or in the minority of a partition, all the time."""
        before = [yes for time, yes in self.connected if time <= since]
        return not any(before[-1:]) and not any(yes for time, yes in self.connected if since < time <= until)


@dataclass
class Leadership:
    """The AppendEntries of a leader in one term."""

    server: int
    term: int
    last: float = 0.0  # s, when the last one was sent
    commit: int = 0  # its highest LeaderCommit
    successes: list[tuple[float, int, int]] = field(default_factory=list)  # s, follower, and last index of the message

    def accepted(self, index: int, since: float = 0.0) -> dict[int, float]:
        """By follower: the time (s) of its first reply, from `since` on, that accepts entries up to `index`."""
        found: dict[int, float] = {}
        for time, follower, last in sorted(self.successes):
            if last >= index and time >= since:
                found.setdefault(follower, time)
        return found


class TrialIndex:
    """The events of a trial, by server and by RPC."""

    def __init__(self, evidence: Evidence) -> None:
        self.evidence = evidence
        self.source = evidence.source
        self.n = 0  # servers
        self.end = 0.0  # s
        self.calls: dict[int, Call] = {}
        self.elections: dict[tuple[int, int, int], list[Call]] = defaultdict(list)  # by candidate, incarnation and term
        self.servers: dict[int, Server] = defaultdict(Server)
        self.put: dict[int, dict[int, j.Applied]] = defaultdict(dict)  # by index and server: first command on applyCh
        self.started: dict[tuple[int, int | None], j.Took] = {}  # by server and index: commands that Start accepted
        self.accepted: list[j.Took] = []  # all commands that Start accepted, in order
        self._cut_off: set[int] = set()  # servers that a new partition leaves without a majority
        self._terms: Counter[int] = Counter()  # by server: the highest term in requests that it sent or received
        self.wrong_start: j.Took | None = None
        self.wrong_state: j.Said | None = None
        self.errors: list[str] = []  # exceptions that ended a thread or handler, and failures
        self.classes: dict[tuple[type, str], Fields] = {}
        self.own_fields: set[str] = set()  # kinds of messages with fields that the paper does not have
        self.has_other_methods = False  # RPCs that the paper does not have
        self.replies_are_reordered = False
        self.counts_from_snapshots = False  # whether indices in AppendEntries may count from the leader's snapshot
        if evidence.error is not None:
            self.errors.append(evidence.error.text)
        events = list(evidence.journal.events)
        self.vocabulary = Vocabulary(recognise(events))
        for event in events:
            if isinstance(event, j.End):
                break
            self.end = event.time
            if isinstance(event, j.OfCall):
                self._add_call_event(event)
            elif isinstance(event, j.OfServer):
                self._add_server_event(event, self.servers[event.server])
            elif isinstance(event, j.Begin):
                self.n = event.servers
            elif isinstance(event, j.Died):
                self.errors.append(event.what)
            elif isinstance(event, j.Failed):
                self.errors.append(event.text)
            elif isinstance(event, j.Partition):
                self._cut_off = {i for side in (event.one, event.other) if len(side) <= self.n // 2 for i in side}

    def _add_server_event(self, event: j.OfServer, server: Server) -> None:
        server.put |= isinstance(event, (j.Applied, j.AppliedSnapshot, j.Ignored))
        match event:
            case j.Start():
                server.starts.append(event.time)
            case j.Crash():
                server.crashes[event.incarnation] = event.time
                server.connected.append((event.time, False))
            case j.Connect():
                server.connected.append((event.time, event.yes and event.server not in self._cut_off))
                self._cut_off.discard(event.server)
            case j.Saved():
                server.saves.append(event)
            case j.MadeSnapshot():
                server.made_snapshots.append(event)
            case j.AppliedSnapshot():
                server.applied_snapshots.append(event)
            case j.Ignored():
                server.ignored.append(event)
            case j.Applied():
                if type(event.index) is int:
                    server.applied[event.incarnation].append((event.time, event.index))
                    self.put[event.index].setdefault(event.server, event)
            case j.Said(term=int() as term, leads=bool() as leads):
                server.states.append((event.time, event.incarnation, term, leads))
            case j.Said():
                self.wrong_state = self.wrong_state or event
            case j.Took():
                if None in (event.index, event.term, event.leads):
                    self.wrong_start = self.wrong_start or event
                if event.leads is not False:
                    self.started.setdefault((event.server, event.index), event)
                    self.accepted.append(event)

    def _add_call_event(self, event: j.OfCall) -> None:
        if isinstance(event, j.Sent):
            self._sent(event)
            return
        call = self.calls.get(event.call)
        if call is None:
            return  # the journal has dropped its beginning
        match event:
            case j.Began():
                call.began, call.is_outdated = event, self._terms[event.server] > (call.term or 0)
                self._see_term(event.server, call)
            case j.Ended():
                call.handled = event.time
                if event.reply is not None:
                    request, kind = call.sent.request, self.vocabulary.kind_of(call.sent.request.method)
                    kind = f"{kind} reply" if kind in HANDLERS else kind
                    fields = self._note_class(request.reply_type, kind, self.vocabulary.reply_of(request))
                    call.answer = fields.read(event.reply)
            case j.HeldBack():
                self.replies_are_reordered = True
            case j.Delivered():
                call.delivered, call.ended = event, event.time
                self.replies_are_reordered |= event.time - (call.handled or event.time) > HELD_REPLY
                call.reply_term = call.answer.term or 0
                call.yes = call.answer.votegranted if call.kind == "vote" else call.answer.success
                if call.yes and call.term and call.reply_term > call.term:
                    call.yes = False  # the sender steps down
            case j.Lost():
                call.lost, call.ended = event.why, event.time

    def _sent(self, e: j.Sent) -> None:
        kind = self.vocabulary.kind_of(e.request.method)
        fields = self._note_class(e.request.args_type, kind, self.vocabulary.args_of(e.request))
        message = fields.read(e.request.args)
        entries, commit = message.entries or (), message.leadercommit or 0
        call = self.calls[e.call] = Call(e, fields.kind, message, message.term, message.prevlogindex, entries, commit)
        self.has_other_methods |= call.kind == "other"
        has_snapshots = any(
            s.made_snapshots or s.applied_snapshots or (s.saves and s.saves[-1].snapshot) for s in self.servers.values()
        )
        self.counts_from_snapshots |= call.kind == "append" and bool(fields.offset(message, has_snapshots))
        self._see_term(e.server, call)
        if call.kind == "vote" and call.term is not None:
            self.elections[e.server, e.incarnation, call.term].append(call)

    def _see_term(self, server: int, call: Call) -> None:
        if call.kind in HANDLERS:  # a PreVote may contain a term in which no server is
            self._terms[server] = max(self._terms[server], call.term or 0)

    def time_of(self, number: int) -> float:
        """The time (s) of the event with this number."""
        return next((event.time for event in self.evidence.journal.events if event.number == number), 0.0)

    def standstills(self) -> list[float]:
        """The length (s) of each period of the trial in which the machine did not let the process run."""
        return [end - begin for begin, end in self.evidence.standstills if 0 <= begin < self.end]

    def calls_of(self, kind: str) -> Iterator[Call]:
        return (call for call in self.calls.values() if call.kind == kind)

    def heartbeats(self) -> Iterator[Call]:
        """The AppendEntries without entries."""
        return (call for call in self.calls_of("append") if not call.entries)

    def received(self, *kinds: str) -> list[tuple[Call, j.Began]]:
        """The requests that reached a handler, in the order of their arrival."""
        found = [(call, call.began) for call in self.calls.values() if call.began and call.kind in kinds]
        return sorted(found, key=lambda pair: pair[1].number)

    def _note_class(self, cls: type, kind: str, fields: Fields) -> Fields:
        self.classes[cls, kind] = fields
        if fields.own:
            self.own_fields.add(kind)
        return fields

    def has_field(self, kind: str, name: str) -> bool:
        """Whether every class for this kind of message has the paper's field `name`."""
        return all(fields.has(name) for (_, of), fields in self.classes.items() if of == kind)

    def entries(self, call: Call) -> Iterator[tuple[int, int | None, Any]]:
        """The index, term and command of each entry in AppendEntries, if they have the paper's names."""
        names = self.vocabulary.args_of(call.sent.request).entry
        if names is not None and names.has("command") and call.previous is not None and not self.counts_from_snapshots:
            for index, data in enumerate(call.entries, call.previous + 1):
                entry = names.decode(data)
                yield index, entry.term, entry.command

    def leaderships(self) -> list[Leadership]:
        """The AppendEntries of each leader, by term."""
        found: dict[tuple[int, int], Leadership] = {}
        for call in self.calls_of("append"):
            server, term = call.sent.server, call.term
            if term is None or call.sent.to == server:
                continue
            leader = found.setdefault((server, term), Leadership(server, term))
            leader.last, leader.commit = call.sent.time, max(leader.commit, call.commit)
            if call.yes and call.delivered:
                leader.successes.append((call.delivered.time, call.sent.to, call.last))
        return list(found.values())

    def counts_from_one(self) -> bool:
        """Whether PrevLogIndex is known, and is 0 before the first entry, as in the paper, not -1 or 1."""
        first = min((c.previous for c in self.calls_of("append") if c.previous is not None), default=-1)
        return first == 0 and not self.counts_from_snapshots

    def leaders(self) -> dict[tuple[int, int, int], tuple[float, bool]]:
        """By server, incarnation and term: when it first acted as leader, and whether it sent AppendEntries."""
        found: dict[tuple[int, int, int], tuple[float, bool]] = {}
        for server, known in self.servers.items():
            for time, incarnation, term, leads in known.states:
                if leads:
                    found.setdefault((server, incarnation, term), (time, False))
        for call in self.calls_of("append"):
            if call.term is not None:
                who = call.sent.server, call.sent.incarnation, call.term
                found[who] = min(call.sent.time, found.get(who, (call.sent.time, True))[0]), True
        return found

    @functools.cached_property
    def terms(self) -> dict[int, list[tuple[float, int, int]]]:
        """By server: the terms that it has sent or returned from GetState, as (s, term, incarnation), in order."""
        found = defaultdict(list)
        for server, known in self.servers.items():
            found[server] = [(time, term, incarnation) for time, incarnation, term, _ in known.states]
        for c in self.calls.values():
            if c.kind in ("vote", "append") and c.term:
                found[c.sent.server].append((c.sent.time, c.term, c.sent.incarnation))
        for terms in found.values():
            terms.sort()
        return found

    @functools.cached_property
    def places(self) -> Places:
        return Places(self.source)

    def handler(self, kind: str) -> str:
        """The name of an RPC handler, with its line."""
        name = HANDLERS[kind]
        line = self.source.head(name, name[0].lower() + name[1:])
        return f"{name} ({line})" if line else name

    def call_site(self, kind: str) -> str:
        """The Call of an RPC, with its line."""
        lines = self.places.calls(HANDLERS[kind])
        return f"the Call of {HANDLERS[kind]} ({lines[0]})" if lines else f"the Call of {HANDLERS[kind]}"
