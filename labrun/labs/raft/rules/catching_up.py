"""A warning about a follower that stays behind, although it answers the heartbeats of its leader.

Figure 2, Leaders, rule 3: a leader sends the entries that a follower lacks, and after a refusal it must "decrement
nextIndex and retry". If it does so only in Start, the follower stays behind for as long as no command comes.
"""

import math
from collections import defaultdict
from dataclasses import dataclass

from labrun.labs.raft.model.cluster import ClusterModel, Leader, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.applying import Applying
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import Logs
from labrun.labs.raft.rules.newer_terms import MAX_REPLY_TIME, MAX_ROUND
from labwatch import journal as j
from labwatch.wording import time_of

MAX_HEARTBEATS = 5  # in a row, which a follower answers while it is behind
MAX_IDLE_TIME = 1.0  # s from the first of them to the last; twice as much on real threads


@dataclass(slots=True)
class _Series:
    """Heartbeats with the same PrevLogIndex, which a follower has answered while it was behind."""

    previous: int
    first: j.Sent
    count: int = 0


class CatchingUp:
    def __init__(self, cluster: ClusterModel, logs: Logs, applying: Applying, findings: Findings) -> None:
        self._cluster = cluster
        self._logs = logs
        self._applying = applying
        self._findings = findings
        self._may_have: dict[int, float] = defaultdict(int)  # by server: the highest entry that it has sent or received
        self._series: dict[tuple[Leader, int], _Series] = {}  # by leader and follower

    def see_began(self, call: RaftCall, e: j.Began) -> None:
        """Note a request of a leader that may have entries or a snapshot."""
        last = math.inf if call.is_unreadable else call.args.last or call.args.lastincludedindex or 0
        for server in (e.server, call.sent.server):
            if last > self._may_have[server]:
                self._may_have[server] = last

    def see_end_of_call(self, call: RaftCall, leader: Leader, reply: RaftMessage | None, e: j.OfCall) -> None:
        if not self._logs.starts:
            return  # there is no entry yet
        key, previous = (leader, call.sent.to), call.args.prevlogindex
        missing = 0
        if reply is not None and call.args.entries == [] and e.time <= call.sent.time + MAX_REPLY_TIME:
            missing = self._missing_entry(call, leader, reply)
        if not missing or previous is None:
            self._series.pop(key, None)
            return
        series = self._series.get(key)
        if series is None or series.previous != previous or self._may_wait_for_calls(series, call):
            series = self._series[key] = _Series(previous, call.sent)
        series.count += 1
        idle_time = MAX_IDLE_TIME if self._cluster.virtual else 2 * MAX_IDLE_TIME
        if series.count >= MAX_HEARTBEATS and e.time >= series.first.time + idle_time:
            answered = "answered" if reply and reply.success else "refused"
            sent = self._cluster.conventions.quote("prevlogindex", previous)
            remedy = "send the entries from nextIndex on with each heartbeat (Figure 2, Leaders, rule 3)"
            if reply and reply.success is False:
                remedy = f"lower nextIndex after each refusal, and {remedy}"
            if missing <= self._cluster.snapshot_of[leader.server]:
                remedy = "that entry is in the leader's snapshot, and it sent no InstallSnapshot either (section 7)"
            text = (
                f"server {call.sent.to} lacked entry {missing} and {answered} {series.count} heartbeats of server "
                f"{leader.server} with {sent} from {time_of(series.first)} to {time_of(e)}, but got no entries; "
                f"{remedy}"
            )
            self._findings.warn("follower stays behind", text)

    def _missing_entry(self, call: RaftCall, leader: Leader, reply: RaftMessage) -> int:
        """Return the index of an entry that the receiver of a heartbeat lacks and its leader has, or 0.

        A refusal alone does not tell: some handlers refuse all heartbeats, or an index inside their snapshot.
        """
        server, previous = call.sent.to, call.args.prevlogindex or 0
        if not self._logs.trusts_indices:
            return 0
        if self._cluster.calls_other_methods or call.args.says_more:
            return 0  # entries may travel unseen, in an RPC or a field of their own
        is_in_other_term = (reply.term or call.term) != call.term
        if is_in_other_term or server == leader.server:
            return 0  # the receiver is not this leader's follower
        if self._may_have[server] == math.inf:
            return 0  # it may have any entry
        if reply.success is False and previous > self._cluster.snapshot_of[server]:
            is_unapplied = self._applying.covered(server) < min(previous, call.args.leadercommit or 0)
            if is_unapplied or self._may_have[server] < previous:
                return previous
        started = next(reversed(self._logs.starts.get((leader.term, leader.server), {})), 0)
        return started if self._may_have[server] < started else 0

    def _may_wait_for_calls(self, series: _Series, heartbeat: RaftCall) -> bool:
        """Whether the leader is sending entries to this follower, or has not ended the round of the first heartbeat."""
        for call in self._cluster.open_calls.values():
            if call.leader is not heartbeat.leader:
                continue
            if call.sent.to == heartbeat.sent.to:
                may_bring_entries = call.args.entries != [] or call.is_unreadable
                if may_bring_entries:
                    return True
            is_of_first_round = abs(call.sent.time - series.first.time) <= MAX_ROUND
            is_overdue = heartbeat.sent.time > call.sent.time + MAX_REPLY_TIME
            if is_of_first_round and is_overdue:
                return True
        return False
