"""Ctrl-C while a world is open.

Python raises KeyboardInterrupt wherever its main thread is. In a world, that may be any of the program's threads, also
one where the exception is swallowed: a pool keeps whatever its functions raise. So here Ctrl-C fails the world. Every
thread notices at its next call of the scheduler, and the main thread raises KeyboardInterrupt. The watchdog stops a
thread that only computes.

A second Ctrl-C is raised in the program's code if the first has not ended the world yet. So is one at a debugger's
prompt, where it has a meaning of its own. If the process already has its own handler for SIGINT, that remains.
"""

import signal
import threading
from collections.abc import Callable
from types import FrameType, TracebackType

from labsim.scheduler.spin_watchdog import hurry, in_debugger


class CtrlC:
    """Handles SIGINT between `begin` and `end`. `end_world` receives the exception that ends the world."""

    def __init__(self, end_world: Callable[[BaseException], None]) -> None:
        self._end_world = end_world
        self._active = False
        self._pressed = False

    def begin(self) -> None:
        if threading.current_thread() is threading.main_thread():
            self._active = signal.getsignal(signal.SIGINT) is signal.default_int_handler
            if self._active:
                signal.signal(signal.SIGINT, self._handle)

    def end(self, error: type[BaseException] | None) -> None:
        """Raise KeyboardInterrupt if Ctrl-C was pressed, unless the `error` that leaves the world already is one."""
        if self._active:
            signal.signal(signal.SIGINT, signal.default_int_handler)
            self._active = False  # a debugger may restore our handler later
        if self._pressed and error is not KeyboardInterrupt:
            raise KeyboardInterrupt

    def _handle(self, number: int, frame: FrameType | None) -> None:
        if self._pressed or not self._active or frame is None or in_debugger(frame):
            signal.default_int_handler(number, frame)
        self._pressed = True
        here = TracebackType(None, frame, frame.f_lasti, frame.f_lineno)  # for pytest, which names the place
        self._end_world(KeyboardInterrupt().with_traceback(here))
        hurry()
