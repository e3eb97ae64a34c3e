"""The replicated services: one for each server, on top of its Raft.

A service receives the messages that its Raft puts on applyCh. All services compare the commands that they apply, and in
part 2D they make snapshots. The lab's tests ask here which servers have applied a command.
"""

import contextlib
import functools
import io
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, cast

import labgob
from labrpc.harness.observer import TrialObserver
from labrpc.harness.trial import LogLineKind
from labrpc.harness.wording import short_repr
from raft._harness.differences import around_index, describe_command
from raft._harness.observed_raft import is_killed
from raft._harness.received_values import read_message
from raft.api import ApplyCh, ApplyMsg, Raft, SnapshotRaft

__tracebackhide__ = True

CONFLICT = "apply error: commit index="


@dataclass
class ServiceState:
    """The state of an instance's service. A crashed instance may still apply commands while the next one runs."""

    log: dict[int, Any]  # index to command
    last_applied: int = 0
    last_command: int = 0  # the index of the last command that this instance has applied; snapshots do not count
    has_installed: bool = False  # whether this instance has taken a snapshot from applyCh


class Services:
    """The services of n servers.

    snapshot_interval   the number of commands between two snapshots in part 2D, None in the other parts
    fail                called with an error and its facts. The service continues after an error, because a Raft whose
                        messages nobody receives would show other errors than its own
    note                called with a line for the trial's log, and its kind
    """

    def __init__(
        self,
        n: int,
        snapshot_interval: int | None,
        fail: Callable[[str, str], None],
        note: Callable[[str, LogLineKind], None],
        observer: TrialObserver,
    ) -> None:
        self.max_index = 0  # the highest index that any server has applied
        # Called after each message with the server and the index that its service expects, to slow the service down.
        self.pause: Callable[[int, int], None] = lambda server, index: None
        self.own_intervals: Mapping[int, int] = {}  # by server: an interval in place of `snapshot_interval`
        self.own_indices: Mapping[int, Collection[int]] = {}  # by server: indices in place of any interval
        self._snapshot_interval = snapshot_interval
        self._fail = fail
        self._note = note
        self._observer = observer
        self._postponed: dict[int, Callable[[], None] | None] = {}  # by server; see `postponing_snapshots`
        self._mu = threading.Lock()  # guards everything else
        self._current = [ServiceState({}) for _ in range(n)]  # of each server's newest instance
        self._has_shown_logs = False  # the first two that differ

    def applied(self, index: int) -> dict[int, Any]:
        """Return the command that each server has applied at an index, without the servers that have not done so."""
        with self._mu:
            return {i: service.log[index] for i, service in enumerate(self._current) if index in service.log}

    def last_command(self, i: int) -> int:
        """Return the index of the last command that the newest instance of server i has applied, or 0."""
        with self._mu:
            return self._current[i].last_command

    def last_applied(self, i: int) -> int:
        """In part 2D: return the last index in the state of server i's newest service."""
        with self._mu:
            return self._current[i].last_applied

    def has_installed(self, i: int) -> bool:
        """Return whether the newest instance of server i has given its service a snapshot on applyCh."""
        with self._mu:
            return self._current[i].has_installed

    def restart(self, i: int, snapshot: bytes) -> tuple[ServiceState, str]:
        """Return a service for a new instance of server i, from its saved snapshot if there is one.

        Also return an error, or "".
        """
        with self._mu:
            service = self._current[i] = ServiceState(self._current[i].log)
            return service, self.ingestSnap(i, service, snapshot, None) if snapshot else ""

    def applier(self, i: int, incarnation: int, service: ServiceState, applyCh: ApplyCh, rf: Raft) -> None:
        """Receive and check the commands of an instance of server i, until applyCh is closed."""
        while (m := self._receive(i, incarnation, applyCh, rf)) is not None:
            self.pause(i, service.last_command + 1)
            if m.CommandValid and (error := self.checkLogs(i, service, m)):
                self._fail(error, self._describe_conflict(error, i, m))

    def applierSnap(self, i: int, incarnation: int, service: ServiceState, applyCh: ApplyCh, rf: Raft) -> None:
        """The applier of part 2D, which also makes snapshots, and installs those that the Raft delivers."""
        interval = self._snapshot_interval
        assert interval is not None
        while (m := self._receive(i, incarnation, applyCh, rf)) is not None:
            self.pause(i, service.last_applied + 1)
            error = ""
            if m.SnapshotValid:
                # Until 2022 the lab called CondInstallSnapshot first. Rafts of later editions do not have it.
                may_install = getattr(rf, "CondInstallSnapshot", None)
                if may_install is None or may_install(m.SnapshotTerm, m.SnapshotIndex, m.Snapshot):
                    with self._mu:
                        error = self.ingestSnap(i, service, m.Snapshot, m.SnapshotIndex)
                        service.has_installed = True
            elif m.CommandValid:
                expected = service.last_applied + 1
                if m.CommandIndex == expected:
                    error = self.checkLogs(i, service, m)
                else:
                    error = (
                        f"apply error: server {i} apply out of order, expected index {expected}, got {m.CommandIndex}"
                    )
                service.last_applied = m.CommandIndex
                if self._is_snapshot_due(i, m.CommandIndex, interval):
                    call = functools.partial(self._call_snapshot, i, incarnation, service, rf, m.CommandIndex)
                    if not self._postpones(i, rf, call):
                        call()
            if error:
                self._fail(error, self._describe_conflict(error, i, m))

    def take_snapshot(self, i: int, incarnation: int, rf: Raft, index: int) -> None:
        """Call Snapshot from the caller's thread, with an index that server i's newest service has applied."""
        self._note(f"the service of {i} calls Snapshot({index}) from another thread", "")
        self._call_snapshot(i, incarnation, self._current[i], rf, index)

    def _call_snapshot(self, i: int, incarnation: int, service: ServiceState, rf: Raft, index: int) -> None:
        snapshot = self._make_snapshot(service, index)
        self._observer.made_snapshot(i, incarnation, index, snapshot)
        cast(SnapshotRaft, rf).Snapshot(index, snapshot)

    @contextlib.contextmanager
    def postponing_snapshots(self) -> Iterator[Callable[[int], object]]:
        """Yield a function that keeps a server's service from calling Snapshot until the end of the block.

        Each such service then makes the last call that was due.
        """
        postponed = self._postponed = {}
        try:
            yield postponed.setdefault
        finally:
            self._postponed = {}
        for call in list(postponed.values()):
            if call:
                call()

    def _postpones(self, i: int, rf: Raft, call: Callable[[], None]) -> bool:
        """A killed Raft may never return from Snapshot, so its call must stay in its own service's thread."""
        postponed = self._postponed
        if i not in postponed or is_killed(rf):
            return False
        postponed[i] = call
        return True

    def _describe_conflict(self, error: str, i: int, m: ApplyMsg) -> str:
        """Put an error about two commands at one index into plain words. Return "" for another error."""
        if not error.startswith(CONFLICT):
            return ""
        for other, command in reversed(self.applied(m.CommandIndex).items()):  # the error names the last one
            if not equal(command, m.Command):
                return (
                    f"server {other} applied {short_repr(command)} at index {m.CommandIndex}, and server {i} applied "
                    f"{short_repr(m.Command)} there"
                )
        return ""

    def _is_snapshot_due(self, i: int, index: int, usual_interval: int) -> bool:
        if i in self.own_indices:
            return index in self.own_indices[i]
        if i in self.own_intervals:
            return index % self.own_intervals[i] == 0
        return (index + 1) % usual_interval == 0

    def _receive(self, i: int, incarnation: int, applyCh: ApplyCh, rf: Raft) -> ApplyMsg | None:
        """Return the next message, or None at the end. A killed Raft may put None, in place of closing the channel."""
        received = applyCh.get()
        if received is None and (applyCh._closed or is_killed(rf)):
            return None
        message = read_message(received)
        if isinstance(message, str):
            self._fail("what is put on applyCh must be an ApplyMsg", f"server {i} put {message}")
            message = ApplyMsg()
        self._observer.applied(i, incarnation, message)
        return message

    def checkLogs(self, i: int, service: ServiceState, m: ApplyMsg) -> str:
        """Record a command of server i, and compare it with those of the others. Return an error, or ""."""
        error, differing, other_log = "", None, {}
        with self._mu:
            for j, log in enumerate(other.log for other in self._current):
                if m.CommandIndex in log and not equal(log[m.CommandIndex], m.Command):
                    differing, other_log = j, dict(log)
                    error = (
                        f"{CONFLICT}{m.CommandIndex} server={i} {describe_command(m.Command)} != "
                        f"server={j} {describe_command(log[m.CommandIndex])}"
                    )
            if m.CommandIndex > 1 and m.CommandIndex - 1 not in service.log:
                error = f"apply error: server {i} apply out of order {m.CommandIndex}"
            service.log[m.CommandIndex], service.last_command = m.Command, m.CommandIndex
            self.max_index = max(self.max_index, m.CommandIndex)
            if differing is not None and not self._has_shown_logs:
                self._has_shown_logs = True
                self._note(f"{i}: log {around_index(service.log, m.CommandIndex)}", "detail")
                self._note(f"{differing}: log {around_index(other_log, m.CommandIndex)}", "detail")
        return error

    def _make_snapshot(self, service: ServiceState, index: int) -> bytes:
        """Return a snapshot of all commands that the service has applied, up to `index`."""
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(index)
        with self._mu:
            e.Encode([service.log.get(j) for j in range(index + 1)])
        return w.getvalue()

    def ingestSnap(self, i: int, service: ServiceState, snapshot: bytes | None, index: int | None) -> str:
        """Replace the log of a service by a snapshot, which must end at `index` if that is given. Needs the lock.

        Return an error, or "".
        """
        if snapshot is None:
            return "nil snapshot"
        try:
            d = labgob.NewDecoder(io.BytesIO(snapshot))
            lastIncludedIndex, log = d.Decode(int), d.Decode(list)
        except labgob.LabgobError:
            return "snapshot decode error"
        if index is not None and index != lastIncludedIndex:
            return f"apply error: server {i} snapshot doesn't match m.SnapshotIndex"
        service.log, service.last_applied = dict(enumerate(log)), lastIncludedIndex
        return ""


def equal(a: Any, b: Any) -> bool:
    """Compare commands as Go compares interfaces, by type and value: 1, True and 1.0 differ."""
    return type(a) is type(b) and bool(a == b)
