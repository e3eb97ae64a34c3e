"""Find a Call that a solution makes while it holds a lock.

calls = LockedCalls(solutions.reference_files)
journal.calls.append(calls.examine)
calls.found    # the first such Call, or None
"""

import sys
from collections.abc import Callable, Container
from types import FrameType

from labrpc import Request
from labwatch.source.lines import CallSite, Line
from labwatch.stacks.threads import held_at, is_of_program


class LockedCalls:
    """Looks for a line of the solution that calls another server while it holds a lock.

    Examining a stack takes time, and on real threads every trial pays for it. So of the Calls from one place, only the
    first, second, fourth, eighth and so on are examined.

    `references` returns the paths of reference solutions. A Call in one of them counts for the line that has called it.
    """

    def __init__(self, references: Callable[[], Container[str]] = frozenset) -> None:
        self._references = references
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
        if held:
            self.found = CallSite(request.method, self._own_line(frame), server, held)

    def _own_line(self, frame: FrameType) -> Line:
        references = self._references()
        while frame.f_code.co_filename in references and frame.f_back and is_of_program(frame.f_back):
            frame = frame.f_back
        return Line(frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_qualname)


def _caller(frame: FrameType | None) -> FrameType | None:
    """The solution's frame that called the network, or None if the harness did, as for isolated servers."""
    while frame is not None and frame.f_globals.get("__name__") != "labrpc":
        frame = frame.f_back
    while frame is not None and frame.f_globals.get("__name__") == "labrpc":
        frame = frame.f_back
    return None if frame is None or frame.f_globals.get("__tracebackhide__") else frame
