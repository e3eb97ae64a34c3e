"""The calls into the solution that have not returned.

The harness notes each call, so that the code that runs the trial can fail a call that hangs
(labrun.run.watchers.hang_watchdog). It need not read any stack while calls return in time.
"""

import threading
from collections.abc import Callable
from dataclasses import dataclass
from types import FrameType
from typing import Any

__tracebackhide__ = True


@dataclass(eq=False)
class OpenCall:
    """One call of a function of the solution."""

    function: str
    thread: int  # the caller's ident
    is_awaited: Callable[[], bool] | None  # whether the call still has to return; None if it always has to
    seconds: float = 0.0  # how long it has taken, as the watchdog counts

    def must_return(self) -> bool:
        return self.is_awaited is None or self.is_awaited()


class OpenCalls:
    """The open calls of one trial."""

    def __init__(self) -> None:
        self._calls: dict[OpenCall, None] = {}  # each access is atomic, so no lock delays a call

    def now(self) -> list[OpenCall]:
        """Return the calls that have to return, the oldest first. Any thread may call this."""
        return [call for call in self._calls.copy() if call.must_return()]

    def run(self, name: str, function: Callable[[], Any], is_awaited: Callable[[], bool] | None = None) -> Any:
        """Call a function of the solution, and note the call until it returns."""
        call = OpenCall(name, threading.get_ident(), is_awaited)
        self._calls[call] = None
        try:
            return function()
        finally:
            del self._calls[call]


def open_call_at(frame: FrameType) -> OpenCall | None:
    """Return the call that a frame of `OpenCalls.run` has noted, also in a simulated world. None for other frames."""
    if frame.f_code.co_qualname == "OpenCalls.run" and frame.f_globals["__name__"] == __name__:
        call: OpenCall = frame.f_locals["call"]
        return call
    return None
