"""The lab's test harness: a cluster of Rafts on a simulated network, and the methods with which a test controls it.

A lab test uses one Config:

    with make_config(3) as cfg:                  # starts and connects three servers
        cfg.begin("Test (2A): initial election")
        leader = cfg.checkOneLeader()
        cfg.disconnect(leader)
        ...
        cfg.end()                                # prints the lab's result line
                                                 # leaving the block cleans up, also after a failure

`make_config` is a method of Trial, which knows the solution, the seed and where output goes. After the test,
`Trial.figures` has the numbers of the result line, and `Trial.events` is a log of the methods that the test called.

A test fails in these ways:

- A check that does not hold raises LabFailure. Its message has the lab's own words, then the facts and the time.
- An exception in a thread of the solution, which would end a Go test, is stored. The next method of Config raises it,
  and a method that is waiting stops waiting. The same applies to wrong messages on applyCh.
- `end` and clean-up fail a test that has taken more than 120 s.
- Clean-up fails the test if a Kill has not returned after 10 s, and names the line where it hangs.

Other calls of the solution that never return, such as GetState, are noticed by the code that runs the trial
(labrun.watchers.hang_watchdog, labsim).

Config's base classes in raft/_harness make and end the servers (cluster.py), and keep the log (supervisor.py).

All random choices of the harness come from `random.Random(f"{seed}:network")` and `random.Random(f"{seed}:config")`.
Tests use the second one, as `cfg.rng`. Times are in seconds, unless a name contains ms.
"""

from __future__ import annotations

import time
import types
from collections.abc import Collection
from typing import Any, Self

from labrpc.harness.check_events import Check
from labrpc.harness.differences import describe_command, describe_commands
from labrpc.harness.failures import LabFailure
from labrpc.harness.leaks import LeakWarning
from labrpc.harness.observer import Observer
from labrpc.harness.trial import BaseTrial, Figures
from labrpc.harness.wording import counted, short_repr
from raft._harness.cluster import KILL_PATIENCE, LEAK_LIMIT, LEAK_PATIENCE, Cluster
from raft._harness.observed_raft import check_methods
from raft._harness.services import equal
from raft.api import ApplyMsg, Raft

__all__ = [
    "KILL_PATIENCE", "LEAK_LIMIT", "LEAK_PATIENCE", "TIME_LIMIT", "ApplyMsg", "Config", "Figures", "LabFailure",
    "LeakWarning", "Observer", "RaftElectionTimeout", "SnapShotInterval", "Trial", "check_methods",
]  # fmt: skip

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

RaftElectionTimeout = 1.0
"""The unit of the pauses in the lab's tests, in seconds. Rafts do not use it."""

SnapShotInterval = 10
"""In part 2D, services make a snapshot at indices 9, 19, 29 and so on."""

TIME_LIMIT = 120.0  # s for one test


class Trial(BaseTrial):
    """One run of one lab test."""

    def make_config(self, n: int, *, unreliable: bool = False, snapshot: bool = False) -> Config:
        """Return a cluster of n connected servers. With `snapshot`, their services make snapshots (part 2D)."""
        return Config(self, n, unreliable, snapshot)


class Config(Cluster):
    """A cluster of servers.

    Its methods have the lab's names, and each can raise LabFailure, as the module's docstring says. kvraft.config has a
    subclass for the servers of lab 3. Config inherits `sleep`, `seconds`, `fail`, `check`, `print` and `randstring`.
    """

    _long_delays = True  # whether a Call to an unreachable server can take seconds

    def __init__(self, trial: Trial, n: int, unreliable: bool, snapshot: bool) -> None:
        super().__init__(trial, n, SnapShotInterval if snapshot else None)
        self._passed = False  # whether the test reached `end` in time
        self._at_begin: tuple[float, int, int, int] | None = None  # time, RPCs, bytes and commands at `begin`
        self._observer.began_trial(n)
        trial.clean_up = lambda e: self.cleanup()
        try:
            self.setunreliable(unreliable)
            self.net.LongDelays(self._long_delays)
            for i in range(n):
                self.start1(i)
            for i in range(n):
                self.connect(i)
        except BaseException:
            self.cleanup()
            raise

    def __enter__(self) -> Self:
        self._trial.clean_up = lambda e: self.__exit__(type(e), e, e.__traceback__)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, tb: types.TracebackType | None
    ) -> None:
        if self._is_abandoned():
            return
        if e is not None:
            self._note_end(e)
        self.cleanup()
        if e is None:
            self.check()
            if not self._passed:
                self.checkTimeout()

    def __repr__(self) -> str:
        return f"<Config of {self.n} servers, connected {self.connected}, at {self.seconds():.2f} s>"

    # --- beginning and end ---

    def begin(self, description: str) -> None:
        """Print the first line of a test, and start its figures."""
        self.print(f"{description} ...")
        self._note(f"begin {description}")
        self._at_begin = (time.monotonic(), self.rpcTotal(), self.bytesTotal(), self.maxIndex)

    def end(self) -> None:
        """Print the lab's result line, unless a failure in the background or the time limit ends the test here."""
        self.check()
        self.checkTimeout()
        self._passed = True
        figures = self._take_figures()
        self._note(f"end {figures}")
        self.print(f"  ... Passed --  {figures}")

    def checkTimeout(self) -> None:
        """Fail the test if it has taken more than 120 s."""
        if self.seconds() > TIME_LIMIT:
            self.fail("test took longer than 120 seconds", kind="no progress")

    def checkFinished(self) -> bool:
        """Return whether clean-up has begun. Then helper threads of a test should end."""
        return self._finished

    def cleanup(self) -> None:
        """Kill all Rafts, end the network, and end the test's threads. Failures are kept, not raised."""
        if self._finished or self._is_abandoned():
            return
        self._finished = True
        self._observer.ended_trial()
        self._take_figures()
        self._end_all()

    # --- servers and the network ---

    def start1(self, i: int) -> None:
        """Start server i with its saved state, without connecting it. If it runs, crash it first."""
        self.crash1(i)
        self._start_server(i)
        self._note(f"start {i}", "start", i)

    def crash1(self, i: int) -> None:
        """Crash server i. What it has saved until now survives."""
        if self.rafts[i]:
            self._observer.crashed(i)
        self._cut(i)
        # Remove the server before its state is copied. Otherwise a handler could save something afterwards, and reply.
        self.net.DeleteServer(i)
        with self._mu:
            saved = self._saved[i]
            if saved:
                self._saved[i] = saved.Copy()  # the old instance keeps the old persister, which is not read again
            rf = self.rafts[i]
        if rf:
            self._note(f"crash {i}", "crash", i)
            self._stop_server(i, rf)
            self.check()
        with self._mu:
            self.rafts[i] = None

    def connect(self, i: int) -> None:
        """Connect server i with all connected servers, and with itself."""
        self._note(f"connect {i}", "connect", i)
        self._observer.connected(i, True)
        self.connected[i] = True
        for j in range(self.n):
            if self.connected[j]:
                self._enable(i, j, True)
                self._enable(j, i, True)

    def disconnect(self, i: int) -> None:
        """Disconnect server i from all servers."""
        self._note(f"disconnect {i}", "disconnect", i)
        self._observer.connected(i, False)
        self._cut(i)

    def partition(self, one: Collection[int], other: Collection[int]) -> None:
        """Connect the servers within each of two groups, but not across them. `connect` removes the partition."""
        self._note(f"partition {sorted(one)} from {sorted(other)}")
        if partitioned := getattr(self._observer, "partitioned", None):  # older observers do not have the method
            partitioned(sorted(one), sorted(other))
        for side in (one, other):
            for i in side:
                self._observer.connected(i, True)
                self.connected[i] = True
        for i in {*one, *other}:
            for j in {*one, *other}:
                self._enable(i, j, (i in one) == (j in one))

    def setunreliable(self, unrel: bool) -> None:
        """Set whether the network delays and drops messages."""
        self.net.Reliable(not unrel)

    def setlongreordering(self, longrel: bool) -> None:
        """Set whether the network holds back replies, so that others overtake them."""
        self.net.LongReordering(longrel)

    # --- checks ---

    def raft(self, i: int) -> Raft | None:
        """Return server i's Raft, or None while it is down. For helper threads; the test itself can use `rafts[i]`."""
        with self._mu:
            return self.rafts[i]

    def GetState(self, i: int) -> tuple[int, bool]:
        """Return (currentTerm, isLeader) of server i."""
        rf = self.rafts[i]
        assert rf is not None, f"server {i} is down"
        state = rf.GetState()
        if isinstance(state, tuple) and len(state) == 2 and type(state[0]) is int and isinstance(state[1], bool):
            return state
        raise LabFailure(
            "GetState must return (currentTerm, isLeader), an int and a bool",
            f"server {i}: {state!r}",
            kind="wrong result",
        )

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
                    self._note(f"checkOneLeader: {leader} of {states}")
                    check.result = f"server {leader} leads term {max(leaders)}"
                    return leader
            self.fail("expected one leader, got none", f"connected servers said (term, leader) {states}")

    def checkTerms(self) -> int:
        """Check that all connected servers are in the same term. Return the term, or -1 if no server is connected."""
        self.check()
        with self._checks.begin("checkTerms") as check:
            terms = {i: term for i, (term, _) in self._states().items()}
            self._note(f"checkTerms: {terms}")
            if len(set(terms.values())) > 1:
                self.fail("servers disagree on term", f"{terms}")
            term = next(iter(terms.values()), -1)
            check.result = f"term {term}"
            return term

    def checkNoLeader(self) -> None:
        """Check that no connected server is leader."""
        self.check()
        with self._checks.begin("checkNoLeader"):
            states = self._states()
            self._note(f"checkNoLeader: {states}")
            for i, (term, leads) in states.items():
                if leads:
                    self.fail(
                        f"expected no leader among connected servers, but {i} claims to be leader",
                        f"server {i} says that it leads term {term}",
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
            self._note(f"wait: index {index}, applied by {counted(count, 'server')}")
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

    def _agree(self, cmd: Any, expectedServers: int, retry: bool, check: Check) -> int:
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
            facts = f"no connected server accepted it, of {[i for i in range(self.n) if self.connected[i]]}"
        else:
            facts = (
                f"server {leader} accepted it at index {index}; {self._applied_facts(index)}; wanted {expectedServers}"
            )
        self.fail(f"one({describe_command(cmd)}) failed to reach agreement", facts)

    def _applied_facts(self, index: int) -> str:
        return f"servers that applied index {index}: {describe_commands(self._services.applied(index))}"

    # --- counting ---

    @property
    def maxIndex(self) -> int:
        """The highest index that any server has applied."""
        return self._services.max_index

    def rpcCount(self, server: int) -> int:
        """Return how many requests have reached the server since its last start."""
        return self.net.GetCount(server)

    def rpcTotal(self) -> int:
        """Return how many RPCs were sent, including those to unreachable servers."""
        return self.net.GetTotalCount()

    def bytesTotal(self) -> int:
        """Return the total size of all args and delivered replies, in bytes."""
        return self.net.GetTotalBytes()

    def LogSize(self) -> int:
        """Return the size of the largest saved Raft state, in bytes. Crashed servers count, too."""
        return max(saved.RaftStateSize() for saved in self._saved if saved)

    def _take_figures(self, kind: type[Figures] = Figures) -> Figures:
        t, rpcs, nbytes, index = self._at_begin or (self._t0, 0, 0, 0)
        figures = kind(
            seconds=time.monotonic() - t,
            servers=self.n,
            rpcs=self.rpcTotal() - rpcs,
            bytes=self.bytesTotal() - nbytes,
            commands=self.maxIndex - index,
        )
        self._trial.figures = self._trial.figures or figures
        return figures
