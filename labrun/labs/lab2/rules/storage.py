"""The rules of stable storage (Figure 2, State): votes and entries are saved "before responding to RPCs"."""

from __future__ import annotations

from labrpc.harness.wording import time_of
from labrun.labs.lab2.model.cluster import Cluster, Leader
from labrun.labs.lab2.rules.findings import Findings
from labrun.labs.lab2.rules.logs import Logs
from labwatch import journal as j


class Storage:
    def __init__(self, cluster: Cluster, logs: Logs, findings: Findings) -> None:
        self._cluster = cluster
        self._logs = logs
        self._findings = findings
        self._last_save: dict[int, int] = {}  # by server: the number of the last event that saved something new
        self._saved: dict[int, int] = {}  # by server: the digest of what it saved last
        self._first_prevote: dict[int, int] = {}  # by term: the number of the first PreVote with it

    def see_prevote(self, term: int, e: j.Sent) -> None:
        self._first_prevote.setdefault(term, e.number)

    def see_saved(self, e: j.Saved) -> None:
        # Dead instances count, too: the state for the next instance may be copied a moment after the crash.
        if e.digest != self._saved.get(e.server):
            self._last_save[e.server], self._saved[e.server] = e.number, e.digest

    def check_vote(self, voter: int, candidate: int, term: int, began: j.Began, e: j.Delivered) -> None:
        """Figure 2, State: votedFor is "updated on stable storage before responding to RPCs".

        It is also safe to save only the term, and not to vote in a saved term after a restart. So it is enough if the
        voter has saved anything since it may know the term, perhaps from a PreVote with the term before the election's.
        """
        if self._last_save.get(voter, 0) < min(
            self._cluster.first_seen[term], self._first_prevote.get(term - 1, e.number)
        ):
            message = (
                f"server {voter} voted for {candidate} in term {term} at {time_of(e)} without saving its vote first; "
                f"the request came at {time_of(began)} (Figure 2, State: updated before responding to RPCs)"
            )
            self._findings.report("vote not saved", message, began, e)

    def check_entry(self, server: int, index: int, leader: Leader, began: j.Began, e: j.Delivered) -> None:
        """Figure 2, State: log[] is "updated on stable storage before responding to RPCs".

        The server may have saved the entry when another message brought it, as the leader that made it, or in a
        snapshot.
        """
        entry = leader.log.get(index)
        if (
            entry is None
            or (entry.term, server) in self._cluster.leader_of
            or self._cluster.snapshot_of[server] >= index
        ):
            return
        if self._last_save.get(server, 0) < self._logs.entries[index][entry.term].sent.number:
            other = ", or it has another entry at this index" if self._cluster.snapshot_of[server] else ""
            message = (
                f"server {server} acknowledged entry {index} of term {entry.term} at {time_of(e)} without saving it "
                f"first{other}; the request came at {time_of(began)} (Figure 2, State: updated before responding to "
                "RPCs)"
            )
            self._logs.report("entry not saved", message, began, e)
