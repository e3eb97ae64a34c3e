"""The half of Go's config.go that all labs share. raft/config.py has the other half.

    Cluster   the test as a whole: begin, end, checkTimeout, the network's settings and counts, cleanup
    Group     servers that are each other's peers: start1, crash1, connect, disconnect
    Config    a Cluster that is its own only Group, as in Go. Only part 4B needs the two apart

A test fails in these ways:

- A check that does not hold raises LabFailure. Its message has the lab's own words, then the facts and the time.
- An exception in a thread of the solution, which would end a Go test, is stored. The next method of Config raises it,
  and a method that is waiting stops waiting.
- `end`, each wait and clean-up fail a test that has taken more than 120 s.
- Clean-up fails the test if a Kill has not returned after 10 s.

All random choices of the harness come from `random.Random(f"{seed}:network")` and `random.Random(f"{seed}:config")`.
Tests use the second one, as `cfg.rng`. Times are in seconds, unless a name contains ms.

The pytest plugin extends these classes (labrun.harness), so that it can end a solution's threads and name their lines.
"""

import contextlib
import functools
import itertools
import random
import string
import threading
import time
import types
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, NoReturn, Self

import labrpc
from labrpc.harness.check_events import Checks
from labrpc.harness.failures import FailureKind, LabFailure, describe_exception
from labrpc.harness.instance import Instance, has_kill
from labrpc.harness.links import Links, Routes
from labrpc.harness.observer import TrialObserver
from labrpc.harness.persister import Persister
from labrpc.harness.trial import BaseTrial, Figures, LogLine, LogLineKind, NoteText

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

TIME_LIMIT = 120.0  # s for one test
TIMED_OUT = f"test took longer than {TIME_LIMIT:g} seconds"
KILL_PATIENCE = 10.0  # s after which a Kill that has not returned fails the test
KILL_PATIENCE_AFTER_FAILURE = 1.0  # s
LONG_PAUSE = 0.5  # s from which the observer learns of a pause of the test


class Cluster:
    """The network, the clock and the failures of a test. Each method can raise LabFailure.

    `n` is the size of the first group. A subclass adds and starts its groups inside `_starting`.
    """

    _figures_class = Figures

    def __init__(self, trial: BaseTrial, n: int) -> None:
        trial.host.prepare(n)
        self._trial = trial
        self._observer = trial.observer
        self._checks = Checks(trial.observer)

        self._t0 = time.monotonic()
        self._at_begin: tuple[float, int, int, int] | None = None  # time, RPCs, bytes and commands at `begin`
        self._passed = False  # whether the test reached `end` in time
        self._interrupted = False  # whether Ctrl-C has ended the test
        self._finished = False  # whether clean-up has begun
        self._reported: BaseException | None = None  # the last failure that the observer was told of

        self._threads_before = set(threading.enumerate())
        self._excepthook_before = threading.excepthook
        threading.excepthook = self._thread_died

        self.rng = random.Random(f"{trial.seed}:config")
        self.net = labrpc.MakeNetwork(random.Random(f"{trial.seed}:network"), trial.observer)
        self._routes: Routes = {}
        self._links = Links(self.net, self._observer, self._routes)

        self._groups: list[Group] = []
        self._client_numbers = itertools.count(-1, -1)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, tb: types.TracebackType | None
    ) -> None:
        """Clean up, like Go's `defer cfg.cleanup()`."""
        if e is not None:
            self._note_end(e)
        self.cleanup()
        if e is None:
            self.check()
            if not self._passed:
                self.checkTimeout()

    # --- beginning and end ---

    def begin(self, description: str) -> None:
        """Print the first line of a test, which ends with three dots, and start its figures."""
        self.print(description if description.endswith("...") else f"{description} ...")
        self._note(f"begin {description}", "begin")
        self._passed = False  # a test may have several parts
        self._at_begin = (time.monotonic(), self.rpcTotal(), self.bytesTotal(), self._count_commands())

    def end(self) -> None:
        """Print the lab's result line, unless a failure in the background or the time limit ends the test here."""
        self.check()
        self.checkTimeout()
        self._passed = True
        figures = self._take_figures()
        self._note("end of this part of the test")
        self.print(self._result_line(figures))

    def _result_line(self, figures: Figures) -> str:
        return f"  ... Passed --  {figures}"

    def checkTimeout(self) -> None:
        """Fail the test if it has taken more than 120 s."""
        if self.seconds() > TIME_LIMIT:
            self.fail(TIMED_OUT, kind="no progress")

    def _check_timeout_in_wait(self) -> None:
        """End a test on real threads that still waits at its time limit.

        A simulated world has this limit itself.
        """
        if not self._trial.is_virtual and not self._finished:
            self.checkTimeout()

    def checkFinished(self) -> bool:
        """Return whether clean-up has begun. Then helper threads of a test should end."""
        return self._finished

    def cleanup(self) -> None:
        """Kill all servers, and end the network. `__exit__` then raises any failure, and checks the time limit."""
        if self._finished:
            return
        self._finished = True
        self._observer.ended_trial()
        self._take_figures()
        kills = self._start_all_kills()
        self.net.Cleanup()
        self._release_threads()
        try:
            self._await_end(kills)
        finally:
            threading.excepthook = self._excepthook_before

    # --- steps of a test ---

    def seconds(self) -> float:
        """Return the time since the cluster was created."""
        return time.monotonic() - self._t0

    def print(self, line: str) -> None:
        """Print a line of the test."""
        self._trial.out(line)

    def fail(
        self, message: str, facts: str = "", *, kind: FailureKind = "", cause: str = "", servers: Sequence[int] = ()
    ) -> NoReturn:
        """End the test with the lab's message and the facts of this run, like Fatalf in Go."""
        facts = f"{facts or 'the test failed'} at {self.seconds():.2f} s"
        failure = LabFailure(message, facts, cause=cause, kind=kind, servers=servers)
        self._log(f"FAILED {failure}", "failure")
        self._report(failure, background=False)
        raise failure

    def check(self) -> None:
        """Raise the first failure that was found in the background, if there is one."""
        if self._trial.failure is not None:
            raise self._trial.failure

    def sleep(self, seconds: float) -> None:
        """Pause. A failure in the background ends the pause and is raised. Then check the time limit."""
        if seconds < LONG_PAUSE:
            self._trial.failed.wait(seconds)
        else:
            with self._checks.step(f"sleep {seconds:.3g} s"):
                self._trial.failed.wait(seconds)
        self.check()
        if not self._passed:
            self._check_timeout_in_wait()

    def randstring(self, n: int) -> str:
        """Return n random characters."""
        return "".join(self.rng.choices(string.ascii_letters + string.digits + "-_", k=n))

    # --- the network ---

    def setunreliable(self, unrel: bool) -> None:
        """Set whether the network delays and drops messages."""
        self.net.Reliable(not unrel)

    def setlongreordering(self, longrel: bool) -> None:
        """Set whether the network holds back replies, so that others overtake them."""
        self.net.LongReordering(longrel)

    # --- counting ---

    def rpcTotal(self) -> int:
        """Return how many RPCs were sent, including those to unreachable servers."""
        return self.net.GetTotalCount()

    def bytesTotal(self) -> int:
        """Return the total size of all args and delivered replies, in bytes."""
        return self.net.GetTotalBytes()

    def _count_commands(self) -> int:
        """Return the last figure of the result line, counted from the start of the servers."""
        raise NotImplementedError

    def _take_figures(self) -> Figures:
        t, rpcs, nbytes, commands = self._at_begin or (self._t0, 0, 0, 0)
        figures = self._figures_class(
            seconds=time.monotonic() - t,
            servers=sum(group.n for group in self._groups),
            rpcs=self.rpcTotal() - rpcs,
            bytes=self.bytesTotal() - nbytes,
            commands=self._count_commands() - commands,
        )
        self._trial.figures = self._trial.figures or figures
        return figures

    # --- starting and killing ---

    @contextlib.contextmanager
    def _starting(self) -> Iterator[None]:
        """Clean up if the servers cannot be started, because the test's `with` block has not begun yet."""
        try:
            yield
        except BaseException:
            self.cleanup()
            raise

    def _add[GroupType: Group](self, group: GroupType) -> GroupType:
        """Make a new group known to clean-up and to the observer. Its servers have not been started."""
        group._prepare()
        self._groups.append(group)
        if len(self._groups) == 1:
            self._observer.began_trial(group.n)
        else:
            self._note(f"add {group.name}: servers {list(group.numbers)}", "detail")
        self._observer.added_group(group.numbers, group.name)
        return group

    def _start_all_kills(self) -> list[threading.Thread]:
        """Kill all running servers at the same time, and return the threads that do so."""
        kills = []
        for group in self._groups:
            kills += [self._start_kill(instance, group._kill) for instance in group._instances if instance]
        return kills

    def _start_kill(self, instance: Instance, kill: Callable[[Instance], None]) -> threading.Thread:
        """Call `kill` in a new thread, because it never returns from a server with a deadlock."""
        instance.is_killed = True
        thread = threading.Thread(target=kill, args=(instance,), name=f"Kill of {instance}", daemon=True)
        thread.start()
        return thread

    def _await_kills(self, kills: list[threading.Thread]) -> None:
        """Wait until the Kills have returned, and fail the test if one does not."""
        is_over = self._interrupted or self._trial.failure is not None
        deadline = time.monotonic() + (KILL_PATIENCE_AFTER_FAILURE if is_over else KILL_PATIENCE)
        for kill in kills:
            kill.join(max(0.0, deadline - time.monotonic()))
        if is_over or self._trial.failure is not None:  # an earlier failure is the better explanation
            return
        if stuck := [kill for kill in kills if kill.is_alive()]:
            message = f"Kill has not returned for {KILL_PATIENCE:g} s"
            self._fail_later(LabFailure(message, self._describe_stuck(stuck), cause="deadlock", kind="no return"))

    def _describe_stuck(self, threads: list[threading.Thread]) -> str:
        return ", ".join(thread.name for thread in threads)

    def _release_threads(self) -> None:
        """In clean-up, wake the threads that wait for the harness, such as on applyCh. The network has ended."""

    def _await_end(self, kills: list[threading.Thread]) -> None:
        """In clean-up, wait until the servers have ended."""
        self._await_kills(kills)
        self._trial.host.close()

    # --- the log, and failures in other threads ---

    def _note(self, event: str, kind: LogLineKind = "", server: int | None = None) -> None:
        """Add a line to the log, and show it to the observer."""
        self._log(event, kind, server)
        self._observer.noted(NoteText(event, kind))

    def _log(self, event: str, kind: LogLineKind, server: int | None = None) -> None:
        self._trial.events.append(LogLine(self.seconds(), event, kind, server))

    def _report(self, failure: BaseException, *, background: bool) -> None:
        """Inform the observer of a failure, once."""
        if failure is not self._reported:
            self._reported = failure
            text = str(failure) if isinstance(failure, LabFailure) else describe_exception(failure)
            self._observer.failed(text, background)

    def _fail_later(self, failure: LabFailure) -> None:
        self._log(f"FAILED in the background: {failure}", "failure")
        self._report(failure, background=True)
        self._trial.fail_later(failure)

    def _note_end(self, e: BaseException) -> None:
        """Inform the observer of the exception that ends the test."""
        if isinstance(e, KeyboardInterrupt):
            self._interrupted = True
            self._observer.noted("interrupted by Ctrl-C")
        else:
            self._report(e, background=False)

    def _thread_died(self, args: threading.ExceptHookArgs) -> None:
        """Handle an exception that ended a thread. This is threading.excepthook until clean-up."""
        e, first_failure = args.exc_value, self._trial.failure
        name = args.thread.name if args.thread else "unknown"
        # labrpc reports the errors of a Call itself. They arrive again if the caller does not catch them.
        is_known = first_failure is not None and first_failure.__cause__ is e
        if args.thread in self._threads_before:
            self._excepthook_before(args)
        elif isinstance(e, SystemExit):
            self._thread_exited(name, e)
        elif isinstance(e, LabFailure):
            self._fail_later(e)
        elif e is not None and not is_known:
            failure = self._failure_for(name, e, args.exc_traceback)
            failure.__cause__ = e
            self._fail_later(failure)

    def _thread_exited(self, name: str, e: SystemExit) -> None:
        """Do nothing: as always in Python, `sys.exit` ends only its own thread."""

    def _failure_for(self, name: str, e: BaseException, tb: types.TracebackType | None) -> LabFailure:
        """Return the failure for an exception that has ended the thread with this name."""
        return LabFailure(f"thread {name!r} died: {describe_exception(e)}", f"at {self.seconds():.2f} s", cause="died")


class Group:
    """Servers that are each other's peers. Each lab's subclass says how the solution makes one (`_make_server`).

    n          the number of servers
    connected  whether each server is connected
    name       for messages, such as "group 1"
    numbers    the servers' numbers in the trial, which the log, the observer and the network use

    Methods name a server by its index in the group, which is its `me`. In the first group, that is also its number.
    """

    def __init__(self, cluster: Cluster, n: int, name: str = "") -> None:
        first = sum(group.n for group in cluster._groups)
        self.n: int = n
        self.connected = [False] * n
        self.name = name or f"group {len(cluster._groups)}"
        self.numbers = range(first, first + n)

        self._cluster = cluster
        self._trial: BaseTrial = cluster._trial
        self._observer: TrialObserver = cluster._observer
        self._links: Links = cluster._links
        self._routes: Routes = cluster._routes

        self._mu = threading.Lock()  # guards the next four lists
        self._instances: list[Instance | None] = [None] * n  # None while a server is down
        self._proxies: list[Any] = [None] * n  # the instances as the test calls them
        self._saved: list[Persister | None] = [None] * n
        self._endnames: list[list[str]] = [[] for _ in range(n)]  # new at each start, so old instances cannot send
        self._incarnations = [0] * n  # how often each server was started

    def _prepare(self) -> None:
        """Create the parts that a lab's subclass needs before its servers start."""

    def __repr__(self) -> str:
        return f"<Group of the servers {list(self.numbers)}, connected {self.connected}>"

    # --- starting and crashing ---

    def start1(self, i: int) -> None:
        """Start server i with its saved state, without connecting it. If it runs, crash it first."""
        self.crash1(i)
        number = self.numbers[i]
        ends = self._new_ends(i)
        self._incarnations[i] += 1
        instance = Instance(number, self._incarnations[i])
        self._observer.started(number, instance.incarnation, self._endnames[i])
        persister = self._new_persister(i, instance)

        # For a Raft, this calls Make and starts the applier.
        services = self._make_server(i, instance, ends, persister)

        server = labrpc.MakeServer()
        for service in services:
            server.AddService(service)
        self._cluster.net.AddServer(number, server)
        self._cluster._note(f"start {number}", "start", number)

    def crash1(self, i: int) -> None:
        """Crash server i. Its saved state survives."""
        cluster, number = self._cluster, self.numbers[i]
        if self._instances[i]:
            self._observer.crashed(number)
        self._cut(i)
        # Remove the server before its state is copied. Otherwise a handler could save something afterwards, and reply.
        cluster.net.DeleteServer(number)
        with self._mu:
            saved = self._saved[i]
            if saved:
                self._saved[i] = saved.Copy()  # the old instance keeps the old persister, which is not read again
            instance = self._instances[i]
        if instance:
            cluster._note(f"crash {number}", "crash", number)
            instance.is_killed = True
            has_ended_its_process = self._trial.host.crash(instance.made)  # only a host with one for each server
            if not has_ended_its_process:
                # Without self._mu: Kill may wait for a thread of the solution that waits for the harness.
                cluster._await_kills([cluster._start_kill(instance, self._kill)])
            cluster.check()
        with self._mu:
            self._instances[i] = self._proxies[i] = None

    def _start_all(self) -> None:
        for i in range(self.n):
            self.start1(i)
        for i in range(self.n):
            self.connect(i)

    def _new_ends(self, i: int) -> list[labrpc.ClientEnd]:
        """Make an end from server i to each server. The names are new, so an old instance can never send again."""
        cluster = self._cluster
        for endname in self._endnames[i]:
            del self._routes[endname]
        self._endnames[i] = [cluster.randstring(20) for _ in range(self.n)]
        ends = []
        for receiver, endname in zip(self.numbers, self._endnames[i], strict=True):
            end = cluster.net.MakeEnd(endname)
            end._server_number = self.numbers[i]
            cluster.net.Connect(endname, receiver)
            self._routes[endname] = self.numbers[i], receiver
            ends.append(end)
        return ends

    def _new_persister(self, i: int, instance: Instance) -> Persister:
        """Copy the saved state of server i, so that an old instance cannot overwrite it."""
        saves = functools.partial(self._observer.saved, instance.number, instance.incarnation)
        with self._mu:
            saved = self._saved[i]
            persister = self._saved[i] = saved.Copy(saves) if saved else Persister(saves)
        persister._server_number = instance.number
        return persister

    def _make_server(
        self, i: int, instance: Instance, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        """Let the solution make server i, and `_keep` it. Return its RPC handlers."""
        raise NotImplementedError

    def _keep(self, i: int, instance: Instance, proxy: object) -> None:
        """Let the test use a new instance of server i."""
        with self._mu:
            self._instances[i], self._proxies[i] = instance, proxy

    def _kill(self, instance: Instance) -> None:
        if has_kill(instance.made):  # it is optional
            instance.made.Kill()

    # --- the network ---

    def connect(self, i: int) -> None:
        """Connect server i with all connected servers, with itself, and with clients."""
        self._cluster._note(f"connect {self.numbers[i]}", "connect", self.numbers[i])
        self._connect(i)

    def _connect(self, i: int) -> None:
        """Connect server i, without a line in the log."""
        self._observer.connected(self.numbers[i], True)
        self._set_connected(i, True)
        for j in range(self.n):
            if self.connected[j]:
                self._enable(i, j, True)
                self._enable(j, i, True)

    def disconnect(self, i: int) -> None:
        """Disconnect server i from all servers, and from other groups and their clients."""
        self._cluster._note(f"disconnect {self.numbers[i]}", "disconnect", self.numbers[i])
        self._observer.connected(self.numbers[i], False)
        self._cut(i)

    def partition(self, one: Collection[int], other: Collection[int]) -> None:
        """Connect the servers within each of two sides, but not across them. `connect` removes the partition.

        Clients and other groups reach both sides.
        """
        sides = self._numbers_of(one), self._numbers_of(other)
        self._cluster._note(f"partition {sides[0]} from {sides[1]}")
        self._observer.partitioned(*sides)
        for i in (*one, *other):
            self._observer.connected(self.numbers[i], True)
            self._set_connected(i, True)
        for i in {*one, *other}:
            for j in {*one, *other}:
                self._enable(i, j, (i in one) == (j in one))

    def rpcCount(self, server: int) -> int:
        """Return how many requests have reached the server since its last start."""
        return self._cluster.net.GetCount(self.numbers[server])

    def _numbers_of(self, servers: Collection[int]) -> list[int]:
        return sorted(self.numbers[i] for i in servers)

    def _cut(self, i: int) -> None:
        """Disconnect server i, without a line in the log."""
        self._set_connected(i, False)
        for j in range(self.n):
            self._enable(i, j, False)
            self._enable(j, i, False)

    def _set_connected(self, i: int, yes: bool) -> None:
        self.connected[i] = yes
        self._links.set_connected(self.numbers[i], yes)

    def _enable(self, i: int, j: int, enabled: bool) -> None:
        """Set whether server i can send requests to server j."""
        if self._endnames[i]:  # server i has been started
            self._cluster.net.Enable(self._endnames[i][j], enabled)


class Config(Cluster, Group):
    """n connected servers and their network, like Go's `config`.

    Its constructor is Go's make_config: it makes the network, calls `start1` for each server, and connects them all.
    """

    _long_delays = False  # whether a Call to an unreachable server can take seconds

    def __init__(self, trial: BaseTrial, n: int, unreliable: bool) -> None:
        super().__init__(trial, n)
        Group.__init__(self, self, n)
        self._add(self)
        with self._starting():
            self.setunreliable(unreliable)
            self.net.LongDelays(self._long_delays)
            self._start_all()

    def __repr__(self) -> str:
        return f"<Config of {self.n} servers, connected {self.connected}, at {self.seconds():.2f} s>"
