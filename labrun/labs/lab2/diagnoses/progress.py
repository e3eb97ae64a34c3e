"""The facts behind a cluster that makes no progress: the first stage that has stopped, and the condition that holds it.

The stages are an election, replication to each follower, the leader's commit, the followers' commit, and applying.
A log that is too large has stopped being trimmed.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from labrun.labs.lab2.apply_messages import puts_in
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.variables import Name
from labwatch import journal as j
from labwatch.findings.builders import message_built, request_built
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STALL, Finding, detects
from labwatch.findings.state_index import StateIndex, concerns, is_constant, quote_request
from labwatch.state.recording import Owner
from labwatch.state.values import Key, value_text

LAST_PHASE = 1.5  # s before the failure, in which the stages are examined
SETTLING_TIME = 0.3  # s that a stage may take
WITHOUT_STATE = ("too slow", "snapshot too large")  # kinds of failures that no change of a field explains


@detects("stalled stage", STALL)
def stalled_stage(trial: TrialIndex) -> Iterator[Finding]:
    """The test has failed in a way that says nothing more, or with a wrong result that no wrong step explains."""
    evidence = trial.evidence
    has_own_facts = evidence.failure == "no return" and trial.serves_the_test  # that message has threads and lines
    if trial.state and evidence.error and evidence.failure not in WITHOUT_STATE and not has_own_facts:
        yield Finding(facts=list(_LastPhase(trial, trial.state).facts()))


class _LastPhase:
    """The last phase of a trial."""

    def __init__(self, trial: TrialIndex, state: StateIndex[RaftCall]) -> None:
        self._state, self._trial, self._variables = state, trial, trial.variables
        servers = trial.servers
        faults = (time for known in servers.values() for time, _ in known.connected)
        self._since = max([0.0, state.end - LAST_PHASE, *(t for t in faults if t < state.end - SETTLING_TIME)])
        self._connected = {
            server: Owner("server", server, len(known.starts))
            for server, known in sorted(servers.items(), key=lambda pair: (trial.rank_of(pair[0]), pair[0]))
            if known.was_connected(self._since, state.end - SETTLING_TIME)
        }
        self._calls = [
            call
            for call in trial.calls.values()
            if self._since <= call.sent.time <= state.end and {call.sent.server, call.sent.to} <= self._connected.keys()
        ]

    def facts(self) -> Iterator[Fact]:
        if not self._connected:
            return
        calls, first = self._calls, next(iter(self._connected.values()))
        checks_a_duty = self._trial.evidence.failure == "duty"
        if checks_a_duty:  # of the first server. The check may have lost the requests of the others
            calls = [call for call in calls if call.began and first.server in (call.sent.server, call.sent.to)]
        votes = [call for call in calls if call.kind == "vote"]
        appends = [call for call in calls if call.kind in ("append", "install")]
        newest = max(appends, key=lambda call: (call.term, call.sent.time), default=None)
        if newest is None and checks_a_duty:
            yield from self._does_not_lead(first, votes)
        elif newest is None:
            yield from self._no_leader(votes)
        elif len({call.term for call in votes}) > 1 or any(call.term > newest.term for call in votes):
            yield from self._new_election(votes)
        else:
            yield from self._replication(self._connected[newest.sent.server], newest)

    # --- elections ---

    def _no_leader(self, votes: list[RaftCall]) -> Iterator[Fact]:
        trial, majority = self._trial, self._trial.n // 2
        claims: list[j.OfServer] = [s.states[-1] for s in trial.servers.values() if s.states and s.states[-1].leads]
        if trial.accepted:
            claims.append(trial.accepted[-1])
        claims.sort(key=lambda claim: (claim.time, claim.server))
        leaders = [claim.server for claim in claims if claim.server in self._connected and claim.time >= self._since]
        elections = (
            requests
            for key, requests in trial.elections.items()
            if requests[0] in votes or (key[0] in trial.named_servers and key not in trial.leaders)
        )
        settled = self._state.end - SETTLING_TIME
        if leaders and len(self._connected) <= majority:
            for change in self._state.last_changes(self._connected[leaders[-1]], [self._variables["role"]]):
                yield from self._state.with_reason(change)
        elif leaders:  # it sends nothing
            yield from self._sends_nothing(self._connected[leaders[-1]], "role")
        elif not votes:
            owner = max(self._connected.values(), key=self._last_activity)
            yield from islice(self._state.stalled(owner, trial.places.call_sites("vote"), self._since), 2)
            yield from self._stuck(owner, "term", "timer", "role")
        elif won := [r for r in elections if r[0].sent.time < settled and sum(bool(c.yes) for c in r) >= majority]:
            yield from self._winner_does_not_lead(min(reversed(won), key=lambda r: trial.rank_of(r[0].sent.server)))
        elif refused := [call for call in votes if call.yes is False]:
            best = max(refused, key=lambda c: (c.args.lastlogterm or 0, c.args.lastlogindex or 0, c.sent.time))
            yield from islice(self._refusal(best), 4)
            yield from self._last(self._state.owner_of(best.sent), "timer", "term", until=best.sent.time + 0.01)
        else:
            yield from self._new_election(votes)

    def _does_not_lead(self, owner: Owner, votes: list[RaftCall]) -> Iterator[Fact]:
        """The check of a duty has let one server lead: show where it has stopped."""
        trial, sites = self._trial, self._trial.places.call_sites("vote")
        own = (requests for key, requests in trial.elections.items() if key[0] == owner.server)
        if trial.servers[owner.server].states[-1].leads:
            yield from self._sends_nothing(owner, "role")
        elif not votes:
            yield from list(self._state.stalled(owner, sites, self._since)) or self._last_round(owner)
            yield from self._last(owner, "role", "timer")
        elif won := [requests for requests in own if sum(bool(call.yes) for call in requests) >= trial.n // 2]:
            yield from self._winner_does_not_lead(won[-1])
        elif refused := [call for call in votes if call.yes is False]:
            yield from islice(self._refusal(refused[-1]), 4)

    def _last_round(self, owner: Owner) -> Iterator[Fact]:
        """The last condition that was tested on the way to an election. A thread that has ended has left there."""
        functions = {line.function for line in self._trial.places.way_to_call("vote")[1:] if line}
        if decisions := [d for d in self._state.decisions[owner] if d.line.function in functions]:
            yield from self._state.with_inputs(decisions[-1], after=" when it was last tested")

    def _winner_does_not_lead(self, requests: list[RaftCall]) -> Iterator[Fact]:
        """Show how a candidate handled the votes of a majority."""
        state, role = self._state, self._variables["role"]
        winner, since = state.owner_of(requests[0].sent), min(c.delivered.time for c in requests if c.delivered)
        until = since + SETTLING_TIME
        yield from self._last(winner, "role", until=until)
        yield from islice(state.unchanged(winner, role, since, until), 3)
        steps = [step for step in state.steps if step.answered in requests]
        if steps:
            yield from state.facts(steps[-1].changes)

    def _last_activity(self, owner: Owner) -> float:
        decisions = self._state.decisions[owner]
        return decisions[-1].time if decisions else 0.0

    def _new_election(self, votes: list[RaftCall]) -> Iterator[Fact]:
        """How the last election began, and when the candidate had last changed its timer and role."""
        state = self._state
        named = [call for call in self._trial.calls_of("vote") if call.sent.server in self._trial.named_servers[:1]]
        request = (named or votes)[-1].sent
        candidate, time = state.owner_of(request), request.time
        began = next(iter(state.last_changes(candidate, [self._variables["term"]], time)), None)
        if began is None:
            return
        yield state.fact(began)
        yield from self._last(candidate, "timer", "role", until=began.time - 0.001)
        if heard := [
            (c, e) for c, e in self._trial.received("append") if e.server == candidate.server and e.time < time
        ]:
            call, arrival = heard[-1]
            text = f"received its last AppendEntries, of term {call.term} from server {call.sent.server}"
            yield Fact(arrival.time, candidate, text)
            timer, handled = self._variables["timer"], call.handled or arrival.time
            if not state.between(candidate, [timer], arrival.time, handled):
                yield from islice(state.unchanged(candidate, timer, arrival.time, handled), 1)
            leader = state.owner_of(call.sent)
            deposed = state.between(leader, [self._variables["role"]], arrival.time, time)
            until = deposed[0].time - 0.001 if deposed else time
            sending = self._trial.places.call_sites("append")
            yield from islice(state.stalled(leader, sending, arrival.time + 0.01, until), 1)
        if decision := state.decision_behind(began):
            yield state.decided(decision)

    # --- replication ---

    def _replication(self, leader: Owner, newest: RaftCall) -> Iterator[Fact]:
        trial, settled = self._trial, self._state.end - SETTLING_TIME
        taken = [took for took in trial.accepted if took.server == leader.server and took.time < settled]
        wanted = max((took.index or 0 for took in taken if took.term == newest.term), default=0)
        followers = [owner for owner in self._connected.values() if owner != leader]
        for follower in followers:
            calls = [c for c in self._calls if (c.sent.server, c.sent.to) == (leader.server, follower.server)]
            answered = [call for call in calls if call.delivered and call.kind != "vote"]
            if not calls:
                yield from self._sends_nothing(leader, "role")
                return
            if answered and not any(call.yes and call.last >= wanted for call in answered):
                link = (c for c in trial.calls_of("append") if (c.term, c.sent.to) == (newest.term, follower.server))
                last = next(reversed([call for call in link if call.delivered]), answered[-1])
                yield from self._follower_lags(leader, follower, last if last.yes is False else answered[-1])
                return
        if wanted and newest.commit < wanted:
            yield from self._not_committed(leader, wanted)
            return
        for owner in sorted((leader, *followers), key=lambda owner: trial.rank_of(owner.server)):
            known = trial.servers[owner.server]
            indices = [put.index for put in known.applied_in(owner.incarnation)] + [e.index for e in known.snapshots]
            if max(indices, default=0) < wanted:
                yield from self._not_applied(owner, wanted)
                return
        if not any(took.time >= self._since for took in trial.accepted):
            yield from self._refused_start(leader)
        else:  # no stage has stopped, so a result is wrong
            yield from trial.action(trial.accepted[-1])
            yield from self._last(leader, "log")
            yield from self._last_put(leader)

    def _follower_lags(self, leader: Owner, follower: Owner, call: RaftCall) -> Iterator[Fact]:
        """The follower's last answer, and how the leader came to send what it sends."""
        state, next_index, log = self._state, self._variables["next"], self._variables["log"]
        steps = [s for s in state.steps if s.owner == leader and s.changes[0].time <= state.end]
        peer = follower.server - self._trial.numbers.start
        moves = [c for step in steps for c in step.of(next_index) if _may_concern(c.path, peer)]
        move = moves.pop() if moves else None
        if move:
            yield state.fact(move)
        if call.yes is not True:
            yield from islice(self._refusal(call), 1)
        link = (c for c in reversed(self._trial.calls.values()) if (c.term, c.sent.to) == (call.term, call.sent.to))
        brought = next((c for c in link if c.delivered and (c.kind == "install" or (c.yes and c.entries))), None)
        if brought and not any(concerns(change, log) for change in state.changes_in_handler(brought)):
            yield from islice(self._refusal(brought), 1)  # the follower has answered, and stored nothing
        if move is None or move.time < self._since:
            yield from islice(state.unchanged(leader, next_index, self._since), 2)
            yield from request_built(state, call.sent, log)
        if call.yes is not True:
            yield from islice(self._refusal(call), 1, 3)
        if moves:
            yield state.fact(moves[-1])
        yield from self._last(leader, "log", "match", "base")

    def _not_committed(self, leader: Owner, wanted: int) -> Iterator[Fact]:
        """The followers have an entry. Either the leader has not noted that in matchIndex, or it does not commit."""
        state, match = self._state, self._variables["match"]
        yield from islice(self._stuck(leader, "commit"), 2)
        noted = [change.new for change in state.between(leader, [match], 0.0, state.end)]
        if not any(type(index) is int and index >= wanted for index in noted):
            yield from islice(state.unchanged(leader, match, self._since), 2)
        yield from self._stuck(leader, "commit", "match", "log")

    def _not_applied(self, owner: Owner, wanted: int) -> Iterator[Fact]:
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

    def _refused_start(self, leader: Owner) -> Iterator[Fact]:
        decisions = [d for d in self._state.decisions[leader] if d.line.function == "Start" and d.time >= self._since]
        if decisions and decisions[-1].outcome and self._state.code.leaves(decisions[-1].line):
            yield from self._state.with_inputs(decisions[-1])

    # --- parts ---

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

    def _stuck(self, owner: Owner, name: Name, *others: Name) -> Iterator[Fact]:
        """A variable's last change, the condition that keeps it from changing, and the last changes of others."""
        yield from self._last(owner, name)
        yield from islice(self._state.unchanged(owner, self._variables[name], self._since), 3)
        yield from self._last(owner, *others)

    def _sends_nothing(self, owner: Owner, *others: Name) -> Iterator[Fact]:
        """The condition that keeps a server from sending AppendEntries."""
        yield from islice(self._state.stalled(owner, self._trial.places.call_sites("append"), self._since), 4)
        yield from self._last(owner, *others)


def _may_concern(path: tuple[object, ...], peer: int) -> bool:
    return Key(peer) in path or not any(isinstance(step, Key) for step in path)


@detects("untrimmed log", STALL)
def untrimmed_log(trial: TrialIndex) -> Iterator[Finding]:
    """The test has failed because a log is too large."""
    if trial.state and trial.evidence.failure == "log too large":
        yield Finding(facts=list(_last_snapshot(trial, trial.state)))


def _last_snapshot(trial: TrialIndex, state: StateIndex[RaftCall]) -> Iterator[Fact]:
    """For the server with the largest saved state: what its last call of Snapshot did, or what keeps it from one."""
    saved = max((known.saves[-1] for known in trial.servers.values() if known.saves), key=lambda saved: saved.state)
    owner, log = state.owner_of(saved), trial.field("log")
    made = next((e for e in reversed(trial.servers[saved.server].made_snapshots) if e.time <= state.end), None)
    since = max(made.time if made else 0.0, state.end - LAST_PHASE)
    yield from state.stalled(owner._replace(part="service"), state.source.uses("Snapshot"), since)
    if decisions := [d for d in state.decisions[owner] if d.line.function == "Snapshot" and d.time <= state.end]:
        yield state.decided(decisions[-1], f"was given a snapshot up to index {made.index}; " if made else "")
    trims = [c for c in state.changes[owner] if concerns(c, log) and c.start is not None and c.old]
    yield from state.facts(trims[-1:] or state.last_changes(owner, [log]))
    yield from state.facts(state.last_changes(owner, [trial.field("base")]))
    yield from state.save(saved, f"saved {saved.state} bytes")
