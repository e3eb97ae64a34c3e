"""The rules of applying (Figure 2, All Servers, rule 1) and of snapshots (section 7)."""

import math
from collections import defaultdict
from dataclasses import dataclass, field

from labrun.labs.raft.model.cluster import REACTION_TIME, ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import Logs
from labwatch import journal as j
from labwatch.wording import time_of

MAX_APPLY_TIME = 1.0  # s in which a follower puts something on applyCh if it has a snapshot to put there
LOWER_COMMIT = "can a request lower commitIndex or lastApplied?"


@dataclass(slots=True)
class _Snapshot:
    """A snapshot that an instance has received from a leader. It is installed once it is both applied and saved."""

    index: int
    term: int  # of its last entry
    leader_term: int
    size_before: int  # of the saved snapshot, in bytes
    applied: j.AppliedSnapshot | None = None
    saved: j.Saved | None = None
    due_since: float | None = None  # s; since then, heartbeats have confirmed it, and nothing was put on applyCh


@dataclass(slots=True)
class _Instance:
    covered: int = 0  # the highest index that its service may have, from a saved snapshot or from applyCh
    applied: dict[int, j.Applied] = field(default_factory=dict)  # by index
    newest: j.Applied | None = None  # the entry with the highest index that it has applied
    older_snapshot: j.AppliedSnapshot | None = None  # which it has put on applyCh after this entry
    snapshot: _Snapshot | None = None  # the newest one that it has received


class Applying:
    def __init__(self, cluster: ClusterModel, logs: Logs, findings: Findings) -> None:
        self._cluster = cluster
        self._logs = logs
        self._findings = findings
        self._instances: dict[int, _Instance] = defaultdict(_Instance)  # of the running servers
        self._may_have: dict[int, float] = defaultdict(int)  # by server: the highest index that it may ever have had
        self._replicated: float = 0  # an index that a majority may have had
        self._snapshot_sizes: dict[int, int] = defaultdict(int)  # by server: the bytes of its saved snapshot

    def see_start(self, e: j.Start) -> None:
        self._instances[e.server] = _Instance(covered=self._cluster.snapshot_of[e.server])

    def see_began(self, call: RaftCall, e: j.Began) -> None:
        """Note a request of a leader. If its indices cannot be read, it may bring any entry."""
        args = call.args
        last = args.last if call.known_kind == "append" else args.lastincludedindex
        highest = math.inf if last is None else last
        for server in (e.server, call.sent.server):
            if highest > self._may_have[server]:
                self._may_have[server] = highest
        instance = self._instances[e.server]
        if call.known_kind == "install" and last and last > (instance.snapshot.index if instance.snapshot else 0):
            term = max(args.lastincludedterm or 0, 0)
            instance.snapshot = _Snapshot(last, term, call.term, self._snapshot_sizes[e.server])

    def see_success(self, call: RaftCall, e: j.Began) -> None:
        """Figure 13, rule 8: "Reset state machine using snapshot contents". A live instance has accepted AppendEntries.

        A Raft may apply only when its leader calls, so the time counts from a request that confirms the snapshot.
        """
        instance = self._instances[e.server]
        snapshot = instance.snapshot
        if snapshot is None or snapshot.saved is None or instance.covered >= snapshot.index:
            return
        if min(call.args.prevlogindex or 0, call.args.leadercommit or 0) < snapshot.index:
            return
        if snapshot.due_since is None:
            snapshot.due_since = e.time
        elif e.time > snapshot.due_since + MAX_APPLY_TIME and self._cluster.virtual and self._logs.trusts_indices:
            text = (
                f"server {e.server} received a snapshot up to index {snapshot.index}, and put nothing on applyCh from "
                f"{snapshot.due_since:.3f} s to {time_of(e)}, while it accepted heartbeats; InstallSnapshot must wake "
                "the thread that applies, and the service must keep reading (Figure 13, rule 8)"
            )
            self._findings.warn("snapshot not applied", text)

    def _see_put(self, e: j.Applied | j.AppliedSnapshot) -> _Instance:
        instance = self._instances[e.server]
        instance.covered = max(instance.covered, e.index)
        if instance.snapshot is not None:
            instance.snapshot.due_since = None
        return instance

    def see_applied(self, e: j.Applied) -> None:
        instance = self._see_put(e)
        first = instance.applied.setdefault(e.index, e)
        if instance.newest is None or e.index > instance.newest.index:
            instance.newest, instance.older_snapshot = e, None
            if e.index > self._replicated:
                self._check_majority(e)
        elif instance.older_snapshot is not None:
            self._report_old_snapshot(instance.newest, instance.older_snapshot, e)
        elif first is not e:
            self._report_repetition(first, e)

    def covered(self, server: int) -> int:
        """The highest index that the service of a running server may have."""
        return self._instances[server].covered

    def _report_repetition(self, first: j.Applied, again: j.Applied) -> None:
        """Figure 2, State: commitIndex and lastApplied increase monotonically. A service would execute it twice."""
        message = (
            f"server {again.server} applied entry {again.index} at {time_of(first)} and again at {time_of(again)}, "
            "without a restart (Figure 2, State: commitIndex and lastApplied increase monotonically)"
        )
        self._findings.report("applies again", message, first, again, question=LOWER_COMMIT)

    def _check_majority(self, e: j.Applied) -> None:
        """5.3: "A log entry is committed once the leader that created the entry has replicated it on a majority".

        Every server counts that has ever received an entry at this index or a later one, even if it has refused it.
        """
        n, servers = self._cluster.n, self._cluster.numbers
        self._replicated = sorted(self._may_have[server] for server in servers)[(n - 1) // 2] if n else 0
        if e.index <= self._replicated:
            return
        holders = [server for server in servers if server == e.server or self._may_have[server] >= e.index]
        entry = next(iter(self._logs.entries[e.index].values()), None)
        if entry is not None and len(holders) <= n // 2 and not self._cluster.calls_other_methods:
            message = (
                f"server {e.server} applied entry {e.index} at {time_of(e)}, when that entry had reached "
                f"only {len(holders)} "
                f"of {n} servers, {holders} (section 5.3; Figure 2, AppendEntries, rule 5; Leaders, rule 4)"
            )
            self._logs.report("applies too early", message, entry.sent, e)

    def _report_old_snapshot(self, newest: j.Applied, snapshot: j.AppliedSnapshot, again: j.Applied) -> None:
        """Figure 2, State: lastApplied "increases monotonically".

        An old snapshot on applyCh proves nothing, because CondInstallSnapshot may refuse it. The repeated entry does.
        """
        message = (
            f"server {again.server} applied entry {newest.index} at {time_of(newest)}, then a snapshot up to index "
            f"{snapshot.index} at {time_of(snapshot)}, and then entry {again.index} again; ignore a snapshot that is "
            "older than the server's state (Figure 13; Figure 2, State: lastApplied increases monotonically)"
        )
        self._findings.report("installs an old snapshot", message, newest, snapshot, question=LOWER_COMMIT)

    def see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        instance = self._see_put(e)
        if instance.newest is not None and e.index < instance.newest.index:
            instance.older_snapshot = e
        if instance.snapshot is not None and instance.snapshot.index == e.index:
            instance.snapshot.applied = instance.snapshot.applied or e

    def see_saved(self, e: j.Saved) -> None:
        self._snapshot_sizes[e.server] = e.snapshot
        snapshot = self._instances[e.server].snapshot
        if snapshot is not None and snapshot.saved is None and e.snapshot != snapshot.size_before:
            snapshot.saved = e

    def see_election(self, term: int, args: RaftMessage, e: j.Sent) -> None:
        """Section 7: a snapshot keeps the term of its last entry, and conflicting entries after it are discarded.

        So a log that has been replaced by a snapshot does not end with an older term.
        """
        snapshot = self._instances[e.server].snapshot
        if snapshot is None or snapshot.applied is None or snapshot.saved is None or args.lastlogterm is None:
            return
        installed = max(snapshot.applied.time, snapshot.saved.time)
        is_later = self._cluster.virtual and term > snapshot.leader_term and e.time >= installed + REACTION_TIME
        if is_later and snapshot.saved.snapshot == snapshot.applied.size and args.lastlogterm < snapshot.term:
            message = (
                f"server {e.server} installed a snapshot up to entry {snapshot.index} of term {snapshot.term} at "
                f"{time_of(snapshot.applied)}, and asked for votes with LastLogTerm {args.lastlogterm} at {time_of(e)} "
                "(section 7; Figure 13, rules 6 and 7)"
            )
            self._logs.report("log older than its snapshot", message, snapshot.applied, e)
