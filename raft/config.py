"""The lab's test harness: a cluster of Rafts on a simulated network, and the methods with which a test controls it.

The functions of Go's config.go are in these files.

    raft/config.py                make_config, checkOneLeader, checkTerms, checkNoLeader, nCommitted, wait, one
    raft/_harness/services.py     applier, applierSnap, checkLogs, ingestSnap
    raft/_harness/raft_group.py   LogSize
    labrpc/harness/group.py       start1, crash1, connect, disconnect, rpcCount
    labrpc/harness/cluster.py     begin, end, cleanup, checkTimeout, checkFinished, setunreliable, setlongreordering,
                                  rpcTotal, bytesTotal, randstring

Config inherits the methods of the last three files; start1 leaves the call of Make to `_make_server` below.
A lab test uses one Config:

    with make_config(3) as cfg:                  # starts and connects three servers
        cfg.begin("Test (2A): initial election")
        leader = cfg.checkOneLeader()
        cfg.disconnect(leader)
        ...
        cfg.end()                                # prints the lab's result line
                                                 # leaving the block cleans up, also after a failure

labrpc/harness/config.py says how a test fails, and how the trial's seed decides the random choices. A wrong message on
applyCh fails a test like an exception in a thread: at the next method of Config.

Times are in seconds, unless a name contains ms.
"""

import functools
import threading
import time
from collections.abc import Callable
from typing import Any, Self

import labrpc
from labrpc.harness import config as shared
from labrpc.harness.check_events import RunningCheck
from labrpc.harness.cluster import TIME_LIMIT
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance
from labrpc.harness.observer import TrialObserver
from labrpc.harness.persister import Persister
from labrpc.harness.stacks.leaks import LeakWarning
from labrpc.harness.trial import Host, Makers, maker_attribute
from labrpc.harness.without_kill import Crasher, has_kill
from labrpc.harness.wording import counted, short_repr
from raft._harness.differences import describe_applied, describe_command, describe_states
from raft._harness.observed_raft import check_methods
from raft._harness.raft_group import CALLERS, RaftGroup
from raft._harness.scenarios.crashes import Crashes
from raft._harness.scenarios.delays import Delays
from raft._harness.scenarios.duties import Duties
from raft._harness.scenarios.random_commands import RandomCommands
from raft._harness.scenarios.snapshot_arrival import FollowerState, SnapshotArrival
from raft._harness.scenarios.steering import RaftSteering
from raft._harness.scenarios.walk import RaftWalk
from raft._harness.services import Services, equal
from raft._harness.without_kill import RaftWithoutKill
from raft.api import ApplyCh, MakeRaft

__all__ = ["TIME_LIMIT", "Config", "LabFailure", "LeakWarning", "RaftElectionTimeout", "SnapShotInterval", "Trial"]

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

RaftElectionTimeout = 1.0
"""The unit of the pauses in the lab's tests, in seconds. Rafts do not use it."""

SnapShotInterval = 10
"""In part 2D, services make a snapshot at indices 9, 19, 29 and so on."""


class Config(shared.Config, RaftGroup):
    """A cluster of Rafts. Its methods have the lab's names, and each can raise LabFailure.

    kvraft._harness.service_config has a subclass for servers that contain a Raft.
    """

    _long_delays = True
    _callers = (*shared.Config._callers, __name__, *CALLERS, "raft._harness.services")
    _trial: Trial

    def __init__(self, trial: Trial, n: int, unreliable: bool, snapshot: bool) -> None:
        self._snapshot_interval = SnapShotInterval if snapshot else None
        super().__init__(trial, n, unreliable)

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
        applied = self._services.applied(index)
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
                if count > 0 and count >= expectedServers and equal(command, cmd):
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
        return describe_applied(self._services.applied(index), index)

    # --- setting up and cleaning up ---

    def _prepare(self) -> None:
        super()._prepare()
        self.delays = Delays(self.net, self._routes, self._note, self._observer, self._trial.seed)
        self._services = Services(self.n, self._snapshot_interval, self._apply_failed, self._note, self._observer)
        self._services.pause = self.delays.pause_service
        self._services.own_intervals = self.delays.snapshot_intervals
        self._services.own_indices = self.delays.snapshot_indices
        self._channels: list[ApplyCh] = []
        self._random_commands: RandomCommands | None = None  # until a scenario uses them

    def _time_limit(self) -> float:
        return TIME_LIMIT  # of this module, where a course may change it

    def _make_server(
        self, i: int, instance: Instance, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        """The part of `start1` that knows Raft: call Make, and start the applier. Return the Raft's RPC handlers."""
        applier_state, error = self._services.restart(i, persister.ReadSnapshot())
        if error:
            self.fail(error)
        applyCh = ApplyCh()
        self._channels.append(applyCh)
        made = self._trial.make_instance("Make", "raft", instance, ends, i, persister, applyCh)
        service = self._trial.host.service(made)
        check_methods(made)
        if not has_kill(made) and isinstance(service, labrpc.Service):  # and not a proxy for another process
            self._without_kill.append(crasher := Crasher(made, ends, persister, applyCh))
            made = RaftWithoutKill(made, crasher, applyCh)
        rf = self._keep_raft(i, instance, made)
        threading.Thread(
            target=self._services.applier if self._snapshot_interval is None else self._services.applierSnap,
            args=(i, instance.incarnation, applier_state, applyCh, rf),
            name=f"the test's reader of applyCh {i}",
            daemon=True,
        ).start()
        return [service]

    def _apply_failed(self, error: str, facts: str) -> None:
        self._fail_later(LabFailure(error, facts or f"at {self.seconds():.2f} s", kind="wrong result"))

    def _release_threads(self) -> None:
        super()._release_threads()
        self.delays.close()
        if self._random_commands:
            self._random_commands.stop()
        for channel in self._channels:
            channel.close()

    # --- counting ---

    @property
    def maxIndex(self) -> int:
        """The highest index that any server has applied."""
        return self._services.max_index

    def _count_commands(self) -> int:
        return self.maxIndex

    # --- for the scenarios of hunts; the lab's tests do not use these ---
    # They are properties, so that a course's subclass keeps its own method or attribute with one of these names.

    @functools.cached_property
    def duties(self) -> Duties:
        """The liveness checks that end some scenarios."""
        return Duties(self, self._services, self.one)

    @functools.cached_property
    def random_commands(self) -> RandomCommands:
        """A background stream of commands."""
        self._random_commands = RandomCommands(self, self._trial.seed)
        return self._random_commands

    @functools.cached_property
    def crashes(self) -> Crashes:
        """Crashes that an event triggers."""
        return Crashes(self, self.delays)

    @functools.cached_property
    def scenario(self) -> RaftSteering:
        """The waits that steer the servers into the situation of a written scenario."""
        return RaftSteering(self, self.delays, self._services, self.duties)

    @functools.cached_property
    def walk(self) -> RaftWalk:
        """The steps of a hunt's walks."""
        return RaftWalk(
            self, self._services, self.delays, self.duties, self.random_commands, self.checkOneLeader, self.one
        )

    def snapshot_arrival(
        self, has: str, snapshot: int, committed: int, last: int, service: str = "idle"
    ) -> SnapshotArrival:
        """Return a context manager, in which a leader's snapshot is on its way to a follower with this state.

        Of three servers, the first leader commits entries 1 to 5, and is then cut off; it is `arrival.follower`. Its
        successor, `arrival.leader`, takes a snapshot at index 10. `snapshot`, `committed` and `last` are the last index
        in the follower's own snapshot, its commit index, and the index of its last entry.

        `has` says what the follower has received from the new leader:
            "entries of an older term": nothing
            "the leader's entries": an AppendEntries, whose reply was lost
            "another snapshot": an InstallSnapshot, whose reply was lost

        `service` is the state of the follower's service:
            "idle": it waits for a message
            "busy": it has received the last committed entry, and will call Snapshot before it receives again
            "behind": the same, but two more entries wait
            "installing": it pauses when it has received a snapshot, before CondInstallSnapshot
        """
        return SnapshotArrival(self, self.scenario, self.delays, FollowerState(has, snapshot, committed, last, service))


class Trial(shared.Trial):
    """One run of one lab test. `make` is the solution's Make, which has the role "raft"."""

    make: MakeRaft = maker_attribute("raft")

    def __init__(
        self,
        make: MakeRaft,
        seed: str,
        out: Callable[[str], None],
        observer: TrialObserver | None = None,
        host: Host | None = None,
    ) -> None:
        super().__init__({"raft": make}, seed, out, observer, host)

    @classmethod
    def of(
        cls,
        makers: Makers,
        seed: str,
        out: Callable[[str], None],
        observer: TrialObserver | None = None,
        *,
        virtual: bool = False,
        host: Host | None = None,
    ) -> Self:
        trial = cls(makers["raft"], seed, out, observer, host)
        trial._in_virtual_time = virtual
        return trial

    def make_config(self, n: int, *, unreliable: bool = False, snapshot: bool = False) -> Config:
        """Return a cluster of n connected servers. With `snapshot`, their services make snapshots (part 2D)."""
        return Config(self, n, unreliable, snapshot)
