"""One incarnation of a server in a recorded trial: its messages, and the history of the paper's variables."""

from __future__ import annotations

import functools
import math
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar

from labrun.labs.lab2.model.cluster import PAPER_KINDS, RaftCall
from labrun.labs.lab2.model.history import History
from labrun.labs.lab2.model.message_fields import AS_IN_THE_PAPER
from labrun.labs.lab2.places import Places
from labrun.labs.lab2.variables import Variables
from labwatch import journal as j
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex, Transition
from labwatch.findings.track import Track
from labwatch.source import Line
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Key, Value, parts_of

T = TypeVar("T")

SETTLING_TIME = 0.05  # s in which another critical section or thread may complete a transition, for example by saving


class Exchange(NamedTuple):
    """A request that an instance has answered."""

    call: RaftCall
    began: j.Began
    ended: j.Ended

    @property
    def is_accepted(self) -> bool:
        reply = self.call.reply
        return bool(reply.votegranted or reply.success) and (reply.term or 0) <= self.call.term


class Roles(NamedTuple):
    """The values in the field for the role."""

    candidate: Value
    leader: Value


@dataclass(frozen=True)
class Log:
    """The items of a log, with the indices of Start. The first item may only stand for the snapshot."""

    last: int
    items: Sequence[Value]
    term_part: str | Key  # of an item

    @property
    def first(self) -> int:
        return self.last - len(self.items) + 1

    def term(self, index: int) -> Value:
        """The term of an entry; None if the log does not have it."""
        is_inside = self.first <= index <= self.last
        return parts_of(self.items[index - self.first]).get(self.term_part) if is_inside else None

    def has(self, index: int, other: Log) -> bool:
        """Whether this log has another log's entry, or may have it in its snapshot."""
        if index > self.last:
            return False
        return index <= max(self.first, other.first) or self.term(index) == other.term(index)


class Instance:
    """An incarnation, as far as it was recorded. `confirmation` fills in the tracks; others always have None."""

    def __init__(self, state: StateIndex[RaftCall], history: History, variables: Variables, owner: Owner) -> None:
        self.state, self.history, self.variables, self.owner = state, history, variables, owner
        self.me = owner.server
        self.others: Sequence[Instance] = ()  # all instances of the trial
        server = history.servers[self.me]
        self.crash = server.crashes.get(owner.incarnation, math.inf)  # s
        self.end = min(self.crash, state.end, state.recording.until or math.inf)  # s
        self.states = [said for said in server.states if self._is_own(said)]
        self.saves = [saved for saved in server.saves if self._is_own(saved)]

        self.sent: list[RaftCall] = []  # these two have only the paper's requests, with a term
        self.handled: list[Exchange] = []
        self.led: dict[int, j.Sent] = {}  # by term: its first request as leader
        self.campaigns: set[int] = set()  # the terms in which it has asked for votes or for PreVotes
        for call in history.calls.values():
            if call.term and call.kind in PAPER_KINDS:
                self._add(call)
            if call.method.kind == "vote" and self._is_own(call.sent):
                self.campaigns.add(call.term)
        self.handled.sort(key=lambda exchange: exchange.ended.number)

        unknown: Track[Any] = Track(state, owner, [()])
        self.term: Track[int] = unknown
        self.vote: Track[Value] = unknown
        self.role: Track[Value] = unknown
        self.commit: Track[int | None] = unknown
        self.match: Track[Value] = unknown
        self.log: Track[Log | None] = unknown
        self.snapshot: Track[Value] = unknown
        self.roles: Roles | None = None
        self.match_numbering = AS_IN_THE_PAPER  # of the field; the tracks have the indices of Start

    def _add(self, call: RaftCall) -> None:
        if self._is_own(call.sent):
            self.sent.append(call)
            if not call.asks_for_vote:
                self.led.setdefault(call.term, call.sent)
        # Unless its reply has left, a handler may have run in an older incarnation.
        elif call.replied and call.began and call.ended and self._is_own(call.began) and self._is_own(call.ended):
            self.handled.append(Exchange(call, call.began, call.ended))

    def _is_own(self, event: j.OfServer) -> bool:
        """Whether an event belongs to this instance, and to the time in which its fields were recorded."""
        is_recorded = event.number in self.state.recording.origins and event.time < self.end
        return is_recorded and self.state.owner_of(event) == self.owner

    def __str__(self) -> str:
        return f"server {self.me}"

    @functools.cached_property
    def places(self) -> Places:
        return Places(self.state.source.pieces[0], self.variables, self.history)

    @functools.cached_property
    def transitions(self) -> list[Transition[RaftCall]]:
        return [transition for transition in self.state.transitions if transition.owner == self.owner]

    @functools.cached_property
    def sent_to(self) -> dict[tuple[int, int], list[RaftCall]]:
        """Its requests, by receiver and term."""
        found: dict[tuple[int, int], list[RaftCall]] = {}
        for call in self.sent:
            found.setdefault((call.sent.to, call.term), []).append(call)
        return found

    @functools.cached_property
    def may_know_more(self) -> bool:
        """Whether it may have learned something from messages that were not recorded, or that the lab cannot read."""
        history = self.history
        if history.calls_other_methods or history.counts_from_snapshots or self.state.recording.since > 0:
            return True
        if any(call.kind in ("append", "install") and not call.term for call in history.calls.values()):
            return True
        answered = (call for call in self.sent if call.kind == "append" and call.delivered)
        return any(call.args.last is None or call.reply.success is None for call in answered)

    @functools.cached_property
    def received(self) -> list[RaftCall]:
        """The different requests that have reached any incarnation of its server, each at its first arrival."""
        arrivals = {c.began.number: c for c in self.history.calls.values() if c.began and c.sent.to == self.me}
        return list({arrivals[n].sent.request.args: arrivals[n] for n in sorted(arrivals, reverse=True)}.values())

    @functools.cached_property
    def grants(self) -> list[Exchange]:
        return [exchange for exchange in self.handled if exchange.call.asks_for_vote and exchange.is_accepted]

    @functools.cached_property
    def candidacies(self) -> dict[int, j.Sent]:
        """By term: its first request for a vote."""
        return {call.term: call.sent for call in reversed(self.sent) if call.asks_for_vote}

    @functools.cached_property
    def predecessor(self) -> Instance | None:
        before = self.owner._replace(incarnation=self.owner.incarnation - 1)
        return next((other for other in self.others if other.owner == before), None)

    def requests_in(self, transition: Transition[RaftCall]) -> list[RaftCall]:
        """The requests that a transition may have worked on. A handler may pass its request to another thread."""
        if transition.handling:
            return [transition.handling]
        first, last = transition.changes[0].origin.event, transition.changes[-1].origin.event
        start = bisect_left(self.handled, first + 1, key=lambda exchange: exchange.ended.number)
        return [call for call, began, _ in self.handled[start:] if began.number <= last]

    def last_save(self, event: j.Event) -> j.Saved | None:
        count = bisect_left(self.saves, event.number, key=lambda saved: saved.number)
        return self.saves[count - 1] if count else None

    def completed(self, track: Track[T], change: Change) -> T:
        """A variable's value when a change's thread has finished what it does at once, before any Save.

        A thread that owns the state may still take a small lock for each access.
        """
        position = self.state.position
        saves = (saved.number for saved in self.saves if saved.number > change.origin.event)
        next_save, value = next(saves, math.inf), track.after(change)
        for later in track.changes[bisect_right(track.changes, position[change], key=position.__getitem__) :]:
            is_at_once = later.time < change.time + MAX_TRANSITION_TIME and later.origin.event < next_save
            if later.origin.ident != change.origin.ident or not is_at_once:
                break
            value = track.after(later)
        return value

    def terms_at(self, change: Change) -> list[int]:
        """The terms to which a change may belong, because a transition may adopt a term in its last statement."""
        return sorted(
            {self.term.before(change), self.completed(self.term, self.state.transition_of[change].changes[-1])}
        )

    def event_before(self, change: Change) -> j.Event:
        return self.state.events[change.origin.event]

    def line_of(self, event: j.Event) -> Line | None:
        return self.state.recording.origins[event.number].line

    def handler_of(self, call: RaftCall) -> Line | None:
        return self.state.source.head(call.sent.method_name)
