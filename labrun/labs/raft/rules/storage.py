"""The rules of stable storage: votes and entries are saved "before responding to RPCs", and snapshots only advance."""

import math
from collections import defaultdict

from labrun.labs.raft.model.cluster import ClusterModel, Leader
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import Logs
from labwatch import journal as j
from labwatch.wording import time_of


class Storage:
    def __init__(self, cluster: ClusterModel, logs: Logs, findings: Findings) -> None:
        self._cluster = cluster
        self._logs = logs
        self._findings = findings
        self._last_save: dict[int, j.Saved] = {}  # by server: the last event that saved something new
        self._last_success: dict[int, tuple[int, j.Began]] = {}  # by server: of its last request with entries
        self._first_prevote: dict[int, int] = {}  # by term: the number of the first PreVote with it

    def see_prevote(self, term: int, e: j.Sent) -> None:
        self._first_prevote.setdefault(term, e.number)

    def see_saved(self, e: j.Saved) -> None:
        # Dead instances count, too: the state for the next instance may be copied a moment after the crash.
        last = self._last_save.get(e.server)
        if last is None or e.digest != last.digest:
            self._last_save[e.server] = e

    def see_success(self, last: int, began: j.Began) -> None:
        """Note that a server has accepted a request whose entries end at the index `last`."""
        self._last_success[began.server] = last, began

    def _has_saved_since(self, server: int, number: int) -> bool:
        return server in self._last_save and self._last_save[server].number >= number

    def _context(self, server: int) -> list[j.Saved]:
        return [self._last_save[server]] if server in self._last_save else []

    def check_vote(self, voter: int, candidate: int, term: int, began: j.Began, e: j.Delivered) -> None:
        """Figure 2, State: votedFor is "updated on stable storage before responding to RPCs".

        It is also safe to save only the term, and not to vote in a saved term after a restart. So it is enough if the
        voter has saved anything since it may know the term, perhaps from a PreVote with the term before the election's.
        """
        known = min(self._cluster.first_seen[term], self._first_prevote.get(term - 1, e.number))
        if not self._has_saved_since(voter, known):
            message = (
                f"server {voter} voted for {candidate} in term {term} at {time_of(e)} without saving its vote first; "
                f"the request came at {time_of(began)} (Figure 2, State: updated before responding to RPCs)"
            )
            self._findings.report("vote not saved", message, began, *self._context(voter), e)

    def check_entry(self, server: int, index: int, leader: Leader, began: j.Began, e: j.Delivered) -> None:
        """Figure 2, State: log[] is "updated on stable storage before responding to RPCs".

        The server may have saved the entry when another message brought it, as the leader that made it, or in a
        snapshot.
        """
        entry = leader.log.get(index)
        if (
            entry is None
            or self._cluster.may_have_led(server, entry.term)
            or self._cluster.snapshot_of[server] >= index
        ):
            return
        if not self._has_saved_since(server, self._logs.entries[index][entry.term].sent.number):
            other = ", or it has another entry at this index" if self._cluster.snapshot_of[server] else ""
            message = (
                f"server {server} acknowledged entry {index} of term {entry.term} at {time_of(e)} without saving it "
                f"first{other}; the request came at {time_of(began)} (Figure 2, State: updated before responding to "
                "RPCs)"
            )
            self._logs.report("entry not saved", message, began, *self._context(server), e)

    def check_applied(self, e: j.Applied) -> None:
        """5.3: "Raft guarantees that committed entries are durable".

        If successes say more than the paper's, a follower may save after its reply. However the replies tell that, a
        majority must have saved an entry before it is committed. A leader counts as having saved its own entries.
        """
        entries, cluster = self._logs.entries[e.index].values(), self._cluster
        if not entries or cluster.calls_other_methods:
            return
        first = next(iter(entries)).sent
        savers = [
            server
            for server in cluster.numbers
            if self._has_saved_since(server, first.number)
            or cluster.snapshot_of[server] >= e.index
            or any(cluster.may_have_led(server, entry.term) for entry in entries)
        ]
        if len(savers) <= cluster.n // 2:
            message = (
                f"server {e.server} applied entry {e.index} at {time_of(e)}, when at most {len(savers)} of {cluster.n} "
                f"servers, {savers}, had saved it (section 5.3; Figure 2, State: the log is persistent)"
            )
            question = "does the leader count only the entries that a follower has saved?"
            successes = [(last, began) for last, began in self._last_success.values() if began.number > first.number]
            unsaved = [began for last, began in successes if last >= e.index and began.server not in savers][:1]
            if unsaved:
                question = f"why did server {unsaved[0].server} answer Success without saving it, and does that count?"
            self._logs.report("commits an unsaved entry", message, first, *unsaved, e, question=question)


class SavedSnapshots:
    """Warnings about a server that replaces its saved snapshot by an older one, or saves a new one without its state.

    Figure 13, rule 5: a server discards only a snapshot "with a smaller index". Otherwise the entries between the two
    are in neither its snapshot nor its log, which shows only after a restart. The journal knows a snapshot by its size.
    """

    def __init__(self, findings: Findings) -> None:
        self._findings = findings
        self._indices: dict[int, list[int]] = defaultdict(list)  # of the snapshots that services have made, by size
        self._saved: dict[int, tuple[int, int]] = {}  # by server: the size, and the lowest index that it may have
        self._last_saves: dict[tuple[int, int], j.Saved] = {}  # by server and incarnation
        self._trusts_sizes = True  # until a server saves other bytes than a service has made

    def see_made(self, e: j.MadeSnapshot) -> None:
        self._indices[e.size].append(e.index)

    def highest_index(self, size: int) -> float:
        """The last index that a snapshot of this size may cover. It is unknown if no service has made the snapshot."""
        return max(self._indices[size], default=math.inf)

    def see_saved(self, e: j.Saved) -> None:
        previous = self._last_saves.get((e.server, e.incarnation))
        self._last_saves[e.server, e.incarnation] = e
        size, newer = self._saved.get(e.server, (0, 0))
        if e.snapshot in (size, 0):
            return
        indices = self._indices[e.snapshot]
        self._trusts_sizes &= bool(indices)
        self._saved[e.server] = e.snapshot, min(indices, default=0)
        if self._trusts_sizes and max(indices) < newer:
            text = (
                f"server {e.server} replaced its saved snapshot up to index {newer} by one up to index {max(indices)} "
                f"at {time_of(e)}; save a snapshot only if it is newer than the server's (Figure 13, rule 5)"
            )
            question = "do Snapshot and InstallSnapshot both ignore an older one?"
            self._findings.warn("older snapshot saved", text, e, question=question)
        elif self._trusts_sizes and previous and min(indices) > max(self._indices[size], default=0):
            self._check_state(previous, e)

    def _check_state(self, previous: j.Saved, e: j.Saved) -> None:
        """Only the state says where a service's snapshot ends, so a newer snapshot needs another state."""
        if e.state_digest and e.state_digest == previous.state_digest:
            text = (
                f"server {e.server} saved a newer snapshot with an unchanged state at {time_of(e)}; save the snapshot "
                "and its last index in one call of Save, because a crash can come between two calls"
            )
            self._findings.warn("snapshot saved alone", text, e)
