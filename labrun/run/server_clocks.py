"""A clock for each server, which a test in virtual time can set forward (labrun.labs.service.harness.trial.Clock).

A test cannot tell a student's Raft to begin an election. But if the clock of one server jumps forward, its election
timeout ends at once, whether it polls the clock, counts ticks, or waits with a timeout. The paper's safety does not
depend on clocks, so the jump is legal. A lease does depend on them; the harness has to rule that design out.

A thread belongs to the server that has started it, or whose handler it runs. All code of a server reads the same
clock, because a service may compare a time from its Raft with its own. The harness keeps its own time. A jump shortens
only the waits of the Raft, so that a service's handlers still wait after an election, as if they woke up late.
"""

import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

from labrun.solution.solutions import Solutions
from labsim.code_origin import is_library
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.simulated_thread import SimThread

__tracebackhide__ = True


class ServerClock:
    """The clock of one instance of a server."""

    def __init__(self, scheduler: Scheduler, solutions: Solutions) -> None:
        self._scheduler = scheduler
        self._files = solutions.files
        self._files_of_base = solutions.files_of_base
        self._ahead = 0  # ns

    def run[Result](self, function: Callable[..., Result], *args: Any) -> Result:
        """Call a function as a thread of this server."""
        thread = self._scheduler.current
        before, thread.clock_offset = thread.clock_offset, self._offset
        try:
            return function(*args)
        finally:
            thread.clock_offset = before

    def set_forward(self, seconds: float) -> None:
        """Let time pass for this server alone."""
        self._ahead += int(seconds * SECOND)
        self._scheduler.shorten_waits(int(seconds * SECOND), self._waits_by_this_clock)

    def _offset(self) -> int:
        return self._ahead if self._ahead and _file_of_caller(sys._getframe(1)) in self._files else 0

    def _waits_by_this_clock(self, thread: SimThread) -> bool:
        if thread.clock_offset != self._offset or thread.frame is None:
            return False
        file = _file_of_caller(thread.frame)
        return file is None or file in self._files_of_base  # a threading.Timer waits before it calls the solution


def _file_of_caller(frame: FrameType | None) -> str | None:
    """Return the path of the innermost frame outside the simulator and the libraries."""
    while frame is not None and is_library(frame.f_code.co_filename):
        frame = frame.f_back
    return frame.f_code.co_filename if frame else None
