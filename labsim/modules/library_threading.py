"""Locks and thread-local data for installed libraries, which work with both real and simulated threads.

A library belongs to the process, and imports the real `threading`. But it may call the program while it holds a lock,
as loguru calls a sink, and another simulated thread may run there. A real lock would then block the whole world.

These locks are no scheduling points while they are free. A library keeps its caches from one world to the next, so the
number of its acquires must not change the course of a run.
"""

import _thread
import functools
import importlib.util
import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary

from labsim.code_origin import is_library
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.primitives import UNORDERED
from labsim.scheduler.simulated_thread import SimThread

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

_scheduler: Scheduler | None = None  # of the open world
_is_program: Callable[[str], bool] | None = None
_own_modules: set[str] = set()  # of the process, such as pytest or a debugger, which keep the real classes


@contextmanager
def libraries_adapted(
    scheduler: Scheduler | None = None, is_program: Callable[[str], bool] | None = None
) -> Iterator[None]:
    """Let libraries find this module's `Lock`, `RLock` and `local` in `threading`.

    Use it without a scheduler while a program runs on real threads, if a later world may meet the same libraries.
    `is_program` tells from a path whether an installed file is no library.
    """
    global _scheduler, _is_program
    if not _own_modules:
        _own_modules.update(sys.modules)
    before = _scheduler, _is_program, type(threading)
    _scheduler = scheduler or _scheduler
    _is_program = is_program or _is_program
    threading.__class__ = _Threading
    try:
        yield
    finally:
        _scheduler, _is_program, threading.__class__ = before


def _is_adapted(caller: FrameType) -> bool:
    while caller.f_back is not None and caller.f_globals.get("__name__") == "logging":
        caller = caller.f_back  # it makes the lock of a library's handler
    package = str(caller.f_globals.get("__name__")).partition(".")[0]
    if package in _own_modules or package in sys.stdlib_module_names:
        return False
    path = caller.f_code.co_filename
    if not is_library(path) or not os.path.isabs(path):
        return False
    return _is_program is None or not _is_program(path)


def _scheduler_of_caller() -> Scheduler | None:
    """The open world's scheduler, or None in a real thread."""
    scheduler = _scheduler
    if scheduler is not None and scheduler.os_thread == _thread.get_ident():
        return scheduler
    return None


class _Identity:
    """Stands for a simulated thread, whose own object has no `__dict__` for `local` to write to."""


_identities: WeakKeyDictionary[SimThread, _Identity] = WeakKeyDictionary()


def _current_thread() -> object:
    scheduler = _scheduler_of_caller()
    if scheduler is None or scheduler.current is scheduler.main:
        return threading.current_thread()
    return _identities.setdefault(scheduler.current, _Identity())


class Lock:
    """A real lock, which simulated threads pass on to each other."""

    made = None  # both for the world's observer, as in labsim.scheduler.primitives.Lock
    order = UNORDERED

    def __init__(self) -> None:
        self._at_fork_reinit()

    def _at_fork_reinit(self) -> None:
        self._real = _thread.allocate_lock()
        self._holder: SimThread | None = None
        self._waiters: deque[SimThread] = deque()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        scheduler = _scheduler_of_caller()
        if scheduler is None:
            return self._real.acquire(blocking, timeout)
        # A thread that holds the lock itself waits for a signal from one of the library's real threads.
        if blocking and self._holder not in (None, scheduler.current):
            acquired = self._wait(scheduler, timeout)
        else:
            acquired = self._real.acquire(blocking, timeout)
        if acquired:
            self._holder = scheduler.current
            if scheduler.observer is not None:
                scheduler.observer.acquired(self)
        return acquired

    def _wait(self, scheduler: Scheduler, timeout: float) -> bool:
        thread = scheduler.current
        self._waiters.append(thread)
        try:
            return scheduler.block(self, None if timeout < 0 else int(timeout * SECOND))
        except BaseException:  # the world is over, and the next one needs the lock
            if thread in self._waiters:
                self.forget(thread)
            elif self._holder is thread:
                Lock.release(self)
            raise

    def forget(self, thread: SimThread) -> None:
        self._waiters.remove(thread)

    def release(self) -> None:
        scheduler = _scheduler_of_caller()
        if scheduler is not None and not scheduler.over:
            if scheduler.observer is not None:
                scheduler.observer.released(self)
            if self._waiters:
                self._holder = self._waiters.popleft()
                scheduler.wake(self._holder, signalled=False)
                return
        self._holder = None
        self._real.release()

    def locked(self) -> bool:
        return self._real.locked()

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()


class RLock(Lock):
    """A lock that its owner can acquire again."""

    def _at_fork_reinit(self) -> None:
        super()._at_fork_reinit()
        self._owner: object = None
        self._count = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if not self._is_owned() and not super().acquire(blocking, timeout):
            return False
        self._owner = _current_thread()
        self._count += 1
        return True

    def release(self) -> None:
        if not self._is_owned():
            raise RuntimeError("cannot release un-acquired lock")
        self._count -= 1
        if not self._count:
            self._owner = None
            super().release()

    # For a Condition, which releases all levels while it waits.

    def _is_owned(self) -> bool:
        return self._owner is _current_thread()

    def _release_save(self) -> int:
        count = self._count
        self._count = 1
        self.release()
        return count

    def _acquire_restore(self, count: int) -> None:
        self.acquire()
        self._count = count


@functools.cache
def _local() -> Any:
    """The standard library's `local` in Python, with separate data for each simulated thread."""
    spec: Any = importlib.util.find_spec("_threading_local")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    vars(module)["current_thread"] = _current_thread
    return module.local


_REPLACEMENTS: dict[str, Callable[[], type]] = {"Lock": lambda: Lock, "RLock": lambda: RLock, "local": _local}


class _Threading(ModuleType):
    """The class of the real `threading`. Properties would not do: Python 3.14 skips them in code that runs often."""

    def __getattribute__(self, name: str) -> Any:
        if name in _REPLACEMENTS and _is_adapted(sys._getframe(1)):
            return _REPLACEMENTS[name]()
        return ModuleType.__getattribute__(self, name)
