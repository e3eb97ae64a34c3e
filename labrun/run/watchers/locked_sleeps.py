"""Find a pause with which a solution keeps an RPC handler or the test from a server's lock.

In virtual time, a released lock goes to the thread that has waited longest, so the trial only gets slower. On real
threads, the sleeper can take the lock again before the others wake up, and they starve.
"""

import functools
from collections.abc import Callable
from typing import NamedTuple

from labrpc import IDLE_NAME
from labsim.scheduler.core import MAIN_THREAD
from labsim.scheduler.simulated_thread import SimThread
from labwatch.source import Source
from labwatch.stacks.threads import held_at

PAUSES = (".sleep", "Event.wait")  # the ends of qualified names. The starter code pauses with an Event


class LockedSleep(NamedTuple):
    file: str
    line: int
    function: str
    lock: str  # such as "Raft.mu"

    def message(self, source: Source) -> str:
        return (
            f"{self.function} sleeps at {source.line(self.file, self.line)} while it holds {self.lock}. On real "
            "threads, the handlers may then wait for seconds. Sleep after releasing the lock"
        )


class LockedSleeps:
    """Keeps the first such sleep of a trial. `is_own` tells from its path whether a file belongs to the solution."""

    def __init__(self, is_own: Callable[[str], bool]) -> None:
        self._is_own = functools.cache(is_own)
        self.found: LockedSleep | None = None

    def examine(self, waiter: SimThread, lock: object, sleeper: SimThread) -> None:
        """Examine a thread that begins to wait for a lock whose holder sleeps."""
        if self.found or not (waiter.number == MAIN_THREAD or waiter.name == IDLE_NAME):
            return
        frame, called = sleeper.frame, ""
        while frame is not None and not self._is_own(frame.f_code.co_filename):
            called, frame = frame.f_code.co_qualname, frame.f_back
        if frame is None or not called.endswith(PAUSES):
            return
        name, of_server, _ = "".join(held_at(frame, only=lock)[:1]).partition(" of server ")
        if of_server:  # a clerk may rightly hold its lock for a whole operation
            self.found = LockedSleep(frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_name, name)
