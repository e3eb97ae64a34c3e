"""The part of a Config that all its groups share: the clock, the network, the log, failures and clean-up.

Clean-up kills all servers, ends the network, and waits for the solution's threads. It stops waiting when no thread has
ended for one second, and after five seconds in any case. Threads that still run are leaks. The harness gives a
LeakWarning for each line that they execute, and ends them. Threads that cannot be ended remain in `Trial.leaked`.
Clients, and servers without Kill, get no warning, because the harness ends their threads (labrpc.harness.without_kill).
Neither does a test that has failed.
"""

import contextlib
import functools
import itertools
import random
import string
import threading
import time
import traceback
import types
from collections.abc import Callable, Iterator, Sequence
from typing import NoReturn, Protocol, Self

from labrpc.harness.check_events import Checks
from labrpc.harness.failures import FailureKind, LabFailure
from labrpc.harness.instance import Instance
from labrpc.harness.links import Links, Routes
from labrpc.harness.stacks.leaks import Crashed, end_threads, end_waits, wait_for_threads, warn_of_leaks
from labrpc.harness.stacks.thread_report import describe_hang
from labrpc.harness.stacks.thread_shortage import explain_thread_shortage, is_thread_shortage
from labrpc.harness.stacks.threads import Stacks, ThreadExit, describe_exception, innermost_line, server_at
from labrpc.harness.trial import TIME_LIMIT as TIME_LIMIT
from labrpc.harness.trial import BaseTrial, Figures, LogLine, LogLineKind, NoteText, Stalls
from labrpc.harness.without_kill import Crasher, threads_of

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

LONG_PAUSE = 0.5  # s from which the observer learns of a pause of the test
KILL_PATIENCE = 10.0  # s after which a Kill that has not returned fails the test
LEAK_PATIENCE = 1.0  # s without the end of any thread, after which the remaining threads count as leaks
LEAK_LIMIT = 5.0  # s after which they count as leaks in any case: a server that ignores Kill may start new threads


class _Group(Protocol):
    """The part of labrpc.harness.group.Group that its cluster uses."""

    n: int
    _name: str
    _numbers: range

    def _prepare(self) -> None: ...

    def _start_kills(self) -> list[threading.Thread]: ...


def describe_timeout(limit: float) -> str:
    return f"test took longer than {limit:g} seconds"


class Cluster:
    """A test's groups of servers, its beginning and its end. Each method can raise LabFailure.

    `n` is the size of the first group. A subclass adds and starts its groups inside `_starting`.
    """

    _figures_class = Figures
    _callers: tuple[str, ...] = ("labrpc.harness.group", "labrpc.harness.instance")
    """The modules that call the solution's methods."""

    def __init__(self, trial: BaseTrial, n: int) -> None:
        trial.host.prepare(n)
        self._trial = trial
        self._observer = trial.observer
        self._checks = Checks(trial.observer)

        trial.time_limit = self._time_limit()
        self._t0 = time.monotonic()
        self._at_begin: tuple[float, int, int, int] | None = None  # time, RPCs, bytes and commands at `begin`
        self._passed = False  # whether the test reached `end` in time
        self._interrupted = False  # whether Ctrl-C has ended the test
        self._finished = False  # whether clean-up has begun
        self._has_ended_early = False  # whether any exception has ended it
        self._has_lacked_threads = False  # if so, some servers may get no Kill
        self._reported: BaseException | None = None  # the last failure that the observer was told of

        self._test_thread = threading.get_ident()
        self._threads_before = set(threading.enumerate())
        self._excepthook_before = threading.excepthook
        threading.excepthook = self._thread_died

        self.rng = random.Random(f"{trial.seed}:config")
        self.net = trial.network(random.Random(f"{trial.seed}:network"))
        self._routes: Routes = {}
        self._links = Links(self.net, self._observer, self._routes)

        self._groups: list[_Group] = []
        self._numbers_of_groups: list[range] = []
        self._client_numbers = itertools.count(-1, -1)
        self._client_crashers: list[Crasher] = []
        self._without_kill: list[Crasher] = []  # one for each instance of a server that has no Kill
        self._client_operations = 0  # calls of the test into clients that have returned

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
        if self.seconds() > self._time_limit():
            self.fail(describe_timeout(self._time_limit()), kind="no progress")

    def _check_timeout_in_wait(self) -> None:
        """End a test on real threads that still waits at its time limit.

        A simulated world has this limit itself.
        """
        if not self._trial._in_virtual_time and not self._finished:
            self.checkTimeout()

    def _overtime(self) -> float:
        has_own_limit = getattr(self.checkTimeout, "__func__", None) is not Cluster.checkTimeout
        if self._passed or self._finished or has_own_limit:
            return 0.0
        return self.seconds() - self._time_limit()

    def _time_limit(self) -> float:
        return TIME_LIMIT

    def checkFinished(self) -> bool:
        """Return whether clean-up has begun. Then helper threads of a test should end."""
        return self._finished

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

    @functools.cached_property
    def stalls(self) -> Stalls:
        """The delays of the solution's threads. Raises RuntimeError outside virtual time."""
        if self._trial.stalls is None:
            raise RuntimeError("cfg.stalls needs virtual time in one process: use --sim, without --isolate")
        self._trial.stalls.note = self._note
        return self._trial.stalls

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
        return self._client_operations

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

    # --- groups ---

    def _number_group(self, n: int) -> range:
        """Return the numbers of the n servers of a new group."""
        first = self._numbers_of_groups[-1].stop if self._numbers_of_groups else 0
        self._numbers_of_groups.append(range(first, first + n))
        return self._numbers_of_groups[-1]

    @contextlib.contextmanager
    def _starting(self) -> Iterator[None]:
        """Clean up if the servers cannot be started, because the test's `with` block has not begun yet."""
        self._trial.clean_up = lambda e: self.cleanup()
        self._trial.overtime = self._overtime
        try:
            yield
        except BaseException as e:
            self._has_ended_early = True
            self._explain_thread_shortage(e)
            self.cleanup()
            raise

    def _add[GroupType: _Group](self, group: GroupType) -> GroupType:
        """Make a new group known to clean-up and to the observer. Its servers have not been started."""
        group._prepare()
        self._groups.append(group)
        if len(self._groups) == 1:
            self._observer.began_trial(group.n)
        else:
            self._note(f"add {group._name}: servers {list(group._numbers)}", "detail")
        self._observer.added_group(group._numbers, group._name)
        return group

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
            if not modules.isdisjoint(self._callers) and not self._finished and self._trial.failure is None:
                error = f"thread {name!r} called sys.exit({e.code!r}), which ends the whole program in the lab"
                self._fail_later(LabFailure(error, innermost_line(args.exc_traceback), cause="exit"))
            elif not self._finished and self._trial.failure is None:
                self._trial.note_exit(ThreadExit.of(e, self.seconds()))
        elif isinstance(e, LabFailure):
            self._fail_later(e)
        elif e is not None and (self._trial.failure is None or self._trial.failure.__cause__ is not e):
            is_out_of_memory = isinstance(e, MemoryError) or is_thread_shortage(e)
            self._explain_thread_shortage(e)
            what, where = describe_exception(e), innermost_line(args.exc_traceback)
            server = _server_of(args.exc_traceback)
            self._observer.died(server, name, what, where)
            failure = LabFailure(
                f"thread {name!r} died: {what}",
                f"{self._where_is(server)}{where}, at {self.seconds():.2f} s",
                cause="memory" if is_out_of_memory else "died",
            )
            failure.__cause__ = e
            self._fail_later(failure)

    def _lacks_threads(self, e: BaseException) -> bool:
        """Whether the error says that the solution's process can start no thread. Isolated servers have their own."""
        return is_thread_shortage(e) and self._trial.host is self._trial

    def _explain_thread_shortage(self, e: BaseException) -> None:
        if self._lacks_threads(e):
            self._has_lacked_threads = True
            explain_thread_shortage(e, self._threads(), "the solution")

    def _where_is(self, server: int | None) -> str:
        """Return the words that tell a server from those with the same `me`, if there are any."""
        group = next((group for group in self._groups if server in group._numbers), None)
        return f"at server {server} of {group._name}, " if group and len(self._groups) > 1 else ""

    def _note_end(self, e: BaseException) -> None:
        """Log the exception that ends the test, and where the solution's threads are."""
        self._has_ended_early = True
        if isinstance(e, KeyboardInterrupt):
            self._interrupted = True
            self._observer.noted("interrupted by Ctrl-C")
        else:
            self._explain_thread_shortage(e)
            self._report(e, background=False)
        places = self._trial.host.places(self._threads())
        for line in self._trial.log_end(self.seconds(), type(e).__name__, places):
            self._observer.noted(line)

    # --- clean-up ---

    def cleanup(self) -> None:
        """Kill all servers, end the network, and end the test's threads. Failures are kept, not raised."""
        if self._finished or self._is_abandoned():
            return
        self._finished = True
        self._observer.ended_trial()
        self._take_figures()
        kills = self._start_all_kills()
        self.net.Cleanup()
        self._release_threads()
        if self._trial.stalls:
            self._trial.stalls.stop()  # a stalled thread is no leak
        self._await_kills(kills)
        # After a failure, a server may have got no Kill, and the test's own threads may be in the middle of their work.
        has_failed = self._has_ended_early or self._trial.failure or any(kill.is_alive() for kill in kills)
        self._trial.host.close()
        end_waits(self._left_to_harness())
        leaked = wait_for_threads(self._threads, LEAK_PATIENCE, LEAK_LIMIT)
        try:
            culprits = [] if has_failed else self._should_have_ended(leaked)
            for line in warn_of_leaks(culprits):  # raises LeakWarning with -W error
                self._note(line)
        finally:
            self._trial.leaked += end_threads(leaked, self._threads) if leaked else []
            threading.excepthook = self._excepthook_before

    def _start_all_kills(self) -> list[threading.Thread]:
        """Return the threads that call Kill. If they cannot start, the harness ends the solution's threads itself."""
        try:
            return [kill for group in self._groups for kill in group._start_kills()]
        except RuntimeError as e:
            if not self._lacks_threads(e):
                raise
            self._explain_thread_shortage(e)
            if self._reported is None:
                self._fail_later(LabFailure("the test cannot call Kill", str(e), cause="died"))
            return []

    def _start_kill(self, instance: Instance, kill: Callable[[Instance], None]) -> threading.Thread:
        """Call `kill` in a new thread, because it never returns from a server with a deadlock."""
        instance.is_killed = True
        thread = threading.Thread(target=kill, args=(instance,), name=f"Kill of {instance}", daemon=True)
        thread.start()
        return thread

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
            self._fail_later(
                LabFailure(f"Kill has not returned for {KILL_PATIENCE:g} s", places, cause="deadlock", kind="no return")
            )

    def _threads(self) -> list[threading.Thread]:
        """Return the running threads that were started during this test."""
        return [t for t in threading.enumerate() if t not in self._threads_before]

    def _release_threads(self) -> None:
        """Let the threads go on that wait for the harness, and those of clients end. The network has ended."""
        for crasher in self._client_crashers:
            crasher.crash()

    def _is_abandoned(self) -> bool:
        return self._trial.abandoned is not None and self._trial.abandoned is threading.current_thread()

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Return those of the threads that a Kill of the solution should have ended."""
        if self._without_kill or self._has_lacked_threads:
            return []
        of_clients = threads_of(self._client_crashers) if self._client_crashers else []
        return [thread for thread in threads if thread not in of_clients]

    def _left_to_harness(self) -> list[threading.Thread]:
        """Return the threads of servers without Kill, or of those that may have got none."""
        return self._threads() if self._without_kill or self._has_lacked_threads else []


def _server_of(tb: types.TracebackType | None) -> int | None:
    """Return the server in whose code an exception was raised, or None if it is unknown."""
    frames = [frame for frame, _ in traceback.walk_tb(tb)]
    return server_at(frames[-1]) if frames else None
