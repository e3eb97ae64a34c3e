"""The whole history of one group of Rafts in a finished trial, for invariants, diagnoses and views.

    history = History(journal.events)

The values in its messages show the meaning of unknown names, and the solution's conventions (`learning`). Unlike the
facts of a ClusterModel, the answers here include crashed instances, and some are only likely.
"""

import functools
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from labrun.labs.raft.model.cluster import ClusterModel, RaftCall
from labrun.labs.raft.model.learning import vocabulary_of
from labrun.labs.raft.model.message_fields import Fields
from labwatch import journal as j

HANDLERS = {"vote": "RequestVote", "append": "AppendEntries", "install": "InstallSnapshot"}


@dataclass
class Leadership:
    """The AppendEntries of a leader in one term."""

    server: int
    term: int
    first: float  # s, when the first one was sent
    last: float = 0.0  # s, when the last one was sent
    successes: list[tuple[float, int, int]] = field(default_factory=list)  # s, follower, and the acknowledged index


class History(ClusterModel):
    """The events of a trial, by server and by RPC."""

    def __init__(self, events: Sequence[j.Event]) -> None:
        super().__init__(vocabulary_of(events), keeps_calls=True)
        self.elections: dict[tuple[int, int, int], list[RaftCall]] = defaultdict(list)  # by instance and term
        self.put: dict[int, dict[int, j.Applied]] = defaultdict(dict)  # by index and server: first command on applyCh
        self.started: dict[tuple[int, int | None], j.Took] = {}  # by server and index: commands that Start accepted
        self.accepted: list[j.Took] = []  # all commands that Start accepted, in order
        self.wrong_start: j.Took | None = None
        self.wrong_state: j.Said | None = None
        self.classes: dict[tuple[type, str], Fields] = {}  # of the messages that were sent, by class and kind
        self.counts_from_snapshots = False  # whether indices in AppendEntries may count from the leader's snapshot
        self.read(events)

    # --- reading the events ---

    def see_sent(self, e: j.Sent) -> RaftCall | None:
        if call := super().see_sent(e):
            self.classes[e.request.args_type, call.method.kind] = call.method.args
            if call.kind == "vote" and call.args.term is not None:
                self.elections[e.server, e.incarnation, call.term].append(call)
            elif call.kind == "append" and call.method.args.own:
                has_snapshots = any(s.snapshots or (s.saves and s.saves[-1].snapshot) for s in self.servers.values())
                self.counts_from_snapshots |= bool(call.method.args.offset(call.args, has_snapshots))
        return call

    def see_ended(self, e: j.Ended) -> RaftCall | None:
        call = super().see_ended(e)
        if call and e.reply is not None:
            self.classes[call.sent.request.reply_type, call.method.reply.kind] = call.method.reply
        return call

    def see_said(self, e: j.Said) -> None:
        super().see_said(e)
        if e.term is None or e.leads is None:
            self.wrong_state = self.wrong_state or e
        else:
            self.servers[e.server].states.append(e)

    def see_took(self, e: j.Took) -> None:
        super().see_took(e)
        if None in (e.index, e.term, e.leads):
            self.wrong_start = self.wrong_start or e
        if e.leads is not False:
            self.started.setdefault((e.server, e.index), e)
            self.accepted.append(e)

    def see_applied(self, e: j.Applied) -> None:
        self.servers[e.server].messages.append(e)
        if type(e.index) is int:
            self.servers[e.server].applied.append(e)
            self.put[e.index].setdefault(e.server, e)

    def see_ignored(self, e: j.Ignored) -> None:
        self.servers[e.server].ignored.append(e)

    def see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        super().see_applied_snapshot(e)
        self.servers[e.server].messages.append(e)
        self.servers[e.server].applied_snapshots.append(e)

    def see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        super().see_made_snapshot(e)
        self.servers[e.server].made_snapshots.append(e)

    # --- queries ---

    @functools.cached_property
    def has_other_methods(self) -> bool:
        """Whether servers have sent RPCs that the paper does not have, such as PreVotes."""
        return any(self.calls_of("other"))

    @functools.cached_property
    def has_sent_a_commit(self) -> bool:
        """Whether any request has a LeaderCommit above 0, or may have one in a field that the lab cannot read."""
        return any(call.commit > 0 or call.args.leadercommit is None for call in self.calls_of("append"))

    @functools.cached_property
    def has_unexplained_successes(self) -> bool:
        """Whether a field with an unknown meaning may limit what a success acknowledges."""
        return any(call.reply.unexplained for call in self.calls.values())

    @functools.cached_property
    def started_entries(self) -> set[tuple[int | None, int | None]]:
        """The index and the term of each command that Start has accepted."""
        return {(took.index, took.term) for took in self.accepted}

    @functools.cached_property
    def applied_starts(self) -> dict[int, j.Took]:
        """By index, in order: the call of Start whose entry the servers have applied.

        Several leaders may have accepted a command for one index, even the same command. Then the newest term counts.
        """
        rivals: dict[int, list[j.Took]] = defaultdict(list)
        for took in self.accepted:
            rivals[took.index or 0].append(took)
        starts = {}
        for index in sorted(self.put.keys() & rivals.keys()):
            command = str(next(iter(self.put[index].values())).command)
            starts[index] = max(rivals[index], key=lambda took: (str(took.command) == command, took.term or 0))
        return starts

    def as_sent(self, name: str, index: int | None) -> int:
        """Return the value that the solution sends for an index in one of the paper's fields."""
        return self.conventions.numbering(name).to_value(index or 0)

    def calls_of(self, kind: str) -> Iterator[RaftCall]:
        return (call for call in self.calls.values() if call.kind == kind)

    def heartbeats(self) -> Iterator[RaftCall]:
        """The AppendEntries without entries."""
        return (call for call in self.calls_of("append") if not call.entries)

    def received(self, *kinds: str) -> list[tuple[RaftCall, j.Began]]:
        """The requests that reached a handler, in the order of their arrival."""
        found = [(call, call.began) for call in self.calls.values() if call.began and call.kind in kinds]
        return sorted(found, key=lambda pair: pair[1].number)

    def has_field(self, kind: str, name: str) -> bool:
        """Whether every class for this kind of message has the paper's field `name`."""
        return all(fields.has(name) for (_, of), fields in self.classes.items() if of == kind)

    def leaderships(self) -> list[Leadership]:
        """The AppendEntries of each leader, by term."""
        found: dict[tuple[int, int], Leadership] = {}
        for call in self.calls_of("append"):
            server, term = call.sent.server, call.term
            if call.args.term is None or call.sent.to == server:
                continue
            leader = found.setdefault((server, term), Leadership(server, term, call.sent.time))
            leader.last = call.sent.time
            if call.yes and call.delivered:
                leader.successes.append((call.delivered.time, call.sent.to, call.acknowledged))
        return list(found.values())

    def counts_from_one(self) -> bool:
        """Whether PrevLogIndex is known, and the indices of messages can be compared with those of Start."""
        first = min((c.previous for c in self.calls_of("append") if c.previous is not None), default=-1)
        return first == 0 and not self.counts_from_snapshots

    @functools.cached_property
    def leaders(self) -> dict[tuple[int, int, int], j.OfServer]:
        """By server, incarnation and term: its first act as leader, which is an answer of GetState or AppendEntries."""
        acts: list[tuple[j.OfServer, int]] = []
        for server in self.servers.values():
            for answer in server.states:
                if answer.leads:
                    acts.append((answer, answer.term or 0))
        for call in self.calls_of("append"):
            if call.args.term is not None:
                acts.append((call.sent, call.term))

        first_acts: dict[tuple[int, int, int], j.OfServer] = {}
        for act, term in acts:
            leader = act.server, act.incarnation, term
            if leader not in first_acts or act.number < first_acts[leader].number:
                first_acts[leader] = act
        return first_acts

    @functools.cached_property
    def terms(self) -> dict[int, list[tuple[float, int, int]]]:
        """By server: the terms that it has sent or returned from GetState, as (s, term, incarnation), in order."""
        found = defaultdict(list)
        for server, known in self.servers.items():
            found[server] = [(said.time, said.term or 0, said.incarnation) for said in known.states]
        for c in self.calls.values():
            if c.kind in ("vote", "append") and c.term:
                found[c.sent.server].append((c.sent.time, c.term, c.sent.incarnation))
        for terms in found.values():
            terms.sort()
        return found
