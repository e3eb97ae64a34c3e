"""A scheduler that regularly shows an observer which threads wait, since when, and for which thread.

It samples only while no thread can run, so the observer never sees a thread in the middle of its work. It makes the
same choices as the plain Scheduler, which stays free of this bookkeeping. It also counts the wake-ups.
"""

import math
import sys
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labsim.code_origin import is_library
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.primitives import Lock, ThreadHandle
from labsim.scheduler.simulated_thread import SimThread, Waitable
from labsim.scheduler.thread_dump import ThreadState, thread_states

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

PERIOD = SECOND // 20  # between two samples
SHORT_WAIT = SECOND // 100  # a loop with a shorter sleep or timeout wakes more often than it needs to


class ShortWait(NamedTuple):
    """A line of the program that has slept, or waited in vain, for `timeout` ns."""

    file: str
    line: int
    function: str
    timeout: int

    @property
    def place(self) -> tuple[str, int, str]:
        return self.file, self.line, self.function


@dataclass
class WakeUps:
    """How often threads have continued after a wait."""

    total: int = 0
    short: Counter[ShortWait] = field(default_factory=Counter)


@dataclass(eq=False, slots=True)
class Blocked:
    """One wait of a thread. All samples during the wait have the same object."""

    thread: SimThread
    since: float  # s
    is_timed: bool
    sampler: WaitSampler

    @property
    def state(self) -> ThreadState:
        return self.sampler.state_of(self.thread)

    @property
    def awaited(self) -> int | None:
        """The ident of the other thread that has acquired the lock for which this one waits, or that it joins."""
        lock = self.thread.waits_for
        holder = lock._holder if isinstance(lock, Lock) else None
        return None if holder is None or holder is self.thread else holder.number

    @property
    def is_join(self) -> bool:
        return isinstance(self.thread.waits_for, ThreadHandle)


OnWaits = Callable[[Mapping[int, Blocked], float], None]
"""Receives the waits by the idents of their threads, and the time (s) until which all of them last.

The time is infinite in a deadlock. The receiver must not call the scheduler, and so cannot use a lock of the world.
"""


class WaitSampler(Scheduler):
    """Calls `on_waits` once in each PERIOD. The other arguments are those of Scheduler."""

    __slots__ = ("_blocked", "_current_state", "_next_sample", "_on_waits", "wake_ups")

    def __init__(self, on_waits: OnWaits, seed: str, **options: Any) -> None:
        super().__init__(seed, **options)
        self.wake_ups = WakeUps()
        self._on_waits = on_waits
        self._blocked: dict[int, Blocked] = {}
        self._next_sample = PERIOD
        self._current_state: ThreadState | None = None  # during a sample

    def state_of(self, thread: SimThread) -> ThreadState:
        """During a sample, return the state of a thread. The observer's own frames are no part of it."""
        if thread is self.current and self._current_state is not None:
            return self._current_state
        return thread_states([thread], self.current)[0]

    def block(self, on: Waitable | None, timeout: int | None) -> bool:
        me = self.current
        self._blocked[me.number] = Blocked(me, self.now() / SECOND, timeout is not None, self)
        try:
            is_woken = super().block(on, timeout)
        finally:
            self._blocked.pop(me.number, None)
        self.wake_ups.total += 1
        if timeout is not None and timeout < SHORT_WAIT and not is_woken:
            self._count_short_wait(timeout)
        return is_woken

    def _count_short_wait(self, timeout: int) -> None:
        frame = sys._getframe(1)
        while frame.f_back is not None and is_library(frame.f_code.co_filename):
            frame = frame.f_back
        code = frame.f_code
        self.wake_ups.short[ShortWait(code.co_filename, frame.f_lineno, code.co_qualname, timeout)] += 1

    def _wait_for_timer(self) -> None:
        deadline = self._next_deadline()
        if deadline is None or deadline >= self._next_sample:
            self._next_sample = (deadline or 0) + PERIOD
            waits = {ident: wait for ident, wait in self._blocked.items() if not wait.thread.woken}
            (self._current_state,) = thread_states([self.current], self.current)
            self._on_waits(waits, math.inf if deadline is None else deadline / SECOND)
            self._current_state = None
        super()._wait_for_timer()
