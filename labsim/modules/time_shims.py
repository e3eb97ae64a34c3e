"""`time.sleep`, clocks and `datetime` in virtual time: replacements for names of the modules `time` and `datetime`."""

from __future__ import annotations

import datetime
import time
from collections.abc import Callable
from typing import Any

from labsim.scheduler.core import SECOND, Scheduler

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

# The clocks begin at unusual values, far from today, so that times of a real clock are easy to recognize.
_MONOTONIC_START = 86_413 * SECOND + 137_000_000
_WALL_START = 1_000_000_007 * SECOND + 137_000_000  # a Sunday in September 2001
CLOCK_STARTS = _MONOTONIC_START / SECOND, _WALL_START / SECOND


def _clock(s: Scheduler, start: int) -> tuple[Callable[[], float], Callable[[], int]]:
    """Return two functions that read a clock, in seconds and in nanoseconds.

    Reading the clock is a scheduling point, so that a loop which polls the clock comes to an end.
    """

    def nanoseconds() -> int:
        s.point("clock")
        return start + s.now()

    return lambda: nanoseconds() / SECOND, nanoseconds


def time_replacements(s: Scheduler) -> dict[str, Any]:
    """Functions for `time`, by name."""

    def sleep(seconds: float) -> None:
        if seconds < 0:
            raise ValueError("sleep length must be non-negative")
        s.point("sleep", seconds)
        s.sleep(int(seconds * SECOND))

    wall, wall_ns = _clock(s, _WALL_START)
    monotonic, monotonic_ns = _clock(s, _MONOTONIC_START)
    cpu, cpu_ns = _clock(s, 0)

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
        "time": wall,
        "time_ns": wall_ns,
    }
    return {name: value for name, value in replaced.items() if hasattr(time, name)}


def datetime_replacements(s: Scheduler) -> dict[str, Any]:
    """Classes for `datetime`, by name.

    They are subclasses of the ordinary classes, with `now` and `today` in virtual time. `isinstance` accepts ordinary
    dates and datetimes as their instances. Their own instances are pickled as ordinary dates and datetimes, because
    `datetime.date` and `datetime.datetime` are the ordinary classes outside the world.
    """

    wall, _ = _clock(s, _WALL_START)

    def is_virtual(cls: type) -> bool:
        return "_real" in vars(cls)  # false for a subclass that the program defines

    class Virtual(type):
        def __instancecheck__(cls, instance: object) -> bool:
            return isinstance(instance, cls._real) if is_virtual(cls) else super().__instancecheck__(instance)

        def __subclasscheck__(cls, other: type) -> bool:
            return issubclass(other, cls._real) if is_virtual(cls) else super().__subclasscheck__(other)

        _real: type

    class FromVirtualClock:
        def __reduce_ex__(self, protocol: Any) -> Any:
            reduced: Any = super().__reduce_ex__(protocol)
            cls, *rest = reduced
            return (cls._real if is_virtual(cls) else cls, *rest)

        @classmethod
        def today(cls: Any) -> Any:
            return cls.fromtimestamp(wall())

    class VirtualDate(FromVirtualClock, datetime.date, metaclass=Virtual):
        _real = datetime.date

    class VirtualDatetime(FromVirtualClock, datetime.datetime, metaclass=Virtual):
        _real = datetime.datetime

        def date(self) -> VirtualDate:
            return VirtualDate(self.year, self.month, self.day)

        @classmethod
        def now(cls, tz: datetime.tzinfo | None = None) -> Any:
            return cls.fromtimestamp(wall(), tz)

        @classmethod
        def utcnow(cls) -> Any:
            return cls.fromtimestamp(wall(), datetime.UTC).replace(tzinfo=None)

    for cls, name in ((VirtualDate, "date"), (VirtualDatetime, "datetime")):
        cls.__name__ = cls.__qualname__ = name
        cls.__module__ = "datetime"
    return {"date": VirtualDate, "datetime": VirtualDatetime}
