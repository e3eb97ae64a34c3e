"""Run a test on real threads so that another thread can end it, even while it waits for a lock.

On Linux and macOS, a signal interrupts such a wait in the main thread. The test stays in that thread, because fixtures
and solutions may need it: `signal.signal` and `asyncio.get_event_loop` work nowhere else.

On Windows nothing interrupts the wait, not even Ctrl-C. There the test runs in a thread of its own, which the main
thread can abandon. The same happens on any system if pytest does not run in the main thread.
"""

import contextvars
import signal
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any, Protocol

from labrun.harness.trial import SupervisedTrial
from labwatch.stacks.frames import copy_frames, traceback_of
from labwatch.stacks.leaks import end_threads

__tracebackhide__ = True

POLL = 0.05  # s after which the main thread notices Ctrl-C

Check = Callable[[int, FrameType | None], None]
"""Raises the exception that ends the test, if there is one, given the ident and the frame of the test's thread."""


class Interruptible(Protocol):
    """A way to run a test."""

    def run(self, test: Callable[[], object]) -> None:
        """Call the test. Raises what the test or the Check raises."""

    def interrupt(self) -> None:
        """Have the Check called soon. Any thread may call this."""


def make_interruptible(check: Check, trials: Callable[[], list[SupervisedTrial]]) -> Interruptible:
    """Choose the way to run a test on this system. `trials` returns the trials that the test has begun."""
    if hasattr(signal, "pthread_kill") and threading.current_thread() is threading.main_thread():
        return InMainThread(check)
    return InOwnThread(check, trials)


class InMainThread:
    """Runs a test in the main thread, and interrupts it with a signal."""

    def __init__(self, check: Check) -> None:
        self._check = check
        self._thread = threading.get_ident()
        self._posix: Any = signal  # Windows's module lacks the names that are used here

    def run(self, test: Callable[[], object]) -> None:
        urgent = self._posix.SIGURG  # as in Go's runtime; it is ignored while it has no handler
        before = signal.signal(urgent, lambda number, frame: self._check(self._thread, frame))
        try:
            test()
        finally:
            signal.signal(urgent, before)

    def interrupt(self) -> None:
        self._posix.pthread_kill(self._thread, self._posix.SIGURG)


class InOwnThread:
    """Runs a test in a new thread. If an exception reaches the waiting caller, the caller ends the test."""

    def __init__(self, check: Check, trials: Callable[[], list[SupervisedTrial]]) -> None:
        self._check = check
        self._trials = trials
        self._is_interrupted = False
        self._ended = threading.Event()
        self._error: BaseException | None = None

    def run(self, test: Callable[[], object]) -> None:
        context = contextvars.copy_context()
        name = threading.current_thread().name  # so that messages are the same on all systems
        thread = threading.Thread(target=context.run, args=(self._call, test), name=name, daemon=True)
        thread.start()
        ident = thread.ident or 0
        try:
            while not self._ended.wait(POLL):
                if self._is_interrupted:
                    self._is_interrupted = False
                    self._check(ident, copy_frames([ident], with_locals=False).get(ident))
        except BaseException as error:  # the Check's, Ctrl-C or pytest-timeout's
            self._abandon(thread, error.with_traceback(traceback_of(ident)))
            raise
        if self._error is not None:
            raise self._error

    def interrupt(self) -> None:
        self._is_interrupted = True

    def _call(self, test: Callable[[], object]) -> None:
        try:
            test()
        except BaseException as error:
            self._error = error
        finally:
            self._ended.set()

    def _abandon(self, thread: threading.Thread, error: BaseException) -> None:
        """End the test's thread if that is possible, and clean up in its place."""
        trials = self._trials()
        for trial in trials:
            trial.abandoned = thread
        end_threads([thread], lambda: [thread] if thread.is_alive() else [])
        for trial in reversed(trials):
            trial.clean_up(error)
