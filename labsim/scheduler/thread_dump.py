"""Where simulated threads are in the program. Frames of labsim and of libraries are left out."""

import linecache
import os
import sys
from collections.abc import Callable, Iterable, Iterator
from types import CodeType, FrameType
from typing import NamedTuple

from labsim.code_origin import LABSIM, is_library
from labsim.scheduler.simulated_thread import SimThread

_BOUNDARIES: list[CodeType] = []
"""The code of the functions that `boundary` has marked."""


def boundary[F: Callable[..., object]](function: F) -> F:
    """Mark a function through which the process calls into a world. Its callers do not belong to the program."""
    _BOUNDARIES.append(function.__code__)
    return function


def frame_of(os_thread: int) -> FrameType | None:
    """The innermost frame of the open world's OS thread. Other threads call this only if it has computed for long.

    The caller may follow `f_back`, but must not read `f_locals`.
    """
    return sys._current_frames().get(os_thread)


def frames_of_program(frame: FrameType | None) -> list[FrameType]:
    """The program's own frames, innermost first, given a thread's innermost frame."""
    return [f for f in _frames_from(frame) if not is_library(f.f_code.co_filename)]


def place_in_program(frame: FrameType | None) -> tuple[str, str]:
    """The innermost place in the program, as `file:line in function`, and its source line."""
    frames = frames_of_program(frame)
    for position, outer in reversed(list(enumerate(frames))):
        if outer.f_code.co_name == "write" and "__tracebackhide__" in outer.f_globals:  # a stand-in for sys.stdout
            frames = frames[position + 1 :]
            break
    return _place(frames[0]) if frames else ("a place without source", "")


def describe_stack(frame: FrameType | None) -> str:
    """The program's frames, outermost first as in a traceback, indented to stand below a thread's name.

    Frames of modules with `__tracebackhide__` are left out, unless there are no others.
    """
    frames = frames_of_program(frame)
    frames = [f for f in frames if not _is_hidden(f)] or frames
    lines = []
    for place, source in map(_place, reversed(frames)):
        lines.append(f"      {place}")
        if source:
            lines.append(f"        {source}")
    return "\n".join(lines) or "      (nowhere in the program)"


class ThreadState(NamedTuple):
    """A thread at the moment when it is examined."""

    name: str
    ident: int
    frame: FrameType | None  # the innermost one outside labsim; None if the thread has not begun to run


def thread_states(threads: Iterable[SimThread], current: SimThread) -> list[ThreadState]:
    """Return the state of each thread. The frames change as soon as the threads continue."""
    states = []
    for thread in threads:
        frame = sys._getframe(1) if thread is current else thread.frame
        while frame is not None and _is_labsim(frame):
            frame = frame.f_back
        states.append(ThreadState(thread.name, thread.number, frame))
    return states


def dump_stacks(threads: Iterable[ThreadState]) -> str:
    """List the threads with their stacks. Threads with the same stack are listed together."""
    names: dict[str, list[str]] = {}
    for thread in threads:
        names.setdefault(describe_stack(thread.frame), []).append(thread.name)
    return "\n\n".join(f"  {', '.join(those)}\n{stack}" for stack, those in names.items())


def _frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """A thread's frames from the innermost to the beginning of the world."""
    while frame is not None and frame.f_code not in _BOUNDARIES:
        yield frame
        frame = frame.f_back


def _is_labsim(frame: FrameType) -> bool:
    return frame.f_code.co_filename.startswith(LABSIM + os.sep)


def _is_hidden(frame: FrameType) -> bool:
    """Whether the frame's module hides from tracebacks, as the lab's network and harness do."""
    return bool(frame.f_globals.get("__tracebackhide__"))


def _place(frame: FrameType) -> tuple[str, str]:
    code, line = frame.f_code, frame.f_lineno
    source = linecache.getline(code.co_filename, line, frame.f_globals).strip()
    return f"{code.co_filename}:{line} in {code.co_qualname}", source
