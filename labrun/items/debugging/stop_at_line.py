"""Repeat a trial in virtual time up to a line of the solution, so that a debugger can show the values there.

Most failures raise no exception in the solution: the test or a rule notices them later, when the guilty thread has
gone on. But the seed repeats the trial exactly. A first repetition counts the lines that the solution executes, and
finds the last visit of the wanted line before the wanted time. A second one ends the world at that visit.
"""

from __future__ import annotations

import contextlib
import functools
import math
import os
import sys
from collections.abc import Callable
from dataclasses import replace
from types import FrameType
from typing import Any, NamedTuple

from labrun.trials.trial_run import LabTest
from labrun.trials.virtual_time import VirtualTimeRun
from labrun.trials.world_run import no_output
from labrun.worded_finding import Excerpt
from labsim.scheduler.thread_exit import untraced

__tracebackhide__ = True

ROUNDING = 1e-6  # s; of the times in a recording


class Stop(NamedTuple):
    """The place at which a repetition has ended."""

    frames: list[tuple[FrameType, int]]  # of the solution, each with its line; the innermost one is the last
    time: float  # s
    is_at_excerpt: bool  # if not, the excerpt's line has never run, or there is no excerpt


class _Arrived(BaseException):
    """Ends a repetition. A solution's `except Exception` lets it pass."""


def stop_at(run: VirtualTimeRun, test: LabTest, excerpt: Excerpt | None, until: float | None) -> Stop | None:
    """Repeat a trial up to the main line of an excerpt, or else to the last line before it in its function or anywhere.

    `until` is the latest time for the stop, in seconds. Return None if the solution has executed no line by then.
    """
    last_visits: dict[int, int] = {}  # by closeness to the excerpt: the number of the last such line

    def note_visit(frame: FrameType, number: int, time: float) -> None:
        if time > (math.inf if until is None else until + ROUNDING):
            raise _Arrived
        last_visits[_closeness(frame, excerpt)] = number

    _repeat_with_visits(run, test, note_visit)
    if not last_visits:
        return None
    closeness = max(last_visits)
    stops = []

    def stop_at_last_visit(frame: FrameType, number: int, time: float) -> None:
        if number == last_visits[closeness]:
            stops.append(Stop(_frames_of_solution(frame, run), time, closeness == _AT_LINE))
            raise _Arrived

    _repeat_with_visits(run, test, stop_at_last_visit)
    return stops[0] if stops else None


_ELSEWHERE, _IN_FUNCTION, _AT_LINE = range(3)


def _closeness(frame: FrameType, excerpt: Excerpt | None) -> int:
    if excerpt is None or frame.f_code.co_name != excerpt.function:
        return _ELSEWHERE
    file, _, line = excerpt.place.rpartition(":")
    if not frame.f_code.co_filename.replace(os.sep, "/").endswith(file.replace(os.sep, "/")):
        return _ELSEWHERE
    return _AT_LINE if str(frame.f_lineno) == line else _IN_FUNCTION


def _repeat_with_visits(run: VirtualTimeRun, test: LabTest, visit: Callable[[FrameType, int, float], None]) -> None:
    """Repeat a trial without output. Before each line of the solution, pass its frame, number and time to `visit`."""
    again = replace(run, out=lambda line: None, window=None, sim_check=False, keep_journal=True)
    is_own = functools.cache(run.is_own)
    visits = 0

    def trace(frame: FrameType, event: str, argument: object) -> Any:
        nonlocal visits
        if event == "call":
            return trace if is_own(frame.f_code.co_filename) else None
        if event == "line" and again.journal is not None:
            visits += 1
            visit(frame, visits, again.journal.now())
        return trace

    with no_output(), untraced(), contextlib.suppress(Exception, _Arrived):
        earlier = sys.gettrace()
        sys.settrace(trace)
        try:
            again.run(test)
        finally:
            sys.settrace(earlier)


def _frames_of_solution(innermost: FrameType, run: VirtualTimeRun) -> list[tuple[FrameType, int]]:
    frames = []
    frame: FrameType | None = innermost
    while frame is not None:
        if run.is_own(frame.f_code.co_filename):
            frames.append((frame, frame.f_lineno))
        frame = frame.f_back
    return frames[::-1]
