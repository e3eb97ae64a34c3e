"""A Cluster that says where the solution's threads are when a test fails, and ends them when it is over.

After the Kills, clean-up waits for the solution's threads. It stops waiting when no thread has ended for one second,
and after five seconds in any case. Threads that still run are leaks. The harness gives a LeakWarning for each line that
they execute, and ends them. Threads that cannot be ended remain in `Trial.leaked`. Clients, and servers without Kill,
get no warning, because the harness ends their threads (labrun.harness.without_kill). Neither does a test that has
failed.
"""

import contextlib
import functools
import threading
import traceback
from collections.abc import Iterator
from types import TracebackType
from typing import Self

from labrpc.harness.config import TIME_LIMIT, Cluster
from labrpc.harness.failures import LabFailure, describe_exception
from labrun.harness.trial import Stalls, SupervisedTrial
from labrun.harness.without_kill import Crasher
from labwatch.stacks.leaks import Crashed, end_threads, end_waits, wait_for_threads, warn_of_leaks
from labwatch.stacks.thread_report import describe_hang
from labwatch.stacks.thread_shortage import explain_thread_shortage, is_thread_shortage
from labwatch.stacks.threads import Stacks, ThreadExit, innermost_line, server_at

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

LEAK_PATIENCE = 1.0  # s without the end of any thread, after which the remaining threads count as leaks
LEAK_LIMIT = 5.0  # s after which they count as leaks in any case: a server that ignores Kill may start new threads


class SupervisedCluster(Cluster):
    """A lab's Config lists this class after the port's Config, so that it takes the place of Cluster."""

    _callers: tuple[str, ...] = ("labrpc.harness.config", "labrun.harness.open_calls")
    """The modules that call the solution's methods."""

    _trial: SupervisedTrial

    def __init__(self, trial: SupervisedTrial, n: int) -> None:
        self._has_ended_early = False  # whether an exception has ended the test
        self._has_lacked_threads = False  # if so, some servers may get no Kill
        self._without_kill: list[Crasher] = []  # one for each instance of a server that has no Kill
        super().__init__(trial, n)

    @functools.cached_property
    def stalls(self) -> Stalls:
        """The delays of the solution's threads. Raises RuntimeError outside virtual time."""
        if self._trial.stalls is None:
            raise RuntimeError("cfg.stalls needs virtual time in one process: use --sim, without --isolate")
        self._trial.stalls.note = self._note
        return self._trial.stalls

    # --- for the watchdog, which cleans up in place of a test that hangs ---

    @contextlib.contextmanager
    def _starting(self) -> Iterator[None]:
        self._trial.clean_up = lambda e: self.cleanup()
        self._trial.overtime = self._overtime
        with super()._starting():
            try:
                yield
            except BaseException as e:
                self._has_ended_early = True
                self._explain_thread_shortage(e)
                raise

    def __enter__(self) -> Self:
        self._trial.clean_up = lambda e: self.__exit__(type(e), e, e.__traceback__)
        return self

    def __exit__(self, kind: type[BaseException] | None, e: BaseException | None, tb: TracebackType | None) -> None:
        if not self._is_abandoned():
            super().__exit__(kind, e, tb)

    def cleanup(self) -> None:
        """Kill all servers, end the network, and end the test's threads. Failures are kept, not raised."""
        if not self._is_abandoned():
            super().cleanup()

    def _is_abandoned(self) -> bool:
        return self._trial.abandoned is not None and self._trial.abandoned is threading.current_thread()

    def _overtime(self) -> float:
        if self._passed or self._finished:
            return 0.0
        return self.seconds() - TIME_LIMIT

    # --- the lines behind a failure ---

    def _note_end(self, e: BaseException) -> None:
        """Also log where the solution's threads are."""
        self._has_ended_early = True
        self._explain_thread_shortage(e)
        super()._note_end(e)
        places = self._trial.places(self._threads())
        for line in self._trial.log_end(self.seconds(), type(e).__name__, places):
            self._observer.noted(line)

    def _thread_exited(self, name: str, e: SystemExit) -> None:
        """Fail the test if a method that the harness has called exits. Any other exit may explain a later failure."""
        is_test_over = self._finished or self._trial.failure is not None
        if is_test_over or isinstance(e, Crashed):
            return
        modules = {frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(e.__traceback__)}
        if modules.isdisjoint(self._callers):
            self._trial.note_exit(ThreadExit.of(e, self.seconds()))
        else:
            error = f"thread {name!r} called sys.exit({e.code!r}), which ends the whole program in the lab"
            self._fail_later(LabFailure(error, innermost_line(e.__traceback__), cause="exit"))

    def _failure_for(self, name: str, e: BaseException, tb: TracebackType | None) -> LabFailure:
        is_out_of_memory = isinstance(e, MemoryError) or is_thread_shortage(e)
        self._explain_thread_shortage(e)
        what, where, server = describe_exception(e), innermost_line(tb), _server_of(tb)
        self._observer.died(server, name, what, where)
        return LabFailure(
            f"thread {name!r} died: {what}",
            f"{self._where_is(server)}{where}, at {self.seconds():.2f} s",
            cause="memory" if is_out_of_memory else "died",
        )

    def _where_is(self, server: int | None) -> str:
        """Return the words that tell a server from those with the same `me`, if there are any."""
        if len(self._groups) > 1:
            for group in self._groups:
                if server in group.numbers:
                    return f"at server {server} of {group.name}, "
        return ""

    def _describe_stuck(self, threads: list[threading.Thread]) -> str:
        busy = Stacks(self._threads()).busy()
        return "\n".join(describe_hang(thread.ident or 0, busy) for thread in threads)

    def _lacks_threads(self, e: BaseException) -> bool:
        """Whether the error says that the solution's process can start no thread. Isolated servers have their own."""
        return is_thread_shortage(e) and not self._trial.is_isolated

    def _explain_thread_shortage(self, e: BaseException) -> None:
        if self._lacks_threads(e):
            self._has_lacked_threads = True
            explain_thread_shortage(e, self._threads(), "the solution")

    # --- ending the solution's threads ---

    def _start_all_kills(self) -> list[threading.Thread]:
        """Return the threads that call Kill. If they cannot start, the harness ends the solution's threads itself."""
        try:
            return super()._start_all_kills()
        except RuntimeError as e:
            if not self._lacks_threads(e):
                raise
            self._explain_thread_shortage(e)
            if self._reported is None:
                self._fail_later(LabFailure("the test cannot call Kill", str(e), cause="died"))
            return []

    def _await_end(self, kills: list[threading.Thread]) -> None:
        if self._trial.stalls:
            self._trial.stalls.stop()  # a stalled thread is no leak
        super()._await_end(kills)
        # After a failure, a server may have got no Kill, and the test's own threads may be in the middle of their work.
        has_failed = self._has_ended_early or self._trial.failure or any(kill.is_alive() for kill in kills)
        end_waits(self._left_to_harness())
        leaked = wait_for_threads(self._threads, LEAK_PATIENCE, LEAK_LIMIT)
        try:
            culprits = [] if has_failed else self._should_have_ended(leaked)
            for line in warn_of_leaks(culprits):  # raises LeakWarning with -W error
                self._note(line)
        finally:
            self._trial.leaked += end_threads(leaked, self._threads) if leaked else []

    def _threads(self) -> list[threading.Thread]:
        """Return the running threads that were started during this test."""
        return [t for t in threading.enumerate() if t not in self._threads_before]

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Return those of the threads that a Kill of the solution should have ended."""
        return [] if self._without_kill or self._has_lacked_threads else threads

    def _left_to_harness(self) -> list[threading.Thread]:
        """Return the threads of servers without Kill, or of those that may have got none."""
        return self._threads() if self._without_kill or self._has_lacked_threads else []


def _server_of(tb: TracebackType | None) -> int | None:
    """Return the server in whose code an exception was raised, or None if it is unknown."""
    frames = [frame for frame, _ in traceback.walk_tb(tb)]
    return server_at(frames[-1]) if frames else None
