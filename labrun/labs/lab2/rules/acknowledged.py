"""The rule that a follower keeps the entries that it has acknowledged (section 5.3), because its leader counts them.

Only a leader of a later term may remove them. A log shows its end in two ways: in RequestVote, and by refusing a
PrevLogIndex. A single refusal proves nothing, because a handler may refuse any request, for example while it installs a
snapshot.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field

from labrpc.harness.wording import time_of
from labrun.labs.lab2.model.cluster import Cluster, RaftCall
from labrun.labs.lab2.model.message_fields import Message
from labrun.labs.lab2.rules.logs import Logs
from labrun.labs.lab2.rules.newer_terms import REACTION_TIME
from labwatch import journal as j

MAX_REFUSALS = 3  # of acknowledged entries, within more than REACTION_TIME


@dataclass(slots=True)
class _Acknowledgement:
    """The highest index that a follower has acknowledged to its newest leader."""

    term: int
    index: int
    handled: j.OfCall  # the end of its handler
    event: j.Delivered
    refusals: list[j.Delivered] = field(default_factory=list)  # since the follower has last shown that it has the entry


class Acknowledged:
    def __init__(self, cluster: Cluster, logs: Logs) -> None:
        self._cluster = cluster
        self._logs = logs
        # By server:
        self._acknowledged: dict[int, _Acknowledgement] = {}
        self._leader_term: dict[int, int] = defaultdict(int)  # the highest term of a leader that has reached it
        self._newest_call: dict[int, int] = defaultdict(int)  # the number of the newest request of a leader
        self._may_have_snapshot: set[int] = set()  # of which the rules do not know the index
        self._sizes: dict[int, int] = defaultdict(int)  # of its saved state, in bytes
        self._losses: dict[int, j.Start | j.Saved] = {}  # its last restart, or the last time that its state shrank

    def see_start(self, e: j.Start) -> None:
        self._losses[e.server] = e

    def see_saved(self, e: j.Saved) -> None:
        known, loss = self._acknowledged.get(e.server), self._losses[e.server]
        is_first = known is None or loss.number < known.handled.number or type(loss) is j.Saved
        if e.state < self._sizes[e.server] and is_first:  # after a restart, the state shrinks as a consequence
            self._losses[e.server] = e
        self._sizes[e.server] = e.state

    def see_began(self, call: RaftCall, e: j.Began) -> None:
        """Note a request of a leader."""
        if call.term > self._leader_term[e.server]:
            self._leader_term[e.server] = call.term
        if e.call > self._newest_call[e.server]:
            self._newest_call[e.server] = e.call
        if call.is_unreadable:
            self._may_have_snapshot.add(e.server)

    def see_acknowledgement(self, call: RaftCall, index: int, e: j.Delivered) -> None:
        known = self._acknowledged.get(call.sent.to)
        if known is None or (call.term, index) > (known.term, known.index):
            self._acknowledged[call.sent.to] = _Acknowledgement(call.term, index, call.ended or e, e)

    def see_reply(self, call: RaftCall, began: j.Began, reply: Message, e: j.Delivered) -> None:
        """Figure 2, AppendEntries, rule 2: a follower refuses only if its log lacks the entry at PrevLogIndex.

        A follower may also refuse an overtaken request, or a PrevLogIndex that it has committed.
        """
        server, previous = began.server, call.args.prevlogindex
        known = self._acknowledged.get(server)
        if known is None or previous is None or not known.term == call.term == self._leader_term[server]:
            return
        if reply.success:
            if previous >= known.index:
                known.refusals.clear()
            return
        is_fresh = known.event.number < call.sent.number and e.call == self._newest_call[server]
        if reply.success is None or reply.term != call.term or not is_fresh:
            return
        if server in self._may_have_snapshot or self._cluster.calls_other_methods:
            return
        if self._cluster.snapshot_of[server] < previous == known.index and self._cluster.term_sent[server] <= call.term:
            known.refusals.append(e)
            is_lasting = len(known.refusals) >= MAX_REFUSALS and e.time > known.refusals[0].time + REACTION_TIME
            if is_lasting or known.handled.number < self._losses[server].number < began.number:
                self._report(server, known, f"refused PrevLogIndex {previous} from the same leader", e)

    def see_election(self, term: int, args: Message, e: j.Sent) -> None:
        known, last = self._acknowledged.get(e.server), args.lastlogindex
        if known is None or last is None or not self._logs.trusts_last_log_index:
            return
        if (
            last < known.index
            and not self._cluster.calls_other_methods
            and self._leader_term[e.server] == known.term < term
        ):
            self._report(e.server, known, f"asked for votes with LastLogIndex {last}", e)

    def _report(self, server: int, known: _Acknowledgement, action: str, e: j.OfCall) -> None:
        loss = self._losses[server]
        if loss.number < known.handled.number:
            why = "store the entries before the reply (Figure 2, AppendEntries, rule 4)"
        elif type(loss) is j.Start:
            why = f"it was restarted at {time_of(loss)} (Figure 2, State: the log is persistent)"
        elif self._cluster.snapshot_of[server]:
            why = (
                f"its saved state shrank at {time_of(loss)}: keep the entries after a snapshot, and remove only "
                "entries that conflict (Figure 13, rule 6; Figure 2, AppendEntries, rule 3)"
            )
        else:
            why = (
                f"its saved state shrank at {time_of(loss)}: remove only entries that conflict (Figure 2, "
                "AppendEntries, rule 3)"
            )
        message = (
            f"server {server} acknowledged entry {known.index} in term {known.term} at {time_of(known.handled)}, and "
            f"{action} at {time_of(e)}; {why}"
        )
        self._logs.report("loses acknowledged entries", message, known.handled, e)
