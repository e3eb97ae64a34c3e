"""The `logging` of a world, whose calls leave the schedule as it is.

A student adds a line of logging to see why a seed fails. If that line passed a scheduling point, all later steps would
move, and the failure would often be gone. So the module's locks and its clock are no scheduling points here, and cost
no virtual time: logging is like `print`.

The program's own code keeps its scheduling points when `logging` calls it, as in a `__str__` that takes a lock. Another
thread may then find a handler's lock taken, and waits for it as usual.

A loop that polls a field and only logs would then never let another thread run. So after very many calls in a row,
logging gets its scheduling points back for the rest of the world.
"""

import atexit
import logging
import time
from contextlib import AbstractContextManager, nullcontext
from types import SimpleNamespace
from typing import Any, ClassVar

from labsim.modules.pickling import make_picklable
from labsim.scheduler.core import Scheduler
from labsim.scheduler.primitives import UNORDERED, RLock

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

MAX_CALLS_IN_A_ROW = 10_000  # of the locks and the clock, without a scheduling point; one line makes about five


def patch_logging(module: Any, scheduler: Scheduler) -> None:
    """Adapt a world's copy of `logging`. Its root logger passes all records on to the process's.

    The world needs a root logger of its own: `logging.basicConfig` does nothing if the root logger has handlers
    already, and pytest adds some to the process's.
    """
    atexit.unregister(module.shutdown)  # it would keep the world until the process ends
    module.root.parent = logging.root
    module.root.setLevel(logging.root.level)
    make_picklable(module, module.Filter, module.Logger, module.LoggerAdapter, module.LogRecord)
    calls = _Calls(scheduler)
    module.time = _unscheduled_clock(module.time, calls)
    lock_class = type("RLock", (_UnscheduledLock,), {"_scheduler": scheduler, "_calls": calls, "__slots__": ()})
    register_lock = module._register_at_fork_reinit_lock

    def create_lock(handler: Any) -> None:
        is_programs = not type(handler).__module__.startswith("logging")  # such a handler may guard data of its own
        handler.lock = lock_class(orders_threads=is_programs)
        register_lock(handler)

    module._lock = lock_class(orders_threads=False)
    module.Handler.createLock = create_lock
    module.lastResort.createLock()


class _Calls:
    """The calls of logging's locks and clock in one world."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._events = 0  # of the scheduler, at the last call
        self._in_a_row = 0

    def unscheduled(self) -> AbstractContextManager[None]:
        """Return the context for one call."""
        if self._in_a_row > MAX_CALLS_IN_A_ROW:
            return nullcontext()
        if self._scheduler.events() != self._events:
            self._events = self._scheduler.events()
            self._in_a_row = 0
        self._in_a_row += 1
        return self._scheduler.unscheduled()


def _unscheduled_clock(virtual_time: Any, calls: _Calls) -> SimpleNamespace:
    """Return the module `time` with the world's wall clock, which is read without a scheduling point."""

    def time_ns() -> int:
        with calls.unscheduled():
            now: int = virtual_time.time_ns()
            return now

    return SimpleNamespace(**vars(time) | {"time_ns": time_ns, "time": lambda: time_ns() / 1e9})


class _UnscheduledLock(RLock):
    """A lock that has scheduling points only while threads compete for it."""

    __slots__ = ()

    _calls: ClassVar[_Calls]

    def __init__(self, *, orders_threads: bool) -> None:
        with self._calls.unscheduled():
            super().__init__()
        self.made = None  # like the library's other locks, it has no name in reports of races
        if not orders_threads:
            self.order = UNORDERED

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._holder is not None and not self._is_owned():
            return super().acquire(blocking, timeout)
        with self._calls.unscheduled():
            return super().acquire(blocking, timeout)

    __enter__ = acquire

    def release(self) -> None:
        if self._waiters:
            return super().release()
        with self._calls.unscheduled():
            super().release()
