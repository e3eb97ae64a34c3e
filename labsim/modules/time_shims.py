"""`time.sleep`, clocks and `datetime` in virtual time."""

import datetime
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from types import MethodType
from typing import Any

from labsim.code_origin import is_in_world
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.interpreter import set_in_builtin_class

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

# The clocks begin at unusual values, far from today, so that times of a real clock are easy to recognize.
_MONOTONIC_START = 86_413 * SECOND + 137_000_000
_WALL_START = 1_000_000_007 * SECOND + 137_000_000  # a Sunday in September 2001
CLOCK_STARTS = {"monotonic": _MONOTONIC_START / SECOND, "time": _WALL_START / SECOND}  # by the function that reads each
_WALL_STEP = 120  # ns by which two floats differ at the wall clock's size


def _clock_ns(s: Scheduler, start: int, step: int = 1) -> Callable[[], int]:
    """Return a function that reads a clock in nanoseconds.

    Computing takes no virtual time, but a program may divide by the time between two readings, or sort by them. So each
    reading of this function is at least `step` ns after the last one.
    """
    last = -step

    def read() -> int:
        nonlocal last
        s.note_clock_read()
        last = max(s.now(), last + step)
        offset = s.current.clock_offset
        return start + last + (offset() if offset else 0)

    return read


def _clock(s: Scheduler, start: int) -> Callable[[], float]:
    """Like `_clock_ns`, in seconds."""
    read = _clock_ns(s, start, _WALL_STEP if start == _WALL_START else 1)
    return lambda: read() / SECOND


def time_replacements(s: Scheduler) -> dict[str, Any]:
    """Functions for `time`, by name."""

    def sleep(seconds: float) -> None:
        if seconds < 0:
            raise ValueError("sleep length must be non-negative")
        s.point("sleep", seconds)
        s.sleep(int(seconds * SECOND))

    monotonic, cpu = _clock(s, _MONOTONIC_START), _clock(s, 0)
    wall_ns, monotonic_ns, cpu_ns = _clock_ns(s, _WALL_START), _clock_ns(s, _MONOTONIC_START), _clock_ns(s, 0)
    wall = _clock(s, _WALL_START)  # only for texts, so that printing one does not move `time.time()`

    # Some of these clocks exist only on POSIX. -1 stands for a missing one.
    clocks = ("CLOCK_REALTIME", "CLOCK_PROCESS_CPUTIME_ID", "CLOCK_THREAD_CPUTIME_ID")
    realtime, of_process, of_thread = (getattr(time, name, -1) for name in clocks)

    def clock_gettime_ns(clock: int) -> int:
        if clock in (of_process, of_thread):
            return cpu_ns()
        return wall_ns() if clock == realtime else monotonic_ns()

    replaced: dict[str, Any] = {
        "asctime": lambda t=None: time.asctime(time.localtime(wall()) if t is None else t),
        "clock_gettime": lambda clock: clock_gettime_ns(clock) / SECOND,
        "clock_gettime_ns": clock_gettime_ns,
        "ctime": lambda secs=None: time.ctime(wall() if secs is None else secs),
        "gmtime": lambda secs=None: time.gmtime(wall() if secs is None else secs),
        "localtime": lambda secs=None: time.localtime(wall() if secs is None else secs),
        "monotonic": monotonic,
        "monotonic_ns": monotonic_ns,
        "perf_counter": monotonic,
        "perf_counter_ns": monotonic_ns,
        "process_time": cpu,
        "process_time_ns": cpu_ns,
        "pthread_getcpuclockid": lambda thread_id: of_thread,  # the C function would use thread_id as an address
        "sleep": sleep,
        "strftime": lambda format, t=None: time.strftime(format, time.localtime(wall()) if t is None else t),
        "thread_time": cpu,
        "thread_time_ns": cpu_ns,
        "time": _clock(s, _WALL_START),
        "time_ns": wall_ns,
    }
    return {name: value for name, value in replaced.items() if hasattr(time, name)}


def process_times(s: Scheduler) -> os.times_result:
    """`os.times`, in virtual time."""
    return os.times_result((_clock(s, 0)(), 0.0, 0.0, 0.0, _clock(s, _MONOTONIC_START)()))


@contextmanager
def virtual_datetime(s: Scheduler) -> Iterator[None]:
    """Let `now`, `utcnow` and `today` of the ordinary classes read the virtual clock, for the modules of a world.

    Subclasses would not do: encoders and validators recognize values and annotations by their exact class.
    """
    wall = _clock(s, _WALL_START)

    def today(cls: Any) -> Any:
        return cls.fromtimestamp(wall())

    def now(cls: Any, tz: datetime.tzinfo | None = None) -> Any:
        return cls.fromtimestamp(wall(), tz)

    def utcnow(cls: Any) -> Any:
        return now(cls, datetime.UTC).replace(tzinfo=None)

    with ExitStack() as restore:
        for cls, function in ((datetime.date, today), (datetime.datetime, now), (datetime.datetime, utcnow)):
            name = function.__name__
            original = vars(cls)[name]
            restore.callback(set_in_builtin_class, cls, name, original)
            set_in_builtin_class(cls, name, _ClockMethod(original, function))
        yield


class _ClockMethod:
    """A class method that is virtual if a world's module looks it up, even if a library calls it later."""

    def __init__(self, original: Any, virtual: Callable[..., Any]) -> None:
        self._original = original
        self._virtual = virtual

    def __get__(self, instance: object, cls: type) -> Any:
        caller = sys._getframe(1)
        if caller.f_back is not None and caller.f_globals.get("__package__") == "labsim.race":
            caller = caller.f_back  # the hook that replaces `getattr`
        if is_in_world(caller):
            return MethodType(self._virtual, cls)
        return self._original.__get__(instance, cls)
