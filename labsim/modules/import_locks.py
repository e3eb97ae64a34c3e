"""The locks that keep a world's threads from using a module which another thread is still executing."""

from collections.abc import Iterator
from contextlib import contextmanager

from labsim.scheduler.core import Scheduler
from labsim.scheduler.primitives import ThreadHandle
from labsim.scheduler.simulated_thread import SimThread

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here


class ImportLocks:
    """One lock for each module that a world has executed.

    Each is a ThreadHandle, which is released once, and is no scheduling point afterwards. So the course of a run does
    not depend on which shared modules an earlier world has executed.
    """

    def __init__(self, scheduler: Scheduler, handle_type: type[ThreadHandle]) -> None:
        self._scheduler = scheduler
        self._handle_type = handle_type
        self._locks: dict[str, ThreadHandle] = {}
        self._executors: dict[str, SimThread] = {}  # of the unfinished modules
        self._awaited: dict[SimThread, str] = {}

    @contextmanager
    def executing(self, name: str) -> Iterator[None]:
        """Hold a module's lock in the current thread."""
        lock = self._locks[name] = self._handle_type()
        lock.acquire()
        self._executors[name] = self._scheduler.current
        try:
            yield
        finally:
            self._executors.pop(name, None)
            if len(self._scheduler.threads) > 1:
                lock.release()
            else:  # all later threads follow this one anyway
                self._locks.pop(name, None)

    def wait_for(self, name: str) -> None:
        """Wait until no other thread executes a module. A circular import gets the unfinished one, as in Python."""
        thread = self._scheduler.current
        while name in self._locks and not self._is_circular(name):
            self._awaited[thread] = name
            try:
                self._locks[name].acquire()
            finally:
                self._awaited.pop(thread, None)
            if name not in self._executors:  # otherwise the import has failed, and another thread tries again
                return

    def _is_circular(self, name: str) -> bool:
        """Whether the current thread executes the module, or one that its executor waits for."""
        executor = self._executors.get(name)
        while executor in self._awaited:
            executor = self._executors.get(self._awaited[executor])
        return executor is self._scheduler.current
