"""The recorded facts behind a stage that has not happened: the condition that holds it, and the changes before."""

import math
from collections.abc import Callable, Container, Iterator
from dataclasses import replace
from itertools import islice
from typing import Concatenate

from labrun.labs.raft.apply_channel import puts_in
from labrun.labs.raft.diagnoses.last_phase import LastPhase
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall
from labrun.labs.raft.variables import Name, Variables
from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.handlers import decision_to_refuse
from labwatch.findings.obstacles import why_not_reached, why_unchanged, why_waiting
from labwatch.findings.origins.trail import message_behind
from labwatch.findings.sources import message_built, request_built
from labwatch.findings.state_index import StateIndex, is_constant
from labwatch.state.recording import Owner
from labwatch.state.values import Key, value_text
from labwatch.trial_model import quote_request

INSTANT = 0.001  # s by which a period ends before a transition, so that it leaves out all changes of that transition
ROUND_TIME = 0.01  # s after a heartbeat's arrival in which the leader may still send to its other peers


def recorded[**P](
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
        """Yield what keeps the last active server from an election. Screen: two-clocks."""
        owner = max(owners, key=self._last_activity)
        call_sites = self._trial.places.call_sites("vote")
        obstacle = list(islice(why_not_reached(self._state, owner, call_sites, self._since), 2))
        yield from obstacle or why_waiting(self._state, owner, call_sites)
        # A server also changes its term when it adopts a newer one, which has nothing to do with a missing election
        adopters = self._handlers | {line.function for line in self._trial.places.term_adopters()}
        yield from self._stuck(owner, "term", "timer", "role", without=adopters)

    def _last_activity(self, owner: Owner) -> float:
        decisions = self._state.decisions[owner]
        return decisions[-1].time if decisions else 0.0

    def vote_refused(self, call: RaftCall) -> Iterator[Fact]:
        """Yield the voter's condition, and the changes that it has read. Screen: raft-observe-keeps-vote."""
        yield from islice(self._refusal(call), 4)
        if call.began is None:
            return
        voter, fields = self._state.owner_of(call.began), [self._variables["term"], self._variables["vote"]]
        changes = self._state.last_changes(voter, fields, call.began.time + INSTANT)
        if len(changes) == len(fields):
            term, vote = changes
            if type(vote.new) is int and vote.new >= 0 and vote.time < term.time - INSTANT:
                yield replace(self._state.fact(term), is_source=True)  # the new term has kept the old vote

    def last_command(self, leader: Owner) -> Iterator[Fact]:
        """Yield the last change of the leader's log, if Start has accepted a command."""
        if self._trial.accepted:
            yield from self._last(leader, "log")

    def winner_does_not_lead(self, requests: list[RaftCall]) -> Iterator[Fact]:
        """Show how a candidate handled the votes of a majority. Screen: raft-observe-2."""
        state = self._state
        winner = state.owner_of(requests[0].sent)
        since = min(call.delivered.time for call in requests if call.delivered)
        until = since + REACTION_TIME
        role_changes = state.between(winner, [self._variables["role"]], since, until)
        if any(change.origin.event > requests[0].sent.number for change in role_changes):
            yield replace(state.fact(role_changes[-1]), is_source=True)
        else:
            yield from self._last(winner, "role", until=until)
            yield from self._why_still_candidate(winner, since, until)

    def _why_still_candidate(self, winner: Owner, since: float, until: float) -> Iterator[Fact]:
        """Yield the condition that has kept a candidate from a new role. Screen: winner-stays-candidate."""
        term = self._variables["term"]
        # Functions that change the term make followers and candidates, unless they also count the votes
        others = {line.function for line in self._state.code.writers(term)} if term else set()
        if counting := self._trial.places.after_call("vote"):
            others.discard(counting[0].function)
        role = self._variables["role"]
        return islice(why_unchanged(self._state, winner, role, since, until, self._handlers | others), 3)

    def new_election(self, request: j.Sent) -> Iterator[Fact]:
        """Yield how an election began, and the last heartbeat before it. Screen: no-heartbeats."""
        state = self._state
        candidate = state.owner_of(request)
        term_changes = state.last_changes(candidate, [self._variables["term"]], request.time)
        if not term_changes:
            return
        yield state.fact(term_changes[0])
        for call, arrival in reversed(self._trial.received("append")):
            if arrival.server == candidate.server and arrival.time < request.time:
                yield from self._last_heartbeat(candidate, call, arrival.time, request.time)
                break
        if decision := state.decision_behind(term_changes[0]):
            yield state.decided(decision)

    def _last_heartbeat(self, candidate: Owner, call: RaftCall, arrival: float, election: float) -> Iterator[Fact]:
        """Yield a candidate's last heartbeat, and why the leader has sent no further one. Times are in s.

        Screen: no-heartbeats.
        """
        state = self._state
        text = f"received its last AppendEntries, of term {call.term} from server {call.sent.server}"
        yield Fact(arrival, candidate, text)

        # A leader that has stepped down is right to send nothing, so only the time before that counts
        leader = state.owner_of(call.sent)
        role_changes = state.between(leader, [self._variables["role"]], arrival, election)
        until = role_changes[0].time - INSTANT if role_changes else election
        call_sites = self._trial.places.call_sites("append")
        yield from islice(why_not_reached(state, leader, call_sites, arrival + ROUND_TIME, until), 1)

    def sends_nothing(self, owner: Owner) -> Iterator[Fact]:
        """Yield the condition that keeps a leader from sending AppendEntries, and its role."""
        yield from islice(why_not_reached(self._state, owner, self._trial.places.call_sites("append"), self._since), 4)
        yield from self._last(owner, "role")

    def sends_no_snapshot(self, leader: Owner) -> Iterator[Fact]:
        """Yield the condition that keeps a leader from sending InstallSnapshot. Screen: snapshot-held-back."""
        return why_not_reached(self._state, leader, self._trial.places.call_sites("install"), self._since)

    def follower_lags(self, leader: Owner, follower: Owner, call: RaftCall) -> Iterator[Fact]:
        """Yield the follower's answer to `call`, and the changes of nextIndex that decide what the leader sends to it.

        Screen: raft-send_entries.
        """
        state = self._state
        next_index = self._variables["next"]
        peer = follower.server - self._trial.numbers.start  # within its group
        moves = []  # of the follower's nextIndex
        for transition in state.transitions:
            if transition.owner == leader and transition.changes[0].time <= state.end:
                moves += [change for change in transition.of(next_index) if _may_concern(change.path, peer)]

        is_moving = bool(moves) and moves[-1].time >= self._since
        if call.yes is not True:
            yield from islice(self._refusal(call), 1)
        elif call.kind == "append" and not call.entries and not is_moving:  # the follower would take any entries
            yield from request_built(state, call.sent)
            yield from state.facts(moves[-1:])
            return
        if moves:
            yield replace(state.fact(moves[-1]), is_source=is_moving)
            yield from message_behind(moves[-1], state)
        if not is_moving:  # the leader sends the same request again and again
            if call.yes is False and call.previous != 0:
                yield from self._reply_without_effect(leader, call)
            yield from islice(why_unchanged(state, leader, next_index, self._since), 2)
            yield from request_built(state, call.sent)
            if call.kind == "install":
                yield from self._reply_without_effect(leader, call)
        if len(moves) > 1:  # nextIndex may go back and forth
            yield state.fact(moves[-2])

    def _reply_without_effect(self, leader: Owner, call: RaftCall) -> Iterator[Fact]:
        if sending := self._state.recording.origins.get(call.sent.number):
            yield replace(self._state.action(sending, leader, "got the reply, and kept nextIndex"), is_source=True)

    def not_committed(self, leader: Owner) -> Iterator[Fact]:
        """Yield what keeps the leader from committing an entry that its followers have. Screen: slip-unrelated."""
        return self._stuck(leader, "commit", "match", "log", without=self._handlers)

    def request(self, sent: j.Sent) -> Iterator[Fact]:
        """Yield the line that has built a wrong request."""
        return request_built(self._state, sent)

    def not_applied(self, owner: Owner, wanted: int) -> Iterator[Fact]:
        """Yield what keeps a server from committing an index, or else from applying it. Screen: raft-next_message."""
        state = self._state
        commit = state.value(owner, self._variables["commit"], state.position_at(state.end))
        if type(commit) is int and commit < wanted:
            yield from self._stuck(owner, "commit", "log")
            return
        yield from self._last(owner, "commit", "applied")
        yield from self._last_put(owner)
        last_commits = state.last_changes(owner, [self._variables["commit"]])
        since = last_commits[0].time if last_commits else self._since
        puts = self._trial.places.puts() or state.source.uses("put")
        obstacle = list(why_not_reached(state, owner, puts, since))
        yield from obstacle or why_waiting(state, owner, puts)

    def _last_put(self, owner: Owner) -> Iterator[Fact]:
        """Yield a server's last message on applyCh, and the line that built it. Screen: raft-next_message."""
        state = self._state
        puts = [put for put in puts_in(state.recording) if put.owner == owner]
        if puts:
            put = puts[-1]
            yield state.action(
                put.origin, owner, f"put its last message on applyCh, with index {value_text(put.index)}"
            )
            yield from message_built(state, owner, put.origin, put.message)

    def _refusal(self, call: RaftCall) -> Iterator[Fact]:
        """Yield the decisive condition in a handler, with the request's numbers, and the changes that it has read."""
        has_refused = call.yes is False
        if decision := decision_to_refuse(self._state, call, has_refused=has_refused):
            verb = "refused" if has_refused else "answered"
            yield from self._state.with_inputs(decision, f"{verb} {quote_request(call)}; ")

    def _last(self, owner: Owner, *names: Name, until: float = math.inf) -> Iterator[Fact]:
        """Yield the last changes of some variables. Only the first variable is shown if it has never changed."""
        changes = self._state.last_changes(owner, [self._variables[name] for name in names], until)
        if changes:
            yield self._state.last_fact(changes[0], until)
        yield from self._state.facts(change for change in changes[1:] if not is_constant(change))

    def _stuck(self, owner: Owner, name: Name, *others: Name, without: Container[str] = ()) -> Iterator[Fact]:
        """Yield a variable's last change, the condition that keeps it from changing, and the last changes of others."""
        yield from self._last(owner, name)
        yield from islice(why_unchanged(self._state, owner, self._variables[name], self._since, without=without), 3)
        yield from self._last(owner, *others)


def start_of_election(state: StateIndex[RaftCall], variables: Variables, request: j.Sent) -> Iterator[Fact]:
    """Yield the condition that has let a server begin the election of a request, and the changes that it has read."""
    for new_term in state.last_changes(state.owner_of(request), [variables["term"]], request.time):
        decision = state.decision_behind(new_term)
        if decision:
            yield from islice(state.with_inputs(decision, "began the election; "), 2)
        elif new_term.origin.stack:
            yield state.fact(new_term)


def _may_concern(path: tuple[object, ...], peer: int) -> bool:
    """Whether a change with this path is in a peer's item of a list or dict, or replaces all items."""
    return Key(peer) in path or not any(isinstance(key, Key) for key in path)
