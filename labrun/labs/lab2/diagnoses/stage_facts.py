"""The recorded facts behind a stage that has not happened: the condition that holds it, and the changes before."""

from __future__ import annotations

import math
from collections.abc import Callable, Container, Iterator
from itertools import islice
from typing import Concatenate, ParamSpec

from labrun.labs.lab2.apply_messages import puts_in
from labrun.labs.lab2.diagnoses.last_phase import LAST_PHASE, LastPhase
from labrun.labs.lab2.model.cluster import REACTION_TIME, RaftCall
from labrun.labs.lab2.variables import Name
from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.sources import message_built, request_built
from labwatch.findings.state_index import StateIndex, concerns, is_constant, quote_request
from labwatch.state.recording import Owner
from labwatch.state.values import Key, value_text

INSTANT = 0.001  # s by which a period ends before a transition, so that it leaves out all changes of that transition
ROUND_TIME = 0.01  # s after a heartbeat's arrival in which the leader may still send to its other peers

P = ParamSpec("P")


def recorded(
    phase: LastPhase, method: Callable[Concatenate[StageFacts, P], Iterator[Fact]], *args: P.args, **kwargs: P.kwargs
) -> list[Fact]:
    """Return the facts that a method of StageFacts yields for some arguments; none without a recording."""
    state = phase.trial.state
    if state is None:
        return []
    return list(method(StageFacts(phase, state), *args, **kwargs))


class StageFacts:
    """Each public method yields the facts for one stage, the most telling one first."""

    def __init__(self, phase: LastPhase, state: StateIndex[RaftCall]) -> None:
        self._state = state
        self._trial = phase.trial
        self._variables = phase.trial.variables
        self._since = phase.since
        self._handlers = set(map(phase.trial.places.method, ("vote", "append", "install")))  # they act as a follower

    def no_candidate(self, owners: list[Owner]) -> Iterator[Fact]:
        owner, sites = max(owners, key=self._last_activity), self._trial.places.call_sites("vote")
        yield from list(islice(self._state.stalled(owner, sites, self._since), 2)) or self._last_round(owner)
        # A server also changes its term when it adopts a newer one, which has nothing to do with a missing election
        adopters = self._handlers | {line.function for line in self._trial.places.term_adopters()}
        yield from self._stuck(owner, "term", "timer", "role", without=adopters)

    def vote_refused(self, call: RaftCall) -> Iterator[Fact]:
        yield from islice(self._refusal(call), 4)
        yield from self._last(self._state.owner_of(call.sent), "timer", "term", until=call.sent.time + 0.01)

    def role(self, owner: Owner, until: float = math.inf) -> Iterator[Fact]:
        for change in self._state.last_changes(owner, [self._variables["role"]], until):
            yield from self._state.with_reason(change, until)

    def answer(self, event: j.Said | j.Took) -> Iterator[Fact]:
        yield from self._trial.action(event)
        yield from self.role(self._state.owner_of(event), event.time)

    def last_command(self, leader: Owner) -> Iterator[Fact]:
        for took in self._trial.accepted[-1:]:
            yield from self._trial.action(took)
            yield from self._last(leader, "log")
            yield from self._last_put(leader)

    def not_trimmed(self, saved: j.Saved) -> Iterator[Fact]:
        """What a server's last call of Snapshot did, or what keeps it from one."""
        trial = self._trial
        state = self._state
        owner = state.owner_of(saved)
        snapshots = [event for event in trial.servers[saved.server].made_snapshots if event.time <= state.end]
        since = max(snapshots[-1].time if snapshots else 0.0, state.end - LAST_PHASE)
        yield from state.stalled(owner._replace(part="service"), state.source.uses("Snapshot"), since)

        for decision in reversed(state.decisions[owner]):
            if decision.line.function == "Snapshot" and decision.time <= state.end:
                context = f"was given a snapshot up to index {snapshots[-1].index}; " if snapshots else ""
                yield state.decided(decision, context)
                break

        log = trial.field("log")
        log_changes = [change for change in state.changes[owner] if concerns(change, log)]
        trims = [change for change in log_changes if change.start is not None and change.old]  # entries were removed
        yield from state.facts(trims[-1:] or state.last_changes(owner, [log]))
        yield from state.facts(state.last_changes(owner, [trial.field("base")]))
        yield from state.save(saved, f"saved {saved.state} bytes")

    def _last_round(self, owner: Owner) -> Iterator[Fact]:
        """The last condition that was tested on the way to an election. A thread that has ended has left there."""
        functions = {line.function for line in self._trial.places.way_to_call("vote")[1:] if line}
        if decisions := [d for d in self._state.decisions[owner] if d.line.function in functions]:
            yield from self._state.with_inputs(decisions[-1], after=" when it was last tested")

    def winner_does_not_lead(self, requests: list[RaftCall]) -> Iterator[Fact]:
        """Show how a candidate handled the votes of a majority."""
        state, role = self._state, self._variables["role"]
        winner, since = state.owner_of(requests[0].sent), min(c.delivered.time for c in requests if c.delivered)
        until = since + REACTION_TIME
        yield from self._last(winner, "role", until=until)
        if not any(c.origin.event > requests[0].sent.number for c in state.between(winner, [role], since, until)):
            yield from self._counting(requests, since, until)
        else:  # it has taken a new role, so something else keeps it from sending
            yield from islice(state.stalled(winner, self._trial.places.call_sites("append"), since + 0.01, until), 1)

    def _counting(self, requests: list[RaftCall], since: float, until: float) -> Iterator[Fact]:
        """Show why a candidate has kept its role: the branch before a new role, and what it did with the last vote."""
        state = self._state
        winner = state.owner_of(requests[0].sent)
        term = self._variables["term"]
        # Functions that change the term make followers and candidates, unless they also count the votes
        others = {line.function for line in state.code.writers(term)} if term else set()
        others -= {line.function for line in self._trial.places.after_call("vote")[:1]}
        yield from islice(state.unchanged(winner, self._variables["role"], since, until, self._handlers | others), 3)
        transitions = [transition for transition in state.transitions if transition.answered in requests]
        if not transitions:
            return
        count = transitions[-1].changes[0]
        own = (decision for decision in state.decisions[winner] if decision.ident == count.origin.ident)
        if test := next((decision for decision in own if decision.changes > state.position[count]), None):
            yield state.decided(test)
        yield from state.facts(transitions[-1].changes)

    def _last_activity(self, owner: Owner) -> float:
        decisions = self._state.decisions[owner]
        return decisions[-1].time if decisions else 0.0

    def new_election(self, request: j.Sent) -> Iterator[Fact]:
        """How an election began, and when the candidate had last changed its timer and role."""
        state = self._state
        candidate = state.owner_of(request)
        term_changes = state.last_changes(candidate, [self._variables["term"]], request.time)
        if not term_changes:
            return
        term_change = term_changes[0]
        yield state.fact(term_change)
        yield from self._last(candidate, "timer", "role", until=term_change.time - INSTANT)
        for call, arrival in reversed(self._trial.received("append")):
            if arrival.server == candidate.server and arrival.time < request.time:
                yield from self._last_heartbeat(candidate, call, arrival.time, request.time)
                break
        if decision := state.decision_behind(term_change):
            yield state.decided(decision)

    def _last_heartbeat(self, candidate: Owner, call: RaftCall, arrival: float, election: float) -> Iterator[Fact]:
        """Why a heartbeat has not reset the timer, and why the leader has sent no further one. Times are in s."""
        state = self._state
        text = f"received its last AppendEntries, of term {call.term} from server {call.sent.server}"
        yield Fact(arrival, candidate, text)

        timer = self._variables["timer"]
        handled = call.handled or arrival
        if not state.between(candidate, [timer], arrival, handled):
            yield from islice(state.unchanged(candidate, timer, arrival, handled), 1)

        # A leader that has stepped down is right to send nothing, so only the time before that counts
        leader = state.owner_of(call.sent)
        role_changes = state.between(leader, [self._variables["role"]], arrival, election)
        until = role_changes[0].time - INSTANT if role_changes else election
        call_sites = self._trial.places.call_sites("append")
        yield from islice(state.stalled(leader, call_sites, arrival + ROUND_TIME, until), 1)

    def follower_lags(self, leader: Owner, follower: Owner, call: RaftCall) -> Iterator[Fact]:
        """The follower's answer to `call`, and the changes of nextIndex that decide what the leader sends to it."""
        state = self._state
        next_index = self._variables["next"]
        log = self._variables["log"]
        peer = follower.server - self._trial.numbers.start  # within its group
        moves = []  # of the follower's nextIndex
        for transition in state.transitions:
            if transition.owner == leader and transition.changes[0].time <= state.end:
                moves += [change for change in transition.of(next_index) if _may_concern(change.path, peer)]

        if moves:
            yield state.fact(moves[-1])
        if call.yes is not True:
            yield from islice(self._refusal(call), 1)

        for request in reversed(self._trial.calls.values()):
            if request.term == call.term and request.sent.to == call.sent.to and _should_change_log(request):
                if not any(concerns(change, log) for change in state.changes_in_handler(request)):
                    yield from islice(self._refusal(request), 1)  # the follower has answered, and stored nothing
                break

        if not moves or moves[-1].time < self._since:
            yield from islice(state.unchanged(leader, next_index, self._since), 2)
            yield from request_built(state, call.sent, log)

        # The remaining facts matter less, and a report shows them only if it has room
        if call.yes is not True:
            yield from islice(self._refusal(call), 1, 3)
        if len(moves) > 1:
            yield state.fact(moves[-2])
        yield from self._last(leader, "log", "match", "base")

    def not_committed(self, leader: Owner, wanted: int) -> Iterator[Fact]:
        """The followers have an entry. Either the leader has not noted that in matchIndex, or it does not commit."""
        state, match = self._state, self._variables["match"]
        yield from islice(self._stuck(leader, "commit", without=self._handlers), 2)
        noted = [change.new for change in state.between(leader, [match], 0.0, state.end)]
        if not any(type(index) is int and index >= wanted for index in noted):
            yield from islice(state.unchanged(leader, match, self._since), 2)
        yield from self._stuck(leader, "commit", "match", "log", without=self._handlers)

    def not_applied(self, owner: Owner, wanted: int) -> Iterator[Fact]:
        state = self._state
        commit = state.value(owner, self._variables["commit"], state.position_at(state.end))
        if type(commit) is int and commit < wanted:
            yield from self._stuck(owner, "commit", "log")
            return
        yield from self._last(owner, "commit", "applied")
        yield from self._last_put(owner)
        since = max((c.time for c in state.last_changes(owner, [self._variables["commit"]])), default=self._since)
        puts = state.source.uses("put")
        yield from list(state.stalled(owner, puts, since)) or islice(state.stopped(owner, puts), 1)

    def _last_put(self, owner: Owner) -> Iterator[Fact]:
        state = self._state
        if put := next((put for put in reversed(puts_in(state.recording)) if put.owner == owner), None):
            text = f"put its last message on applyCh, with index {value_text(put.index)}"
            yield state.action(put.origin, owner, text)
            yield from message_built(state, owner, put.origin, put.message)

    def _refusal(self, call: RaftCall) -> Iterator[Fact]:
        """The decisive condition in a handler, with the request's numbers."""
        verb = "refused" if call.yes is False else "answered"
        if decision := self._state.decision_to_refuse(call, has_refused=call.yes is False):
            yield from self._state.with_inputs(decision, f"{verb} {quote_request(call)}; ")

    def _last(self, owner: Owner, *names: Name, until: float = float("inf")) -> Iterator[Fact]:
        changes = self._state.last_changes(owner, [self._variables[name] for name in names], until)
        if changes:
            yield self._state.last_fact(changes[0], until)
        yield from self._state.facts(change for change in changes[1:] if not is_constant(change))

    def _stuck(self, owner: Owner, name: Name, *others: Name, without: Container[str] = ()) -> Iterator[Fact]:
        """A variable's last change, the condition that keeps it from changing, and the last changes of others."""
        yield from self._last(owner, name)
        yield from islice(self._state.unchanged(owner, self._variables[name], self._since, without=without), 3)
        yield from self._last(owner, *others)

    def sends_nothing(self, owner: Owner) -> Iterator[Fact]:
        """The condition that keeps a server from sending AppendEntries."""
        yield from islice(self._state.stalled(owner, self._trial.places.call_sites("append"), self._since), 4)
        yield from self._last(owner, "role")


def _should_change_log(call: RaftCall) -> bool:
    """Whether a follower has answered a snapshot, or has accepted entries."""
    if not call.delivered:
        return False
    return call.kind == "install" or bool(call.yes and call.entries)


def _may_concern(path: tuple[object, ...], peer: int) -> bool:
    return Key(peer) in path or not any(isinstance(key, Key) for key in path)
