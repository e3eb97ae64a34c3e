"""One incarnation of a server in a recorded trial: its messages, and the history of the paper's variables."""

import functools
import itertools
import math
from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, cast

from labrun.labs.raft.model.cluster import PAPER_KINDS, RaftCall
from labrun.labs.raft.model.history import History
from labrun.labs.raft.model.message_fields import AS_IN_THE_PAPER
from labrun.labs.raft.places import Places
from labrun.labs.raft.variables import Name, Variables
from labwatch import journal as j
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex, Transition
from labwatch.findings.track import Track
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Key, Value, parts_of

SETTLING_TIME = 0.05  # s in which another critical section or thread may complete a transition, for example by saving
MAX_COMPARED = 16  # characters of a command; journals and recordings shorten long strings


class Exchange(NamedTuple):
    """A request that an instance has answered, with the beginning and the end of its handler."""

    call: RaftCall
    began: j.Began
    ended: j.Ended

    @property
    def is_accepted(self) -> bool:
        """Whether the reply has VoteGranted or Success. With a newer term it is a refusal: the sender steps down."""
        reply = self.call.reply
        says_yes = bool(reply.votegranted or reply.success)
        has_newer_term = (reply.term or 0) > self.call.term
        return says_yes and not has_newer_term

    @property
    def is_promise(self) -> bool:
        """Whether the reply grants a vote or acknowledges entries. The success of a heartbeat promises nothing."""
        return self.is_accepted and (self.call.asks_for_vote or bool(self.call.entries))


class Roles(NamedTuple):
    """The values that the solution's field for the role has in a candidate and in a leader."""

    candidate: Value
    leader: Value


@dataclass(frozen=True)
class Log:
    """The items of a log, with the indices of Start. The first item may be only a placeholder for the snapshot."""

    last: int  # the index of the last item
    items: Sequence[Value]
    term_part: str | Key  # the attribute or key under which an item has its term

    @property
    def first(self) -> int:
        """The index of the first item; `last + 1` if there are no items."""
        return self.last - len(self.items) + 1

    def part(self, index: int, name: str | Key) -> Value:
        """Return an attribute or item of the entry at an index; None if the log does not have that entry."""
        if not self.first <= index <= self.last:
            return None
        entry = self.items[index - self.first]
        return parts_of(entry).get(name)

    def term(self, index: int) -> Value:
        """Return the term of the entry at an index; None if the log does not have that entry."""
        return self.part(index, self.term_part)

    def has_same_entry(self, index: int, other: Log) -> bool:
        """Whether this log has the entry that another log has at an index. In doubt, the answer is True."""
        if index > self.last:
            return False
        if index <= max(self.first, other.first):
            return True  # one log may have only a snapshot or a placeholder there, so the terms cannot be compared
        return self.term(index) == other.term(index)


def commands_differ(one: object, other: object) -> bool:
    """Whether two commands are certainly different. Only numbers and short strings are recorded as they are."""
    if type(one) is int and type(other) is int:
        return one != other
    return type(one) is str and type(other) is str and one[:MAX_COMPARED] != other[:MAX_COMPARED]


class RaftInstance:
    """One incarnation of a server, as far as it was recorded.

    `confirmation` fills in the tracks of the confirmed fields. Any other track always has the value None, and no edits.
    """

    def __init__(self, state: StateIndex[RaftCall], history: History, variables: Variables, owner: Owner) -> None:
        self.state = state
        self.history = history
        self.variables = variables
        self.owner = owner
        self.me = owner.server
        self.all_instances: Sequence[RaftInstance] = ()  # of all servers in the trial, including this instance
        self.candidates: Mapping[Name, Sequence[Variable]] = {}  # the fields that `variables` were chosen from

        server = history.servers[self.me]
        self.crash = server.crashes.get(owner.incarnation, math.inf)  # s
        self.end = min(self.crash, state.end, state.recording.until or math.inf)  # s; later events are left out
        self.states = [answer for answer in server.states if self._is_own(answer)]  # the answers of GetState
        self.commands = [took for took in history.accepted if self._is_own(took)]  # that Start has accepted
        self.saves = [save for save in server.saves if self._is_own(save)]

        # `sent` and `handled` have only the paper's kinds of requests, and only requests with a term.
        self.sent: list[RaftCall] = []
        self.handled: list[Exchange] = []  # in the order in which the handlers ended
        self.led: dict[int, j.Sent] = {}  # by term: its first request as leader
        self.campaigns: set[int] = set()  # the terms in which it has asked for votes or for PreVotes
        for call in history.calls.values():
            if call.term and call.kind in PAPER_KINDS:
                self._add_if_own(call)
            if call.method.kind == "vote" and self._is_own(call.sent):
                self.campaigns.add(call.term)
        self.handled.sort(key=lambda exchange: exchange.ended.number)

        unconfirmed: Track[Any] = Track(state, owner, [()])
        self.term: Track[int] = unconfirmed
        self.vote: Track[Value] = unconfirmed
        self.role: Track[Value] = unconfirmed
        self.commit: Track[int | None] = unconfirmed
        self.match: Track[Value] = unconfirmed
        self.log: Track[Log | None] = unconfirmed
        self.snapshot: Track[Value] = unconfirmed
        self.roles: Roles | None = None  # None unless the role is confirmed
        self.match_numbering = AS_IN_THE_PAPER  # how the field matchIndex counts; its track has the indices of Start

    def _add_if_own(self, call: RaftCall) -> None:
        """Note a request if this instance has sent or answered it."""
        if self._is_own(call.sent):
            self.sent.append(call)
            if not call.asks_for_vote:
                self.led.setdefault(call.term, call.sent)
            return
        if not call.replied:
            return  # unless its reply has left, a handler may have run in an older incarnation
        if not call.began or not call.ended:
            return
        if self._is_own(call.began) and self._is_own(call.ended):
            self.handled.append(Exchange(call, call.began, call.ended))

    def _is_own(self, event: j.OfServer) -> bool:
        """Whether an event belongs to this instance, and to the time in which its fields were recorded."""
        is_recorded = event.number in self.state.recording.origins and event.time < self.end
        return is_recorded and self.state.owner_of(event) == self.owner

    def __str__(self) -> str:
        return f"server {self.me}"

    # --- other instances ---

    def all_incarnations(self) -> list[RaftInstance]:
        """Return the instances of this server before and after its restarts, including this instance."""
        return [instance for instance in self.all_instances if instance.me == self.me]

    @functools.cached_property
    def predecessor(self) -> RaftInstance | None:
        """The incarnation of this server before its last restart, if the recording has one."""
        for instance in self.all_incarnations():
            if instance.owner.incarnation == self.owner.incarnation - 1:
                return instance
        return None

    def sender_of(self, call: RaftCall) -> RaftInstance | None:
        owner = self.state.owner_of(call.sent)
        return next((instance for instance in self.all_instances if instance.owner == owner), None)

    @property
    def peers(self) -> list[int]:
        """The numbers of the other servers in the group."""
        return [number for number in self.history.numbers if number != self.me]

    # --- messages and saves ---

    @functools.cached_property
    def sent_to(self) -> dict[tuple[int, int], list[RaftCall]]:
        """The requests that this instance has sent, by receiver and term."""
        requests: dict[tuple[int, int], list[RaftCall]] = {}
        for call in self.sent:
            requests.setdefault((call.sent.to, call.term), []).append(call)
        return requests

    @functools.cached_property
    def may_know_more(self) -> bool:
        """Whether this instance may have learned of copies or commits from messages that the lab cannot follow."""
        history = self.history
        if history.calls_other_methods:
            return True  # such as a separate RPC for heartbeats (`heartbeat-rpc`)
        if history.counts_from_snapshots:
            return True  # the indices in the messages are not the indices of Start
        if self.state.recording.since > 0:
            return True  # the recording lacks the beginning of the trial

        for call in history.calls.values():
            if call.kind in ("append", "install") and not call.term:
                return True  # `sent` and `handled` leave out a request without a term
            if call.field_for_entries:
                return True
        for call in self.sent:
            is_answered_append = call.kind == "append" and call.delivered
            if is_answered_append and (call.args.last is None or call.reply.success is None):
                return True  # the lab cannot tell what this reply acknowledges
        return False

    @functools.cached_property
    def received(self) -> list[RaftCall]:
        """The requests that have reached any incarnation of this server. Of equal requests, only the first counts."""
        by_arrival: dict[int, RaftCall] = {}  # by the number of the event with which the handler began
        for call in self.history.calls.values():
            if call.began and call.sent.to == self.me:
                by_arrival[call.began.number] = call

        first_by_contents = {}
        for number in sorted(by_arrival, reverse=True):  # backwards, so that an earlier request replaces a later one
            call = by_arrival[number]
            first_by_contents[call.sent.request.args] = call
        return list(first_by_contents.values())

    @functools.cached_property
    def grants(self) -> list[Exchange]:
        """The requests for a vote that this instance has granted."""
        return [exchange for exchange in self.handled if exchange.call.asks_for_vote and exchange.is_accepted]

    @functools.cached_property
    def candidacies(self) -> dict[int, j.Sent]:
        """By term: the first request with which this instance has asked for a vote."""
        first_requests = {}
        for call in reversed(self.sent):  # backwards, so that an earlier request replaces a later one
            if call.asks_for_vote:
                first_requests[call.term] = call.sent
        return first_requests

    def may_have_asked_for_votes(self, term: int) -> bool:
        """Whether any incarnation of this server has sent a request in a term, other than the requests of a leader."""
        for call in self.history.calls.values():
            is_own_in_term = call.sent.server == self.me and call.term in (term, 0)  # 0 if the lab cannot read it
            if is_own_in_term and call.method.kind not in ("append", "install"):
                return True
        return False

    def requests_in(self, transition: Transition[RaftCall]) -> list[RaftCall]:
        """Return the requests that a transition may have worked on."""
        if transition.handling:
            return [transition.handling]

        # A handler may pass its request to another thread, and wait. So each handler that ran meanwhile counts.
        event_before_start = transition.changes[0].origin.event
        event_before_end = transition.changes[-1].origin.event
        ended_earlier = bisect_right(self.handled, event_before_start, key=lambda exchange: exchange.ended.number)
        requests = []
        for exchange in self.handled[ended_earlier:]:
            if exchange.began.number <= event_before_end:
                requests.append(exchange.call)
        return requests

    def last_save(self, event: j.Event) -> j.Saved | None:
        """Return this instance's last Save before an event."""
        earlier_saves = bisect_left(self.saves, event.number, key=lambda save: save.number)
        return self.saves[earlier_saves - 1] if earlier_saves else None

    # --- changes ---

    @functools.cached_property
    def transitions(self) -> list[Transition[RaftCall]]:
        return [transition for transition in self.state.transitions if transition.owner == self.owner]

    @property
    def start_time(self) -> float:
        """The time (s) of this instance's first recorded change."""
        return self.state.changes[self.owner][0].time

    def final_value[T](self, track: Track[T], change: Change) -> T:
        """Return a variable's value after a change, and after the changes that the same thread adds at once.

        A thread that owns the state may still take a small lock for each access, so one step of its work can consist of
        several transitions. The step ends with a Save, after MAX_TRANSITION_TIME, or when another thread changes the
        variable.
        """
        next_save = self._number_of_next_save(change)
        position = self.state.position
        first_later = bisect_right(track.changes, position[change], key=position.__getitem__)

        value = track.after(change)
        for later in track.changes[first_later:]:
            is_same_thread = later.origin.ident == change.origin.ident
            is_at_once = self.state.time_since(change.time, later.origin) < MAX_TRANSITION_TIME
            is_before_save = later.origin.event < next_save
            if not (is_same_thread and is_at_once and is_before_save):
                break
            value = track.after(later)
        return value

    def _number_of_next_save(self, change: Change) -> float:
        """Return the event number of the first Save after a change; infinity if no Save follows."""
        for save in self.saves:
            if save.number > change.origin.event:
                return save.number
        return math.inf

    def possible_terms(self, change: Change) -> list[int]:
        """Return the one or two terms to which a change may belong, in ascending order.

        A handler may first do its work, and adopt the request's term in its last statement.
        """
        transition = self.state.transition_of[change]
        term_before = self.term.before(change)
        term_after = self.final_value(self.term, transition.changes[-1])
        return sorted({term_before, term_after})

    def event_before(self, change: Change) -> j.Event:
        """Return the journal's last event before a change."""
        return self.state.events[change.origin.event]

    @staticmethod
    def event_after(change: Change) -> j.Event:
        """Return a stand-in for the first event after a change, with the time of the change."""
        return j.Event(change.origin.event + 1, change.time)

    def values_in[T](self, term: int, track: Track[T], event: j.Event) -> Sequence[T]:
        """Return the values that a variable has had in a term, up to an event; none if the term has not begun."""
        arrival = None
        departure = None
        for edit in self.term.edits:
            if edit.after == term and arrival is None:
                arrival = edit.transition.changes[0]
            if edit.before == term:
                departure = edit.changes[0]
            if edit.after < edit.before:
                return ()  # another invariant reports that the term has decreased
        if arrival is None and self.term.first != term:
            return ()
        return track.between(arrival, departure, event)

    def is_stalled(self, since: float, until: float) -> bool:
        """Whether a thread of this server may have been stalled between two times (s)."""
        return any(stall.time <= until and since <= stall.time + stall.seconds for stall in self._stalls)

    @functools.cached_property
    def _stalls(self) -> list[j.Stalled]:
        stalls = itertools.chain.from_iterable(self.state.stalls.values())
        return [stall for stall in stalls if stall.server in (self.me, None)]

    # --- entries ---

    def logs_in(self, term: int, event: j.Event) -> Sequence[Log]:
        """Return the logs that this instance has had in a term, up to an event; none if one of them is unknown."""
        logs = self.values_in(term, self.log, event)
        return cast("Sequence[Log]", logs) if all(logs) else ()

    def terms_of_entry(self, log: Log, index: int) -> list[int]:
        """Return the terms that the entry at an index of a log or of its snapshot may have; [] if that is unknown."""
        if index <= 0:
            return [0]
        own_term = log.term(index)
        if index > log.first:
            return [own_term] if type(own_term) is int else []

        # The first item is either an entry, or a placeholder with any term for the snapshot's last entry.
        terms = []
        if index in self.history.put:
            committed_term = self.committed_term(index)
            if committed_term is None:
                return []
            terms.append(committed_term)
        if type(own_term) is int and own_term > 0 and self._may_be_created(index, own_term):
            terms.append(own_term)
        return terms

    def _may_be_created(self, index: int, term: int) -> bool:
        """Whether a leader may have created an entry. Its Start may never have returned, so other logs count, too."""
        if (index, term) in self.history.started_entries:
            return True
        for instance in self.all_instances:
            for edit in instance.log.edits:
                old, new = edit.before, edit.after
                if not old or not new:
                    continue
                has_appended = old.first == new.first and old.last < index
                if has_appended and new.term(index) == term:
                    return True
        return False

    def may_have_entry(self, log: Log, index: int, term: int) -> bool:
        """Whether a log or its snapshot has an entry with this index and term. In doubt, the answer is True."""
        if index <= 0:
            return True
        terms = self.terms_of_entry(log, index)
        may_have_term = not terms or term in terms  # without `terms`, the entry's term is unknown
        return index <= log.last and may_have_term

    def committed_term(self, index: int) -> int | None:
        """Return the term of the entry that was first applied at an index, if both a log and Start show that term."""
        first_put = next(iter(self.history.put.get(index, {}).values()), None)
        for instance in self.all_instances:
            if first_put and instance.owner == self.state.owner_of(first_put):
                log = instance.log.at(first_put)
                term = log.term(index) if log else None
                if type(term) is int and (index, term) in self.history.started_entries:
                    return term
        return None

    def command_in(self, log: Log, index: int) -> Value:
        """Return the command at an index of a log; None if the log or the lab lacks it."""
        for message_fields in self.history.classes.values():
            if message_fields.entry:  # the entries in the messages show under which name or key it is
                key = message_fields.entry.keys.get("command")
                return log.part(index, key if isinstance(key, str) else Key(key))
        return None

    # --- lines of the solution ---

    @functools.cached_property
    def places(self) -> Places:
        return Places(self.state.source.pieces[0], self.variables, self.history)

    def line_of(self, event: j.Event) -> Line | None:
        """Return the line that has caused an event, such as a Call or a Save."""
        return self.state.recording.origins[event.number].line

    def handler_of(self, call: RaftCall) -> Line | None:
        """Return the `def` line of a request's handler."""
        return self.state.source.head(call.sent.method_name)
