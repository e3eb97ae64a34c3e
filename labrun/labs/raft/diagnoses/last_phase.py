"""The last phase of a trial, in which the stages look for the first thing that has not happened."""

import functools

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall
from labrun.labs.raft.variables import Name
from labwatch.findings.track import by_key
from labwatch.state.recording import Owner
from labwatch.state.values import ABSENT, Value

LAST_PHASE = 1.5  # s before the failure, unless the test has changed the network later


class LastPhase:
    """The servers that were connected in the last phase, and their Calls to each other. It needs only the journal."""

    def __init__(self, trial: RaftModel) -> None:
        self.trial = trial
        self.end = trial.failed_at
        self.settled = self.end - REACTION_TIME  # a server may not have reacted to later events yet
        faults = (time for known in trial.servers.values() for time, _ in known.connected)
        self.calm = max([0.0, *(time for time in faults if time < self.settled)])  # the last change of the network
        self.since = max(self.calm, self.end - LAST_PHASE)
        self.servers = {  # those that the failure names come first
            server: Owner("server", server, len(known.starts))
            for server, known in sorted(trial.servers.items(), key=lambda pair: (trial.rank_of(pair[0]), pair[0]))
            if known.was_connected(self.since, self.settled)
        }
        self.calls = [
            call
            for call in trial.calls.values()
            if self.since <= call.sent.time <= self.end and {call.sent.server, call.sent.to} <= self.servers.keys()
        ]
        self.actors, calls = list(self.servers), self.calls  # the servers that may lead, and their Calls
        if trial.evidence.failure == "duty" and trial.serves_the_test:  # that check lets only one server lead
            del self.actors[1:]
            calls = [call for call in calls if call.began and self.actors[0] in (call.sent.server, call.sent.to)]
        self.votes = [call for call in calls if call.kind == "vote"]
        of_leaders = (call for call in calls if call.kind in ("append", "install"))
        self.newest = max(of_leaders, key=lambda call: (call.term, call.sent.time), default=None)

    @property
    def has_majority(self) -> bool:
        return len(self.servers) > self.trial.n // 2

    @functools.cached_property
    def leader(self) -> Owner | None:
        """The sender of the newest term's requests, or else the last server that has said that it leads."""
        if self.newest:
            return self.servers[self.newest.sent.server]
        said = (state for server in self.actors for state in self.trial.servers[server].states[-1:] if state.leads)
        claims = [e for e in (*said, *self.trial.accepted[-1:]) if e.server in self.actors and e.time >= self.since]
        return self.servers[max(claims, key=lambda claim: claim.number).server] if claims else None

    @property
    def term(self) -> int:
        return self.newest.term if self.newest else 0

    @functools.cached_property
    def wanted(self) -> int:
        """The last index that the leader's Start has returned in this term, or 0."""
        if self.leader is None:
            return 0
        indices = []
        for took in self.trial.accepted:
            is_of_leader = took.server == self.leader.server and took.term == self.term
            if is_of_leader and took.time < self.settled:
                indices.append(took.index or 0)
        return max(indices, default=0)

    @functools.cached_property
    def links(self) -> dict[int, list[RaftCall]]:
        """The leader's requests to each follower."""
        leader = self.leader.server if self.leader else None
        links: dict[int, list[RaftCall]] = {peer: [] for peer in self.servers if peer != leader}
        for call in self.calls:
            if call.sent.server == leader and call.kind != "vote" and call.sent.to in links:
                links[call.sent.to].append(call)
        return links

    def answered_by(self, peer: int) -> list[RaftCall]:
        """All requests of the leader's term to which a follower's reply has arrived."""
        calls = (call for call in self.trial.calls.values() if call.delivered and call.kind in ("append", "install"))
        return [call for call in calls if (call.term, call.sent.to) == (self.term, peer)]

    def last_received(self, server: int) -> int:
        """Return the highest index that a server may have: from a leader's request, or from its own Start."""
        indices = [took.index or 0 for took in self.trial.accepted if took.server == server]
        for call, began in self.trial.received("append", "install"):
            if began.server == server and call.reply.success is not False:
                indices.append(call.args.lastincludedindex or call.last)
        return max(indices, default=0)

    def has_changed(self, owner: Owner, name: Name, since: float) -> bool:
        """Whether the recording shows that a server has changed a variable since a time (s)."""
        state = self.trial.state
        changes = state.between(owner, [self.trial.variables[name]], since, self.end) if state else []
        return any(not change.is_initial for change in changes)

    def value_of(self, owner: Owner, name: Name) -> Value:
        """Return a server's variable at the end, or ABSENT if no recording shows it."""
        state = self.trial.state
        return state.value(owner, self.trial.variables[name], state.position_at(self.end)) if state else ABSENT

    def has_reached(self, owner: Owner, name: Name, index: int, peer: int | None = None) -> bool:
        """Whether the recording shows at least an index in a variable, or in its item for a peer."""
        value = self.value_of(owner, name)
        if peer is not None:
            value = by_key(value).get(peer - self.trial.numbers.start)
        return type(value) is int and value >= index

    def applied(self, server: int) -> int:
        known = self.trial.servers[server]
        return max((e.index for e in (*known.applied_in(len(known.starts)), *known.snapshots)), default=0)
