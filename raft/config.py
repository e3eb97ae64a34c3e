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

Clean-up kills all Rafts, ends the network, and waits for the solution's threads. It stops waiting when no thread has
ended for one second, and after five seconds in any case. Threads that still run are leaks. The harness gives a
LeakWarning for each line that they execute, and ends them. Threads that cannot be ended remain in `Trial.leaked`.
A Raft without Kill gets no warning, because the harness ends its threads (raft._harness.without_kill).

All random choices of the harness come from `random.Random(f"{seed}:network")` and `random.Random(f"{seed}:config")`.
Tests use the second one, as `cfg.rng`. Times are in seconds, unless a name contains ms.
"""

from __future__ import annotations

import functools
import random
import string
import threading
import time
import traceback
import types
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any, NoReturn, Self, cast

import labrpc
from raft._harness.check_events import Check, Checks
from raft._harness.delays import Delays
from raft._harness.differences import describe_command, describe_commands, short_repr
from raft._harness.leaks import Crashed, end_threads, end_waits, wait_for_threads, warn_of_leaks
from raft._harness.leaks import LeakWarning as LeakWarning
from raft._harness.observer import NoObserver
from raft._harness.observer import Observer as Observer
from raft._harness.services import Services, equal
from raft._harness.thread_report import describe_hang, describe_thread, list_threads
from raft._harness.threads import SelfDeadlock, Stacks, ThreadFacts, describe_exception, innermost_line, server_at
from raft._harness.without_kill import RaftWithoutKill, has_kill
from raft.api import ApplyCh, MakeRaft, Raft
from raft.api import ApplyMsg as ApplyMsg  # for tests that import it from here
from raft.persister import Persister

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

RaftElectionTimeout = 1.0
"""The unit of the pauses in the lab's tests, in seconds. Rafts do not use it."""

SnapShotInterval = 10
"""In part 2D, services make a snapshot at indices 9, 19, 29 and so on."""

TIME_LIMIT = 120.0  # s for one test
MAX_NOTE = 2000  # characters of a log line
LONG_PAUSE = 0.5  # s from which the observer learns of a pause of the test
KILL_PATIENCE = 10.0  # s after which a Kill that has not returned fails the test
LEAK_PATIENCE = 1.0  # s without the end of any thread, after which the remaining threads count as leaks
LEAK_LIMIT = 5.0  # s after which they count as leaks in any case: a Raft that ignores Kill may start new threads
_CALLERS = {"raft.config", "raft._harness.services", "kvraft.config"}  # modules that call the solution's methods


class LabFailure(AssertionError):
    """A lab test failed.

    `message` is the lab's own sentence, without the facts of this run. `cause` is a word for programs: "lab" for a
    check of the lab, or "died", "exit", "memory", "deadlock" and others (see labrun.record).
    """

    cause = "lab"

    def __init__(self, message: str, facts: str = "", *, cause: str = "") -> None:
        super().__init__(f"{message}: {facts}" if facts else message)
        self.message = message
        self.cause = cause or self.cause


@dataclass
class Figures:
    """The five figures of the result line. All but `servers` count from `begin`."""

    seconds: float
    servers: int
    rpcs: int
    bytes: int
    commands: int

    def __str__(self) -> str:
        return f"{self.seconds:4.1f}  {self.servers} {self.rpcs:4d} {self.bytes:7d} {self.commands:4d}"


class Trial:
    """One run of one lab test.

    make       the solution's Make
    seed       a string on which all random choices of the harness depend
    out        called with each line that the lab prints, without its newline
    observer   informed of all events of the trial, if given

    `network` and the methods after it depend on where the servers run, and subclasses can override them. In this class,
    all servers run in this process. With labrun.isolated, each server has its own process.
    """

    def __init__(self, make: MakeRaft, seed: str, out: Callable[[str], None], observer: Observer | None = None) -> None:
        self.make = make
        self.seed = seed
        self.out = out
        self.observer = observer
        self.figures: Figures | None = None  # set by `end`, or by clean-up if the test did not reach `end`
        self.events: list[str] = []  # the log: each method that the test called, with its time
        self.leaked: list[threading.Thread] = []  # threads that could not be ended
        self.threads: Sequence[ThreadFacts] = ()  # the solution's threads at the time when the test failed
        self.self_deadlocks: list[SelfDeadlock] = []  # in the solution, at the time when the test failed
        self.failure: LabFailure | None = None  # the first failure that was found in the background
        self.failed = threading.Event()
        self.wrap_raft: Callable[[Raft], Raft] = lambda rf: rf  # applied to each Raft that the test may call
        self.abandoned: threading.Thread | None = None  # the test's thread, if another one cleans up in its place
        self.clean_up: Callable[[BaseException], None] = lambda e: None  # does what the exception would do there

    def fail_later(self, failure: LabFailure) -> None:
        """Keep a failure that was found in another thread. The next method of Config raises the first such failure."""
        self.failure = self.failure or failure
        self.failed.set()

    def make_config(self, n: int, *, unreliable: bool = False, snapshot: bool = False) -> Config:
        """Return a cluster of n connected servers. With `snapshot`, their services make snapshots (part 2D)."""
        return Config(self, n, unreliable, snapshot)

    def network(self, rng: random.Random) -> labrpc.Network:
        """Return the network for the servers."""
        return labrpc.MakeNetwork(rng, self.observer)

    def service(self, rf: Raft) -> labrpc.Service:
        """Return the RPC handlers of a Raft that Make returned."""
        return labrpc.MakeService(rf)

    def crash(self, rf: Raft) -> bool:
        """Stop a Raft without calling Kill, if this is possible. Return False if Kill must be called."""
        return False

    def places(self, threads: Collection[threading.Thread]) -> list[str]:
        """Describe where the solution's threads are, for the log of a failure. `threads` run in this process."""
        stacks = Stacks(threads)
        self.threads, self.self_deadlocks = stacks.busy(), list(stacks.self_deadlocks())
        return [describe_thread(thread) for thread in self.threads]

    def close(self) -> None:
        """End what `make` has started. Clean-up calls this after the Kills and the end of the network."""

    def evidence(self) -> dict[str, Any]:
        """Return additional fields for the header of the trial's journal."""
        return {}


class Config:
    """A cluster of servers.

    Its methods have the lab's names, and each can raise LabFailure, as the module's docstring says. kvraft.config has a
    subclass for the servers of lab 3.
    """

    _long_delays = True  # whether a Call to an unreachable server can take seconds

    def __init__(self, trial: Trial, n: int, unreliable: bool, snapshot: bool) -> None:
        self._trial = trial
        self._t0 = time.monotonic()
        self._threads_before = set(threading.enumerate())
        self._finished = False
        self._reported: BaseException | None = None  # the last failure that the observer was told of
        self._interrupted = False  # by Ctrl-C
        self._passed = False  # whether the test reached `end` in time
        self._excepthook_before = threading.excepthook
        threading.excepthook = self._thread_died

        self.n = n
        self.rng = random.Random(f"{trial.seed}:config")
        self._observer = trial.observer or NoObserver()  # type: ignore[abstract]  # mypy wants code in its methods
        self._checks = Checks(trial.observer)
        self.net = trial.network(random.Random(f"{trial.seed}:network"))
        self.connected = [False] * n

        self._mu = threading.Lock()  # guards the next four lists
        self.rafts: list[Raft | None] = [None] * n  # None while a server is down
        self._saved: list[Persister | None] = [None] * n
        self._endnames: list[list[str]] = [[] for _ in range(n)]  # new at each start, so old instances cannot send
        self._incarnations = [0] * n  # how often each server was started
        interval = SnapShotInterval if snapshot else None
        self.delays = Delays(self.net, self._endnames, self._note)
        self._services = Services(n, interval, self._apply_failed, self._note, self._observer)
        self._services.pause = self.delays.pause_service
        self._channels: list[ApplyCh] = []
        self._without_kill: list[RaftWithoutKill] = []  # all instances that have no Kill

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
            if isinstance(e, KeyboardInterrupt):
                self._interrupted = True
                self._observer.noted("interrupted by Ctrl-C")
            else:
                self._report(e, background=False)
            self._note(f"the test ends here: {type(e).__name__}; its threads are")
            for line in list_threads(self._trial.places(self._threads())):
                self._note(line)
        self.cleanup()
        if e is None:
            self.check()
            if not self._passed:
                self.checkTimeout()

    def _is_abandoned(self) -> bool:
        return self._trial.abandoned is not None and self._trial.abandoned is threading.current_thread()

    def __repr__(self) -> str:
        return f"<Config of {self.n} servers, connected {self.connected}, at {self.seconds():.2f} s>"

    # --- time, failures and the log ---

    def seconds(self) -> float:
        """Return the time since the cluster was created."""
        return time.monotonic() - self._t0

    def print(self, line: str) -> None:
        """Print a line of the test."""
        self._trial.out(line)

    def fail(self, message: str, facts: str = "") -> NoReturn:
        """End the test with the lab's message and the facts of this run, like Fatalf in Go."""
        failure = LabFailure(message, f"{facts} at {self.seconds():.2f} s" if facts else f"at {self.seconds():.2f} s")
        self._log(f"FAILED {failure}")
        self._report(failure, background=False)
        raise failure

    def check(self) -> None:
        """Raise the first failure that was found in the background, if there is one."""
        if self._trial.failure is not None:
            raise self._trial.failure

    def checkTimeout(self) -> None:
        """Fail the test if it has taken more than 120 s."""
        if self.seconds() > TIME_LIMIT:
            self.fail("test took longer than 120 seconds")

    def checkFinished(self) -> bool:
        """Return whether clean-up has begun. Then helper threads of a test should end."""
        return self._finished

    def _note(self, event: str) -> None:
        """Add a line to the log, and show it to the observer."""
        self._log(event)
        self._observer.noted(event)

    def _log(self, event: str) -> None:
        self._trial.events.append(f"{self.seconds():8.3f} s  {event[:MAX_NOTE]}")

    def _report(self, failure: BaseException, *, background: bool) -> None:
        """Inform the observer of a failure, once."""
        if failure is not self._reported:
            self._reported = failure
            text = str(failure) if isinstance(failure, LabFailure) else describe_exception(failure)
            self._observer.failed(text, background)

    def sleep(self, seconds: float) -> None:
        """Pause. A failure in the background ends the pause and is raised."""
        if seconds < LONG_PAUSE:
            self._trial.failed.wait(seconds)
        else:
            with self._checks.step(f"sleep {seconds:.3g} s"):
                self._trial.failed.wait(seconds)
        self.check()

    def _fail_later(self, failure: LabFailure) -> None:
        self._log(f"FAILED in the background: {failure}")
        self._report(failure, background=True)
        self._trial.fail_later(failure)

    def _apply_failed(self, error: str, facts: str) -> None:
        self._fail_later(LabFailure(error, facts or f"at {self.seconds():.2f} s"))

    def _thread_died(self, args: threading.ExceptHookArgs) -> None:
        """Handle an exception that ended a thread. This is threading.excepthook until clean-up."""
        thread, e = args.thread, args.exc_value
        if thread in self._threads_before:
            self._excepthook_before(args)
            return
        if isinstance(e, Crashed):
            return
        name = thread.name if thread else "unknown"
        if isinstance(e, SystemExit):
            # As always in Python, it ends only its thread. A method that the harness calls must not do this.
            modules = {frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(args.exc_traceback)}
            if not modules.isdisjoint(_CALLERS) and not self._finished and self._trial.failure is None:
                error = f"thread {name!r} called sys.exit({e.code!r}), which ends the whole program in the lab"
                self._fail_later(LabFailure(error, innermost_line(args.exc_traceback), cause="exit"))
        elif isinstance(e, LabFailure):
            self._fail_later(e)
        elif e is not None and (self._trial.failure is None or self._trial.failure.__cause__ is not e):
            what, where = describe_exception(e), innermost_line(args.exc_traceback)
            self._observer.died(_server_of(args.exc_traceback), name, what, where)
            failure = LabFailure(
                f"thread {name!r} died: {what}",
                f"{where}, at {self.seconds():.2f} s",
                cause="memory" if isinstance(e, MemoryError) else "died",
            )
            failure.__cause__ = e
            self._fail_later(failure)

    # --- servers ---

    def start1(self, i: int) -> None:
        """Start server i with its saved state, without connecting it. If it runs, crash it first."""
        self.crash1(i)
        # With new names, an old instance of server i can never send again: only the new ends are enabled from now on.
        self._endnames[i] = [self.randstring(20) for _ in range(self.n)]
        ends = []
        for j, endname in enumerate(self._endnames[i]):
            ends.append(self.net.MakeEnd(endname))
            self.net.Connect(endname, j)

        self._incarnations[i] += 1
        incarnation = self._incarnations[i]
        self._observer.started(i, incarnation, self._endnames[i])
        saves = functools.partial(self._observer.saved, i, incarnation)
        with self._mu:
            saved = self._saved[i]
            persister = self._saved[i] = saved.Copy(saves) if saved else Persister(saves)

        server = labrpc.MakeServer()
        for service in self._make_server(i, incarnation, ends, persister):
            server.AddService(service)
        self.net.AddServer(i, server)
        self._note(f"start {i}")

    def _make_server(
        self, i: int, incarnation: int, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        """Let the solution make server i, and start the service that uses it. Return its RPC handlers."""
        applied, error = self._services.restart(i, persister.ReadSnapshot())
        if error:
            self.fail(error)
        applyCh = ApplyCh()
        self._channels.append(applyCh)
        made = self._trial.make(ends, i, persister, applyCh)
        service = self._trial.service(made)
        check_methods(made)
        if not has_kill(made) and isinstance(service, labrpc.Service):  # and not a proxy for another process
            self._without_kill.append(RaftWithoutKill(made, ends, persister, applyCh))
            made = self._without_kill[-1]
        rf = self._keep_raft(i, incarnation, made)
        threading.Thread(
            target=self._services.run,
            args=(i, incarnation, applied, applyCh, rf),
            name=f"applier of server {i}",
            daemon=True,
        ).start()
        return [service]

    def _keep_raft(self, i: int, incarnation: int, rf: Raft) -> Raft:
        """Let the test use a Raft, and the observer follow it."""
        observed = cast(Raft, _ObservedRaft(self._trial.wrap_raft(rf), i, incarnation, self._observer))
        with self._mu:
            self.rafts[i] = observed
        return observed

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
            self._note(f"crash {i}")
            if not self._trial.crash(rf):
                # Do not hold self._mu here: Kill may wait for a lock of the Raft, and the thread that holds this lock
                # may wait for the applier.
                self._await_kills([self._start_kill(i, rf)])
            self.check()
        with self._mu:
            self.rafts[i] = None

    def connect(self, i: int) -> None:
        """Connect server i with all connected servers, and with itself."""
        self._note(f"connect {i}")
        self._observer.connected(i, True)
        self.connected[i] = True
        for j in range(self.n):
            if self.connected[j]:
                self._enable(i, j, True)
                self._enable(j, i, True)

    def disconnect(self, i: int) -> None:
        """Disconnect server i from all servers."""
        self._note(f"disconnect {i}")
        self._observer.connected(i, False)
        self._cut(i)

    def partition(self, one: Collection[int], other: Collection[int]) -> None:
        """Connect the servers within each of two groups, but not across them. `connect` removes the partition."""
        self._note(f"partition {sorted(one)} from {sorted(other)}")
        for side in (one, other):
            for i in side:
                self._observer.connected(i, True)
                self.connected[i] = True
        for i in {*one, *other}:
            for j in {*one, *other}:
                self._enable(i, j, (i in one) == (j in one))

    def _cut(self, i: int) -> None:
        """Disconnect server i, without a line in the log."""
        self.connected[i] = False
        for j in range(self.n):
            self._enable(i, j, False)
            self._enable(j, i, False)

    def _enable(self, i: int, j: int, enabled: bool) -> None:
        """Set whether server i can send requests to server j."""
        if self._endnames[i]:  # server i has been started
            self.net.Enable(self._endnames[i][j], enabled)

    def setunreliable(self, unrel: bool) -> None:
        """Set whether the network delays and drops messages."""
        self.net.Reliable(not unrel)

    def setlongreordering(self, longrel: bool) -> None:
        """Set whether the network holds back replies, so that others overtake them."""
        self.net.LongReordering(longrel)

    def cleanup(self) -> None:
        """Kill all Rafts, end the network, and end the test's threads. Failures are kept, not raised."""
        if self._finished or self._is_abandoned():
            return
        self._finished = True
        self._observer.ended_trial()
        self._take_figures()
        kills = [self._start_kill(i, rf) for i, rf in enumerate(self.rafts) if rf]
        self.net.Cleanup()
        self.delays.close()
        for channel in self._channels:
            channel.close()
        self._await_kills(kills)
        self._trial.close()
        end_waits(self._left_to_harness())
        leaked = wait_for_threads(self._threads, LEAK_PATIENCE, LEAK_LIMIT)
        try:
            for line in warn_of_leaks(self._should_have_ended(leaked)):  # raises LeakWarning with -W error
                self._note(line)
        finally:
            self._trial.leaked += end_threads(leaked, self._threads) if leaked else []
            threading.excepthook = self._excepthook_before

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Return those of the threads that a Kill of the solution should have ended."""
        return [] if self._without_kill else threads

    def _left_to_harness(self) -> list[threading.Thread]:
        """Return the threads of Rafts without Kill."""
        return self._threads() if self._without_kill else []

    def _start_kill(self, i: int, rf: Raft) -> threading.Thread:
        """Call Kill in a new thread, because it never returns from a Raft with a deadlock."""
        vars(rf)["_killed_by_harness"] = True
        kill = threading.Thread(target=self._kill, args=(i, rf), name=f"Kill of server {i}", daemon=True)
        kill.start()
        return kill

    def _kill(self, i: int, rf: Raft) -> None:
        if has_kill(rf):  # otherwise it has a process of its own, which the trial ends
            rf.Kill()

    def _await_kills(self, kills: list[threading.Thread]) -> None:
        """Wait until the Kills have returned, and fail the test if one does not. After a failure, wait less."""
        is_over = self._interrupted or self._trial.failure is not None
        deadline = time.monotonic() + (LEAK_PATIENCE if is_over else KILL_PATIENCE)
        for kill in kills:
            kill.join(max(0.0, deadline - time.monotonic()))
        stuck = [kill for kill in kills if kill.is_alive()]
        if stuck and not is_over and self._trial.failure is None:
            threads = Stacks(self._threads()).busy()
            places = "\n".join(describe_hang(kill.ident or 0, threads) for kill in stuck)
            self._fail_later(LabFailure(f"Kill has not returned for {KILL_PATIENCE:g} s", places, cause="deadlock"))

    def _threads(self) -> list[threading.Thread]:
        """Return the running threads that were started during this test."""
        return [t for t in threading.enumerate() if t not in self._threads_before]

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
        raise LabFailure("GetState must return (currentTerm, isLeader), an int and a bool", f"server {i}: {state!r}")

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
                        self.fail(f"term {term} has {len(claimants)} (>1) leaders", f"servers {claimants}")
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
            check.result = f"applied by {_servers(count)}"
            return count, command

    def _count_applied(self, index: int) -> tuple[int, Any]:
        self.check()
        applied = self._services.applied(index)
        command = next(iter(applied.values()), None)
        for i, found in applied.items():
            if not equal(command, found):
                commands = f"{describe_command(command)}, {describe_command(found)}"
                facts = f"server {i} applied {short_repr(found)}"
                self.fail(f"committed values do not match: index {index}, {commands}", facts)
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
            self._note(f"wait: index {index}, applied by {_servers(count)}")
            check.result = f"applied by {_servers(count)}"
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
                    check.result = f"index {index}, applied by {_servers(count)}"
                    self._note(f"one({describe_command(cmd)}): {check.result}")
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

    def randstring(self, n: int) -> str:
        """Return n random characters."""
        return "".join(self.rng.choices(string.ascii_letters + string.digits + "-_", k=n))


class _ObservedRaft:
    """A solution's Raft that reports the answers of GetState and Start to the observer.

    All other attributes are read and set on the solution's object.
    """

    def __init__(self, rf: Raft, server: int, incarnation: int, observer: Observer) -> None:
        vars(self).update(_rf=rf, _instance=(server, incarnation), _observer=observer)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._rf, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._rf, name, value)

    def GetState(self) -> Any:
        self._observer.asked(*self._instance)
        state = self._rf.GetState()
        self._observer.said(*self._instance, state)
        return state

    def Start(self, command: Any) -> Any:
        answer = self._rf.Start(command)
        server, incarnation = self._instance
        self._observer.took(server, incarnation, command, answer)
        if not (isinstance(answer, (tuple, list)) and len(answer) == 3):
            raise LabFailure("Start must return (index, term, isLeader)", f"server {server} returned {answer!r}")
        return answer


def check_methods(rf: object) -> None:
    """Raise LabFailure if the result of Make is not a Raft."""
    for method in ("GetState", "Start"):
        if not callable(getattr(rf, method, None)):
            raise LabFailure(f"Make must return a Raft with a method {method}", f"it returned {rf!r}")


def serves_killed_raft(frame: types.FrameType) -> bool:
    """Whether a frame is the service of a Raft that the harness has killed.

    Its call of Snapshot may never return, because it may wait for a thread that has ended. No test waits for this call.
    """
    return frame.f_code is Services.run.__code__ and "_killed_by_harness" in vars(frame.f_locals["rf"])


def _servers(count: int) -> str:
    return "1 server" if count == 1 else f"{count} servers"


def _server_of(tb: types.TracebackType | None) -> int | None:
    """Return the server in whose code an exception was raised, or None if it is unknown."""
    frames = [frame for frame, _ in traceback.walk_tb(tb)]
    return server_at(frames[-1]) if frames else None
