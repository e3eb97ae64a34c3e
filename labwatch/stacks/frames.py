"""Copy the stacks of other threads. No other module of the harness or of the plugin reads their frames.

    frames = copy_frames(thread.ident for thread in threads)

Without the GIL, `frame.f_locals` reads variables that the other thread may be freeing, which can end the process.
So `copy_frames` pauses the other threads there.

A copy takes time from all threads. So make one only for a reason: a failure, a hang, the crash of a server, or a thread
that has computed for long.
"""

import contextlib
import gc
import sys
from collections.abc import Iterable, Iterator
from types import FrameType, TracebackType
from typing import cast

# The process's own lock, also in virtual time, where taking a simulated lock would change the schedule.
pausing = sys.modules["_thread"].RLock()
"""Hold it around a short pause of the garbage collector, so that the end of another thread's pause does not end it."""


class _Copy:
    """The attributes of a frame at one moment."""

    __slots__ = ("f_back", "f_code", "f_globals", "f_lasti", "f_lineno", "f_locals")

    def __init__(self, frame: FrameType, caller: _Copy | None, with_locals: bool) -> None:
        self.f_back = caller
        self.f_code = frame.f_code
        self.f_globals = frame.f_globals
        self.f_lasti = frame.f_lasti
        self.f_lineno = frame.f_lineno
        self.f_locals = dict(frame.f_locals) if with_locals else {}


def copy_frames(idents: Iterable[int | None], *, with_locals: bool = True) -> dict[int, FrameType]:
    """Return a copy of the innermost frame of each of these threads, by ident. Threads that have ended are left out.

    A copy has a frame's `f_code`, `f_lineno`, `f_lasti`, `f_globals` and `f_locals`, and its `f_back` is a copy, too.
    Copied locals keep their objects alive, so leave them out where the lines are enough.
    """
    wanted = set(idents)
    if not wanted:
        return {}
    with pausing, paused_garbage_collector(), _other_threads_paused():
        frames = sys._current_frames()
        stacks = {ident: _stack_from(frame) for ident, frame in frames.items() if ident in wanted}
        frames.clear()  # it contains this frame, and would keep all others alive in a cycle
        return {ident: _copy_stack(stack, with_locals) for ident, stack in stacks.items() if stack}


def traceback_of(ident: int) -> TracebackType | None:
    """Return the traceback that an exception would have if a thread raised it now.

    A traceback cannot contain copies. So read its variables only after the thread has ended, or while it is stuck.
    """
    tb = None
    with pausing, paused_garbage_collector(), _other_threads_paused():
        for frame in _stack_from(sys._current_frames().get(ident)):
            tb = TracebackType(tb, frame, frame.f_lasti, frame.f_lineno or 0)
    return tb


def _stack_from(frame: FrameType | None) -> list[FrameType]:
    """A thread's frames, innermost first, without those of this module."""
    stack = []
    while frame is not None:
        if frame.f_globals is not globals():
            stack.append(frame)
        frame = frame.f_back
    return stack


def _copy_stack(stack: list[FrameType], with_locals: bool) -> FrameType:
    copy = None
    for frame in reversed(stack):
        copy = _Copy(frame, copy, with_locals)
    return cast(FrameType, copy)


@contextlib.contextmanager
def paused_garbage_collector() -> Iterator[None]:
    """Collect no garbage in a block. A collection takes time, and its finalizers can let other threads run."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@contextlib.contextmanager
def _other_threads_paused() -> Iterator[None]:
    """Without the GIL, let each other thread wait before its next instruction. The caller holds `pausing`."""
    if sys._is_gil_enabled():
        yield
        return
    monitoring = sys.monitoring
    tool = next(tool for tool in (4, 3, 5, 2, 1, 0) if monitoring.get_tool(tool) is None)  # 3 and 4 are not reserved
    events = monitoring.events.INSTRUCTION, monitoring.events.PY_UNWIND
    monitoring.use_tool_id(tool, "lab")
    try:
        for event in events:
            monitoring.register_callback(tool, event, _wait_for_copy)
        monitoring.set_events(tool, sum(events))
        yield
    finally:
        monitoring.set_events(tool, 0)
        monitoring.free_tool_id(tool)


def _wait_for_copy(*event: object) -> None:
    with pausing:
        pass
