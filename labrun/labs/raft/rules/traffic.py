"""Hints about messages that a Raft need not send."""

from collections import defaultdict, deque
from typing import Any

from labrun.labs.raft.model.cluster import REACTION_TIME, Leader
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labwatch import journal as j
from labwatch.wording import time_of

MAX_HEARTBEATS = 14  # to one peer in a second. The lab allows about ten.


class Traffic:
    def __init__(self, findings: Findings) -> None:
        self._findings = findings
        # The times of heartbeats, by sender, receiver and LeaderCommit: a leader may report each commit at once.
        self._heartbeats: dict[tuple[Any, ...], deque[float]] = defaultdict(lambda: deque(maxlen=MAX_HEARTBEATS))

    def see_heartbeat(self, args: RaftMessage, e: j.Sent) -> None:
        """Count a request without entries. If its log fields are unknown, as in part 2A, only equal requests count."""
        times = self._heartbeats[e.server, e.to, e.request.args if args.last is None else args.leadercommit]
        if len(times) == MAX_HEARTBEATS and times[0] >= e.time - 1.0:
            message = (
                f"server {e.server} sent {len(times) + 1} heartbeats to server {e.to} in the second before "
                f"{time_of(e)}; the lab allows about ten"
            )
            self._findings.hint("many heartbeats", message)
        times.append(e.time)

    def see_snapshot(self, args: RaftMessage, leader: Leader, e: j.Sent) -> None:
        index = args.lastincludedindex or 0
        known = (  # earlier: the leader may have chosen the snapshot before it saw the acknowledgement
            last for (peer, last), at in leader.stored_at.items() if peer == e.to and at <= e.time - REACTION_TIME
        )
        if (acknowledged := max(known, default=0)) >= index > 0:
            message = (
                f"server {e.server} sent server {e.to} a snapshot up to index {index} at {time_of(e)}, though "
                f"server {e.to} had acknowledged index {acknowledged}"
            )
            self._findings.hint("needless snapshot", message)
