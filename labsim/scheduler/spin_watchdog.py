"""Stop simulated threads that compute without ever calling the scheduler.

The watchdog is one OS thread for the whole process. It starts with the first watched call, and checks whether the
world's event count still changes, and how much CPU time the world's OS thread has used since the last change.
Real time is unsuitable: a loaded machine, a suspended laptop or a user at a debugger's prompt would look like an
endless loop. (Only Linux tells the CPU time of another thread; elsewhere the watchdog uses the time of the
process.) Signals are not used, because pytest-timeout needs them.

When the limit is reached, the world fails with a Spin error that names the thread and its line, and
`interrupt_repeatedly` forces the thread out of its code by raising Interrupts. It does not matter if the thread returns
to the scheduler just then: the world has failed. But no Interrupt may arrive after the call has left the world's code.
So the watchdog calls `interrupt_repeatedly` under a lock, and `watched` takes this lock before it returns.
"""

import contextlib
import sys
import threading
import time
from collections.abc import Callable
from types import FrameType
from typing import Any

from labsim.errors import Spin
from labsim.scheduler.core import Scheduler
from labsim.scheduler.thread_dump import describe_stack, frame_of, frames_of_program, place_in_program
from labsim.scheduler.thread_exit import QUIET, Interrupt, interrupt_repeatedly, post

LIMIT_AFTER_CTRL_C = 0.2  # s
_CHECKS = 8  # until the limit is reached
_DEBUGGERS = frozenset({"IPython", "bdb", "cmd", "code", "debugpy", "ipdb", "pdb", "pudb", "pydevd"})


class _Watchdog:
    def __init__(self) -> None:
        self.interrupting = threading.Lock()  # held while it decides whether to interrupt, and does so
        self.target: tuple[Scheduler, float] | None = None  # what to watch, and the limit in seconds
        self._calls = 0  # of `watch`, so far: they tell apart worlds that use the same Scheduler object
        self._wake = threading.Event()
        self._thread: threading.Thread | None = None

    def watch(self, scheduler: Scheduler, spin: float) -> None:
        self._calls += 1
        self.target = scheduler, spin
        if self._thread is None or not self._thread.is_alive():
            self._thread = threading.Thread(target=self._loop, name="labsim watchdog", daemon=True)
            self._thread.start()
        self._wake.set()

    def hurry(self) -> None:
        """After Ctrl-C, stop a computing thread sooner. Called in the world's own OS thread."""
        if self.target is not None:
            self.target = self.target[0], LIMIT_AFTER_CTRL_C

    def _loop(self) -> None:
        seen: object = None
        since = 0.0
        while True:
            self._wake.clear()
            target = self.target
            if target is None:
                self._wake.wait()
                continue
            scheduler, spin = target
            del target
            state = self._calls, scheduler.events()
            used = _processor_time(scheduler.os_thread)
            if state != seen or (used - since >= spin / 2 and self._is_excused(scheduler)):
                seen, since = state, used
            elif used - since >= spin:
                self._stop(scheduler, spin)
                seen = None
            del scheduler
            self._wake.wait(spin / _CHECKS)  # the next call may have a shorter limit

    def _frame_of(self, scheduler: Scheduler) -> FrameType | None:
        """The running frame of a world, or None if it is no longer watched. `interrupting` keeps the world open."""
        target = self.target
        return frame_of(scheduler.os_thread) if target is not None and target[0] is scheduler else None

    def _is_excused(self, scheduler: Scheduler) -> bool:
        """Whether a debugger or a report on the threads uses the time, and not the program."""
        with self.interrupting:
            frame = self._frame_of(scheduler)
            if in_debugger(frame):
                return True
            while frame is not None:
                if frame.f_code is Scheduler._fail_with_threads.__code__ or scheduler.is_examining(frame):
                    return True
                frame = frame.f_back
            return False

    def _stop(self, scheduler: Scheduler, spin: float) -> None:
        with self.interrupting:
            frame = self._frame_of(scheduler)
            if frame is None:
                return
            self.target = None  # `interrupt_repeatedly` needs to be called only once
            place, source = place_in_program(frame)
            error = Spin(
                f"{scheduler.current.name} has run for {spin:g} s of CPU time at {place}\n"
                f"    {source}\n"
                "without reaching a lock, a sleep, a queue or a clock, so that no other thread could run. A loop "
                "that waits for something must do so with a Condition or an Event, or at least time.sleep. Its "
                "stack:\n\n"
                f"{describe_stack(frame)}"
            )
            error.stack = tuple((f.f_code.co_filename, f.f_lineno, f.f_code.co_name) for f in frames_of_program(frame))
            scheduler.end_world(error)
            del frame  # before `watched` can return: a closed world must leave nothing in memory
            interrupt_repeatedly(scheduler.os_thread)


_watchdog = _Watchdog()
hurry = _watchdog.hurry


def watched(scheduler: Scheduler, spin: float, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
    """Call the function, and fail its world if a thread computes for `spin` seconds without calling the scheduler.

    No Interrupt is under way when this returns or raises.
    """
    scheduler.watched = True
    try:
        _watchdog.watch(scheduler, spin)
        return function(*args, **kwargs)
    finally:
        # An Interrupt may be raised at any call here, so each line is C or a plain store: see
        # labsim.scheduler.thread_exit. One that was scheduled before this thread gets the lock is raised by the time
        # that acquire() returns.
        scheduler.watched = False
        try:
            _watchdog.interrupting.acquire()
        except Interrupt:
            Interrupt.__init__ = QUIET  # type: ignore[method-assign]
            try:
                post(scheduler.os_thread, Interrupt)
            except Interrupt:
                pass
        finally:  # also if Ctrl-C interrupts the lines above
            _watchdog.target = None
            _watchdog.interrupting.release()


def _processor_time(os_thread: int) -> float:
    if sys.platform != "win32" and hasattr(time, "pthread_getcpuclockid"):
        with contextlib.suppress(OSError):
            return time.clock_gettime(time.pthread_getcpuclockid(os_thread))
    return time.process_time()


def in_debugger(frame: FrameType | None) -> bool:
    """Whether a thread is at a debugger's prompt, given its innermost frame."""
    while frame is not None:
        if str(frame.f_globals.get("__name__")).partition(".")[0] in _DEBUGGERS:
            return True
        frame = frame.f_back
    return False
