"""Repeat a trial in virtual time up to a line of the solution, so that a debugger can show the values there.

Most failures raise no exception in the solution: the test or a rule notices them later, when the guilty thread has
gone on. But the seed repeats the trial exactly, and so its visits get the same numbers (labwatch.state.visits). A first
repetition counts the solution's steps, and finds the one that is closest to an excerpt. A second one ends at that step.
"""

import contextlib
import enum
import functools
import os
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import CodeType, FrameType, ModuleType
from typing import Any, NamedTuple

from labrun.run.hiding import no_output
from labrun.run.trial_recorder import parse_for_hooks
from labrun.run.trial_run import new_run
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.solution import pinned_files
from labrun.stored_finding import Excerpt
from labsim.race.added_names import add_builtins
from labsim.scheduler.thread_exit import untraced
from labwatch.stacks.threads import server_at
from labwatch.state.visits import Visit, Visits, add_visit_hooks, function_around, hook_name

__tracebackhide__ = True

ROUNDING = 1e-6  # s; of the times in a recording


class Closeness(enum.IntEnum):
    """How closely a line that the solution executes matches the report's excerpt. A higher value is a better match."""

    ELSEWHERE = enum.auto()
    FUNCTION = enum.auto()
    LINE = enum.auto()  # the main line, in any call
    CALL = enum.auto()  # any line, in the call whose values the excerpt shows
    VISIT = enum.auto()  # the main line, in that call and that round of its loops


class Stop(NamedTuple):
    """The place at which a repetition has ended."""

    frames: list[tuple[FrameType, int]]  # of the solution, each with its line; the innermost one is the last
    time: float  # s
    server: int | None
    closeness: Closeness


class _Step(NamedTuple):
    """The solution is about to execute a line."""

    number: int
    time: float  # s
    frame: FrameType  # for a lambda or a comprehension, that of the function around it
    visit: Visit


class _Arrived(BaseException):
    """Ends a repetition. A solution's `except Exception` lets it pass."""


def stop_at(settings: TrialSettings, test: LabTest, excerpt: Excerpt | None, until: float | None) -> Stop | None:
    """Repeat a trial up to the last step that is as close to an excerpt as any.

    `until` is the latest time for the stop, in seconds; only the excerpt's own call may reach its main line later.
    Return None if the solution has executed no line by then.
    """
    last_steps: dict[Closeness, int] = {}
    time_of_visit = None

    def note_step(step: _Step) -> None:
        nonlocal time_of_visit
        closeness = _closeness(step, excerpt)
        if until is not None and step.time > until + ROUNDING:
            if max(last_steps, default=None) is not Closeness.CALL:
                raise _Arrived
            if closeness is not Closeness.VISIT:
                return
        if closeness is Closeness.VISIT:
            # A visit returns to its line at the end of a `with` or of a round. Only a wait makes it worth going on.
            if step.time == time_of_visit:
                return
            time_of_visit = step.time
        last_steps[closeness] = step.number

    _repeat_in_steps(settings, test, note_step)
    if not last_steps:
        return None
    closest = max(last_steps)
    stops = []

    def stop_at_closest(step: _Step) -> None:
        if step.number == last_steps[closest]:
            stops.append(Stop(_frames_of_solution(step.frame, settings), step.time, server_at(step.frame), closest))
            raise _Arrived

    _repeat_in_steps(settings, test, stop_at_closest)
    return stops[0] if stops else None


def _closeness(step: _Step, excerpt: Excerpt | None) -> Closeness:
    code = step.frame.f_code
    if excerpt is None or code.co_name != excerpt.function:
        return Closeness.ELSEWHERE
    file, _, line = excerpt.place.rpartition(":")
    if not code.co_filename.replace(os.sep, "/").endswith(file.replace(os.sep, "/")):
        return Closeness.ELSEWHERE
    is_at_line = str(step.frame.f_lineno) == line
    if not excerpt.visit or step.visit[:1] != excerpt.visit[:1]:
        return Closeness.LINE if is_at_line else Closeness.FUNCTION
    return Closeness.VISIT if is_at_line and step.visit[: len(excerpt.visit)] == excerpt.visit else Closeness.CALL


def _repeat_in_steps(settings: TrialSettings, test: LabTest, on_step: Callable[[_Step], None]) -> None:
    """Repeat a trial without output, and report each step of the solution."""
    is_own = functools.cache(settings.is_own)
    visits = Visits()
    visit_hook = visits.hook().__code__
    steps = 0

    def compile_with_visits(module: ModuleType, path: str, watched: bool) -> CodeType | None:
        if not is_own(path):
            return None
        add_builtins(module, {hook_name(path): visits.hook()})
        tree = parse_for_hooks(path, pinned_files.read(Path(path)), watched)
        add_visit_hooks(tree, path)
        return compile(tree, path, "exec", dont_inherit=True)

    def step_in(frame: FrameType) -> None:
        nonlocal steps
        frame = function_around(frame) or frame
        if again.journal is not None:
            steps += 1
            on_step(_Step(steps, again.journal.now(), frame, visits.of(frame)))

    def trace(frame: FrameType, event: str, argument: object) -> Any:
        if frame.f_code is visit_hook:
            if event == "return" and frame.f_back:  # a visit begins only after the event for its first line
                step_in(frame.f_back)
        elif event == "call" and not is_own(frame.f_code.co_filename):
            return None
        elif event == "line":
            step_in(frame)
        return trace

    again = new_run(replace(settings, window=None, sim_check=False, keep_journal=True, compiler=compile_with_visits))
    with no_output(), untraced(), contextlib.suppress(Exception, _Arrived):
        earlier = sys.gettrace()
        sys.settrace(trace)
        try:
            again.run(test)
        finally:
            sys.settrace(earlier)


def _frames_of_solution(innermost: FrameType, settings: TrialSettings) -> list[tuple[FrameType, int]]:
    frames = []
    frame: FrameType | None = innermost
    while frame is not None:
        if settings.is_own(frame.f_code.co_filename):
            frames.append((frame, frame.f_lineno))
        frame = frame.f_back
    return frames[::-1]
