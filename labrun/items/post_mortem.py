"""Let --pdb open where the student can inspect her code.

That is the line of her exception. For any other failure in virtual time, and for a wrong step or a broken rule in a
passing trial, it is the first line that the report shows, at the report's time (labrun.trials.stop_at_line).
"""

from __future__ import annotations

import traceback
from types import TracebackType
from typing import TYPE_CHECKING

import pytest

from labrun.code_origin import is_users
from labrun.command_line import pytest_internals
from labrun.items import NOTE_FOR_DEBUGGER
from labrun.items.progress import progress_line
from labrun.record import COSTLY, Record, cause_of
from labrun.trials.stop_at_line import Stop, stop_at
from labrun.trials.virtual_time import VirtualTimeRun

if TYPE_CHECKING:
    from labrun.items.item_runner import ItemRunner


def exception_to_debug(runner: ItemRunner, raised: BaseException, record: Record | None) -> BaseException:
    """Return an exception whose traceback ends in the solution, or else in the test.

    `raised` has failed the item. `record` is None if a fixture or a subtest has raised it.
    """
    error = runner.error_of_trial(raised)
    of_user = _in_users_code(error)
    if record is None or (of_user is not None and (cause_of(error) == "died" or record.first_excerpt is None)):
        return of_user or raised
    stop = None if cause_of(error) in COSTLY else _stop_for(runner, record, error)
    if stop is None:
        return of_user or raised
    return _raised_at(stop, record.message, below=of_user)


def debug_passed_trial(runner: ItemRunner, report: pytest.TestReport, record: Record) -> None:
    """Open the debugger for a trial that has passed. `record` is about its wrong step, broken rule or warning."""
    stop = _stop_for(runner, record, None)
    if stop is not None:
        pytest_internals.open_debugger(runner.item, report, _raised_at(stop, record.message, below=None))


def _in_users_code(error: BaseException) -> BaseException | None:
    """Return the error, or that of its thread, with a traceback that ends in the last frame of the user's code."""
    of_thread = error.__cause__ if cause_of(error) == "died" else None
    for candidate in (error,) if of_thread is None else (of_thread, error):
        entry, innermost = candidate.__traceback__, None
        while entry is not None:
            if is_users(entry.tb_frame.f_code.co_filename):
                innermost = entry
            entry = entry.tb_next
        if innermost is not None:
            innermost.tb_next = None
            return candidate
    return None


def _stop_for(runner: ItemRunner, record: Record, error: BaseException | None) -> Stop | None:
    """Repeat the trial up to the record's first excerpt, and leave a line that tells the user where she is."""
    run, excerpt, config = runner.execution, record.first_excerpt, runner.item.config
    if not isinstance(run, VirtualTimeRun):
        return None
    with progress_line(config).showing_time("repeating the trial for the debugger"):
        stop = stop_at(run, runner.test(), excerpt, run.moment_of(record.first_excerpt, error))
    if stop is not None:
        place = "the line that the report shows" if stop.is_at_excerpt else "one of your last lines before the problem"
        config.stash[NOTE_FOR_DEBUGGER] = (
            f"lab: this is {place}, just before it ran at {stop.time:.3f} s. "
            "You can look at all values; to step through the code, add breakpoint() instead"
        )
    return stop


def _raised_at(stop: Stop, message: str, *, below: BaseException | None) -> BaseException:
    """Return an exception with the frames of a stop. Those of `below` come first, so that `up` reaches the test."""
    of_test = list(traceback.walk_tb(below.__traceback__)) if below else []
    entry = None
    for frame, line in reversed([*of_test, *stop.frames]):
        entry = TracebackType(entry, frame, frame.f_lasti, line)
    return AssertionError(message).with_traceback(entry)
