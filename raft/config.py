"""The lab's test harness, Go's config.go: a cluster of Rafts on a simulated network, and the checks of its tests.

    with make_config(3) as cfg:                  # starts and connects three servers
        cfg.begin("Test (2A): initial election")
        leader = cfg.checkOneLeader()
        cfg.disconnect(leader)
        ...
        cfg.end()                                # prints the lab's result line
                                                 # leaving the block cleans up, also after a failure

This file has everything that knows Raft. The rest, such as `connect`, `crash1`, `begin` and `cleanup`, is the same in
all labs, and lies in labrpc/harness/config.py. That file also says how a test fails.

Each server has a service, which receives the messages on its applyCh. The services compare the commands that they
apply, and in part 2D they make snapshots. Times are in seconds, unless a name contains ms.
"""

import io
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, cast

import labgob
import labrpc
from labrpc.harness import config as shared
from labrpc.harness.check_events import RunningCheck
from labrpc.harness.config import TIME_LIMIT
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance
from labrpc.harness.observer import TrialObserver
from labrpc.harness.persister import Persister
from labrpc.harness.trial import BaseTrial
from labrpc.harness.wording import counted, short_repr
from raft._harness.differences import around_index, describe_applied, describe_command, describe_states
from raft._harness.observed_raft import ObservedRaft, check_methods, checked_state, is_killed
from raft._harness.received_values import read_message
from raft.api import ApplyCh, ApplyMsg, MakeRaft, Raft, SnapshotRaft

__all__ = ["TIME_LIMIT", "Config", "LabFailure", "RaftElectionTimeout", "SnapShotInterval", "Trial"]

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

RaftElectionTimeout = 1.0
"""The unit of the pauses in the lab's tests, in seconds. Rafts do not use it."""

SnapShotInterval = 10
"""In part 2D, services make a snapshot at indices 9, 19, 29 and so on."""

CONFLICT = "apply error: commit index="  # begins the error for two commands at one index


class Trial(BaseTrial):
    """One run of one lab test, for a solution's `Make`. BaseTrial describes the other arguments."""

    def __init__(
        self, make: MakeRaft, seed: str, out: Callable[[str], None], observer: TrialObserver | None = None
    ) -> None:
        super().__init__({"raft": make}, seed, out, observer)

    def make_config(self, n: int, *, unreliable: bool = False, snapshot: bool = False) -> Config:
        """Return a cluster of n connected servers. With `snapshot`, their services make snapshots (part 2D)."""
        return Config(self, n, unreliable, snapshot)


@dataclass
class ServiceState:
    """The service of one instance of a server. A crashed instance may still apply commands while the next one runs."""

    server: int
    incarnation: int
    log: dict[int, Any]  # the applied commands, by their indices
    last_applied: int = 0  # only in part 2D
    last_command: int = 0  # the index of the last command that this instance has applied; snapshots do not count
    has_installed: bool = False  # whether this instance has taken a snapshot from applyCh


class RaftGroup(shared.Group):
    """Servers that are Rafts or, in later labs, contain one.

    `rafts[i]` is server i's Raft, inside an ObservedRaft that checks its answers, or None while the server is down.
    """

    def _prepare(self) -> None:
        self.rafts: list[Raft | None] = self._proxies

    def raft(self, i: int) -> Raft | None:
        """Return server i's Raft, or None while it is down. For helper threads; the test itself can use `rafts[i]`."""
        with self._mu:
            return self.rafts[i]

    @property
    def _running(self) -> list[int]:
        return [i for i, instance in enumerate(self._instances) if instance is not None]

    def GetState(self, i: int) -> tuple[int, bool]:
        """Return (currentTerm, isLeader) of server i."""
        rf = self.rafts[i]
        assert rf is not None, f"server {i} is down"
        return checked_state(rf.GetState(), self.numbers[i])

    def LogSize(self) -> int:
        """Return the size of the largest saved Raft state, in bytes. Crashed servers count, too."""
        return max(saved.RaftStateSize() for saved in self._saved if saved)

    def _keep_raft(self, i: int, instance: Instance, rf: Raft) -> Raft:
        """Let the test use a Raft, and the observer follow it."""
        instance.made = rf
        observed = ObservedRaft(instance, self._trial)
        self._keep(i, instance, observed)
        return cast(Raft, observed)


class Config(shared.Config, RaftGroup):
    """A cluster of Rafts. Its methods have the lab's names, and each can raise LabFailure."""

    _long_delays = True  # a Call to a disconnected server takes up to 7 s to fail

    def __init__(self, trial: BaseTrial, n: int, unreliable: bool, snapshot: bool) -> None:
        self.maxIndex = 0  # the highest index that any server has applied
        self._makes_snapshots = snapshot
        self._channels: list[ApplyCh] = []  # of all instances, also crashed ones
        self._logs_mu = threading.Lock()  # guards maxIndex, and the next two
        self._services = [ServiceState(i, 0, {}) for i in range(n)]  # of each server's newest instance
        self._has_shown_logs = False  # the first two that differ
        super().__init__(trial, n, unreliable)

    # --- the part of start1 and cleanup that knows Raft ---

    def _make_server(
        self, i: int, instance: Instance, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        """Restore the service from its snapshot, call Make, and start the applier. Return the Raft's RPC handlers."""
        snapshot = persister.ReadSnapshot()
        with self._logs_mu:
            service = self._services[i] = ServiceState(i, instance.incarnation, self._services[i].log)
            error = self.ingestSnap(service, snapshot, None) if snapshot else ""
        if error:
            self.fail(error)

        applyCh = ApplyCh()
        self._channels.append(applyCh)
        made, handlers = self._call_make(instance, ends, i, persister, applyCh)
        rf = self._keep_raft(i, instance, made)

        applier = self.applierSnap if self._makes_snapshots else self.applier
        name = f"the test's reader of applyCh {i}"
        threading.Thread(target=applier, args=(service, applyCh, rf), name=name, daemon=True).start()
        return [handlers]

    def _call_make(
        self, instance: Instance, ends: list[labrpc.ClientEnd], me: int, persister: Persister, applyCh: ApplyCh
    ) -> tuple[Any, labrpc.Service]:
        """Call the solution's `Make(ends, me, persister, applyCh)`. Return the Raft, and its RPC handlers."""
        made = self._trial.make_instance("Make", "raft", instance, ends, me, persister, applyCh)
        handlers = self._trial.host.service(made)
        check_methods(made)
        return made, handlers

    def _release_threads(self) -> None:
        super()._release_threads()
        for channel in self._channels:
            channel.close()

    def _count_commands(self) -> int:
        return self.maxIndex

    # --- the services ---
    # A wrong message fails the test at its next method of Config. The service goes on, because a Raft whose messages
    # nobody receives would show other errors than its own.

    def checkLogs(self, service: ServiceState, m: ApplyMsg) -> str:
        """Record a server's command, and compare it with those of the others. Return an error, or ""."""
        i, index = service.server, m.CommandIndex
        error, differing, other_log = "", None, {}
        with self._logs_mu:
            for j, other in enumerate(self._services):
                if index in other.log and not equal(other.log[index], m.Command):
                    differing, other_log = j, dict(other.log)
                    error = (
                        f"{CONFLICT}{index} server={i} {describe_command(m.Command)} != "
                        f"server={j} {describe_command(other.log[index])}"
                    )
            if index > 1 and index - 1 not in service.log:
                error = f"apply error: server {i} apply out of order {index}"
            service.log[index] = m.Command
            service.last_command = index
            self.maxIndex = max(self.maxIndex, index)
            if differing is not None and not self._has_shown_logs:
                self._has_shown_logs = True
                self._note(f"{i}: log {around_index(service.log, index)}", "detail")
                self._note(f"{differing}: log {around_index(other_log, index)}", "detail")
        return error

    def applier(self, service: ServiceState, applyCh: ApplyCh, rf: Raft) -> None:
        """Receive and check the commands of a Raft, until applyCh is closed."""
        while (m := self._receive(service, applyCh, rf)) is not None:
            if m.CommandValid and (error := self.checkLogs(service, m)):
                self._apply_failed(error, self._describe_conflict(error, service.server, m))

    def ingestSnap(self, service: ServiceState, snapshot: bytes | None, index: int | None) -> str:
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
            return f"apply error: server {service.server} snapshot doesn't match m.SnapshotIndex"
        service.log, service.last_applied = dict(enumerate(log)), lastIncludedIndex
        return ""

    def applierSnap(self, service: ServiceState, applyCh: ApplyCh, rf: Raft) -> None:
        """The applier of part 2D, which also makes snapshots, and installs those that the Raft delivers."""
        i = service.server
        while (m := self._receive(service, applyCh, rf)) is not None:
            error = ""
            if m.SnapshotValid:
                # Until 2022 the lab called CondInstallSnapshot first. Rafts of later editions do not have it.
                may_install = getattr(rf, "CondInstallSnapshot", None)
                if may_install is None or may_install(m.SnapshotTerm, m.SnapshotIndex, m.Snapshot):
                    with self._logs_mu:
                        error = self.ingestSnap(service, m.Snapshot, m.SnapshotIndex)
                        service.has_installed = True
            elif m.CommandValid:
                index, expected = m.CommandIndex, service.last_applied + 1
                if index == expected:
                    error = self.checkLogs(service, m)
                else:
                    error = f"apply error: server {i} apply out of order, expected index {expected}, got {index}"
                service.last_applied = index
                self._snapshot_if_due(service, rf, index)
            if error:
                self._apply_failed(error, self._describe_conflict(error, i, m))

    def _snapshot_if_due(self, service: ServiceState, rf: Raft, index: int) -> None:
        if is_snapshot_index(index):
            self._call_snapshot(service, rf, index)

    def _call_snapshot(self, service: ServiceState, rf: Raft, index: int) -> None:
        """Give a Raft a snapshot of all commands that its service has applied, up to `index`."""
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(index)
        with self._logs_mu:
            e.Encode([service.log.get(j) for j in range(index + 1)])
        snapshot = w.getvalue()
        self._observer.made_snapshot(service.server, service.incarnation, index, snapshot)
        cast(SnapshotRaft, rf).Snapshot(index, snapshot)

    def _receive(self, service: ServiceState, applyCh: ApplyCh, rf: Raft) -> ApplyMsg | None:
        """Return the next message, or None at the end. A killed Raft may put None, in place of closing the channel."""
        received = applyCh.get()
        may_end = applyCh._closed or is_killed(rf)
        if received is None and may_end:
            return None
        message = read_message(received)
        if isinstance(message, str):
            self._apply_failed("what is put on applyCh must be an ApplyMsg", f"server {service.server} put {message}")
            message = ApplyMsg()
        self._observer.applied(service.server, service.incarnation, message)
        return message

    def _applied(self, index: int) -> dict[int, Any]:
        """Return the command that each server has applied at an index, without the servers that have not done so."""
        with self._logs_mu:
            return {service.server: service.log[index] for service in self._services if index in service.log}

    def _apply_failed(self, error: str, facts: str) -> None:
        self._fail_later(LabFailure(error, facts or f"at {self.seconds():.2f} s", kind="wrong result"))

    def _describe_conflict(self, error: str, i: int, m: ApplyMsg) -> str:
        """Put an error about two commands at one index into plain words. Return "" for another error."""
        if not error.startswith(CONFLICT):
            return ""
        for other, command in reversed(self._applied(m.CommandIndex).items()):  # the error names the last one
            if not equal(command, m.Command):
                return (
                    f"server {other} applied {short_repr(command)} at index {m.CommandIndex}, and server {i} applied "
                    f"{short_repr(m.Command)} there"
                )
        return ""

    # --- checks ---

    def checkOneLeader(self) -> int:
        """Wait until a connected server is leader, and return its number. Two leaders in one term fail the test."""
        states: dict[int, tuple[int, bool]] = {}
        with self._checks.begin("checkOneLeader") as check:
            for attempt in range(10):
                if attempt:
                    check.retry("no leader among the connected servers")
                self.sleep((450 + self.rng.randrange(100)) / 1000)
                states = self._states()
                leaders: dict[int, list[int]] = {}
                for i, (term, leads) in states.items():
                    if leads:
                        leaders.setdefault(term, []).append(i)
                for term, claimants in leaders.items():
                    if len(claimants) > 1:
                        self.fail(
                            f"term {term} has {len(claimants)} (>1) leaders",
                            f"servers {claimants}",
                            kind="wrong result",
                        )
                if leaders:
                    leader = leaders[max(leaders)][0]
                    self._note(f"checkOneLeader: {describe_states(states)}", "result")
                    check.result = f"server {leader} leads term {max(leaders)}"
                    return leader
            self.fail("expected one leader, got none", f"GetState showed {describe_states(states)}", kind="no election")

    def checkTerms(self) -> int:
        """Check that all connected servers are in the same term. Return the term, or -1 if no server is connected."""
        self.check()
        with self._checks.begin("checkTerms") as check:
            states = self._states()
            self._note(f"checkTerms: {describe_states(states)}", "result")
            terms = {term for term, _ in states.values()}
            if len(terms) > 1:
                self.fail("servers disagree on term", f"GetState showed {describe_states(states)}")
            term = next(iter(terms), -1)
            check.result = f"term {term}"
            return term

    def checkNoLeader(self) -> None:
        """Check that no connected server is leader."""
        self.check()
        with self._checks.begin("checkNoLeader"):
            states = self._states()
            self._note(f"checkNoLeader: {describe_states(states)}", "result")
            for i, (term, leads) in states.items():
                if leads:
                    self.fail(
                        f"expected no leader among connected servers, but {i} claims to be leader",
                        f"server {i} says that it leads term {term}",
                        servers=[i],
                    )

    def _states(self) -> dict[int, tuple[int, bool]]:
        return {i: self.GetState(i) for i in range(self.n) if self.connected[i]}

    def nCommitted(self, index: int) -> tuple[int, Any]:
        """Return how many servers have applied `index`, and the command there. Disconnected servers count, too."""
        with self._checks.step(f"nCommitted({index})") as check:
            count, command = self._count_applied(index)
            check.result = f"applied by {counted(count, 'server')}"
            return count, command

    def _count_applied(self, index: int) -> tuple[int, Any]:
        self.check()
        applied = self._applied(index)
        command = next(iter(applied.values()), None)
        for i, found in applied.items():
            if not equal(command, found):
                commands = f"{describe_command(command)}, {describe_command(found)}"
                facts = f"server {i} applied {short_repr(found)}"
                self.fail(f"committed values do not match: index {index}, {commands}", facts, kind="wrong result")
        return len(applied), command

    def wait(self, index: int, n: int, startTerm: int) -> Any:
        """Wait until n servers have applied `index`, and return the command.

        If `startTerm` is not negative, return -1 if a server reaches a newer term.
        """
        with self._checks.begin(f"wait for index {index} on {n} servers") as check:
            delay = 0.01
            for _ in range(30):
                if (count := self._count_applied(index)[0]) >= n:
                    break
                self.sleep(delay)
                check.retry(f"{count} of {n} servers applied it")
                if delay < 1:
                    delay *= 2
                if startTerm > -1 and any(self.GetState(i)[0] > startTerm for i in range(self.n)):
                    check.success, check.result = "ended", f"term {startTerm} is over"
                    return -1  # the leader has changed, so the command may never be applied
            count, command = self._count_applied(index)
            if count < n:
                self.fail(f"only {count} decided for index {index}; wanted {n}", self._applied_facts(index))
            self._note(f"wait: index {index}, applied by {counted(count, 'server')}", "result")
            check.result = f"applied by {counted(count, 'server')}"
            return command

    def one(self, cmd: Any, expectedServers: int, retry: bool) -> int:
        """Let the cluster agree on a command, and return its index.

        Offer `cmd` to the connected servers in turn until one accepts it, and wait until `expectedServers` servers have
        applied it. If no server accepts it, try again for up to 10 s. With `retry`, also try again if it was not
        applied within 2 s.
        """
        with self._checks.begin(f"one({describe_command(cmd)}) on {expectedServers} servers") as check:
            return self._agree(cmd, expectedServers, retry, check)

    def _agree(self, cmd: Any, expectedServers: int, retry: bool, check: RunningCheck) -> int:
        begun = time.monotonic()
        starts, index, leader = 0, -1, -1
        while time.monotonic() - begun < 10 and not self._finished:
            self.check()
            index = -1
            for _ in range(self.n):
                starts = (starts + 1) % self.n
                rf = self.rafts[starts] if self.connected[starts] else None
                if rf:
                    index1, _, accepted = rf.Start(cmd)
                    if accepted:
                        index, leader = index1, starts
                        break
            if index == -1:
                self.sleep(0.05)
                check.retry("no leader accepted it")
                continue
            accepted_at = time.monotonic()
            count, command = 0, None
            while time.monotonic() - accepted_at < 2:
                count, command = self._count_applied(index)
                is_applied_by_enough = count > 0 and count >= expectedServers
                if is_applied_by_enough and equal(command, cmd):
                    check.result = f"index {index}, applied by {counted(count, 'server')}"
                    self._note(f"one({describe_command(cmd)}): {check.result}", "agreement")
                    return index
                self.sleep(0.02)
            if not retry:
                break
            outcome = f"{count} of {expectedServers} servers applied it"
            if count > 0 and not equal(command, cmd):
                outcome = f"{describe_command(command)} was applied there"
            check.retry(f"server {leader} gave it index {index}, but {outcome}")
        if self._finished:
            check.success = "ended"
            return -1
        if index == -1:
            facts = f"none of the connected servers {[i for i in range(self.n) if self.connected[i]]} accepted it"
        else:
            needed = counted(expectedServers, "server")
            facts = f"server {leader} accepted it, and {needed} must apply it; {self._applied_facts(index)}"
        self.fail(
            f"one({describe_command(cmd)}) failed to reach agreement",
            facts,
            kind="no agreement" if retry else "no progress",
            servers=[] if index == -1 else [leader],
        )

    def _applied_facts(self, index: int) -> str:
        return describe_applied(self._applied(index), index)


def is_snapshot_index(index: int) -> bool:
    """Return whether a service of part 2D makes a snapshot after it has applied this index."""
    return (index + 1) % SnapShotInterval == 0


def equal(a: Any, b: Any) -> bool:
    """Compare commands as Go compares interfaces, by type and value: 1, True and 1.0 differ."""
    return type(a) is type(b) and bool(a == b)
