"""Find a Call that a solution makes while it holds a lock.

calls = LockedCalls()
journal.calls = calls.examine
calls.found    # the first such Call, or None
"""

from __future__ import annotations

import sys
from types import FrameType

from labrpc import Request
from labrpc.harness.stacks.threads import held_at
from labrun.watchers.frame_copies import drop_copies
from labwatch.source.lines import CallSite, Line


class LockedCalls:
    """Looks for a line of the solution that calls another server while it holds a lock.

    Examining a stack takes time, and on real threads every trial pays for it. So of the Calls from one place, only the
    first, second, fourth, eighth and so on are examined.
    """

    def __init__(self) -> None:
        self.found: CallSite | None = None
        self._calls: dict[tuple[int, int], int] = {}  # by place; without a lock, so a Call may be missed

    def examine(self, request: Request, server: int) -> None:
        """Examine a Call by `server`, in the thread that makes it."""
        frame = None if self.found else _caller(sys._getframe(1))
        if frame is None:
            return
        place = id(frame.f_code), frame.f_lasti  # hashing the code object itself would be slow
        calls = self._calls[place] = self._calls.get(place, 0) + 1
        if calls & (calls - 1):
            return
        held = held_at(frame)
        drop_copies(frame)
        if held:
            line = Line(frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_qualname)
            self.found = CallSite(request.method, line, server, held)


def _caller(frame: FrameType | None) -> FrameType | None:
    """The solution's frame that called the network, or None if the harness did, as for isolated servers."""
    while frame is not None and frame.f_globals.get("__name__") != "labrpc":
        frame = frame.f_back
    while frame is not None and frame.f_globals.get("__name__") == "labrpc":
        frame = frame.f_back
    return None if frame is None or frame.f_globals.get("__tracebackhide__") else frame
