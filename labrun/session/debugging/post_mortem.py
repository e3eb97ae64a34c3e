"""Let --pdb open where the student can inspect her code.

That is the line of her exception. For any other failure in virtual time, and for a wrong step or a broken rule in a
passing trial, it is the first line that the report shows, in the same visit (see stop_at_line).
"""

import functools
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from types import TracebackType

import pytest

from labrun.installation import pytest_internals
from labrun.installation.code_origin import is_users
from labrun.record import COSTLY, Record, cause_of
from labrun.report.sections import explanation_of, rows_of
from labrun.report.sentences import wrap
from labrun.run.trial_result import TrialResult
from labrun.run.trial_settings import LabTest
from labrun.session.command_line.settings import terminal_width
from labrun.session.debugging import NOTE_FOR_DEBUGGER
from labrun.session.debugging.progress import progress_line
from labrun.session.debugging.stop_at_line import Closeness, Stop, stop_at

PLACES = {
    Closeness.VISIT: "the line that the report shows",
    Closeness.CALL: "the call that the report shows, at another line",
    Closeness.LINE: "the report's line, but perhaps in another call: the last one before the problem",
    Closeness.FUNCTION: "one of the last lines of the report's function before the problem",
    Closeness.ELSEWHERE: "one of your last lines before the problem",
}


@dataclass(frozen=True)
class PostMortem:
    """Prepares the debugger for the `result` of an item. `test` returns what a repetition calls."""

    item: pytest.Item
    result: TrialResult
    test: Callable[[], LabTest]

    def exception_to_debug(self, error: BaseException, record: Record | None) -> BaseException:
        """Return an exception whose traceback ends in the solution, or else in the test.

        `error` has ended the run. `record` is None if a fixture or a subtest has raised it.
        """
        of_user = _in_users_code(error)
        if record is None or (of_user is not None and cause_of(error) == "died"):
            return of_user or error
        if not self.result.settings.can_record:
            self.item.config.stash[NOTE_FOR_DEBUGGER] = f"lab: {_how_to_stop(record)}"
            return of_user or error
        if of_user is not None and record.first_excerpt is None:
            return of_user
        stop = None if cause_of(error) in COSTLY else self._stop_for(record)
        if stop is None:
            return of_user or error
        return _raised_at(stop, record.message, below=of_user)

    def debugger_after_pass(self, record: Record, add_note: Callable[[str], None]) -> Callable[[], None] | None:
        """Return a function that opens the debugger for a wrong step or a broken rule, which `record` is about.

        If that is impossible, leave a note for the last screen.
        """
        if not self.result.settings.can_record:
            add_note(_how_to_stop(record))
            return None
        stop = self._stop_for(record) if record.first_excerpt else None
        if stop is None:
            add_note("--pdb cannot stop for this warning: add breakpoint() to your code, and run its command")
            return None
        width = terminal_width(self.item.config)
        report = "\n".join([*wrap(record.message, width), *rows_of(explanation_of(record, width), width)])
        error = _raised_at(stop, record.message, below=None)
        return functools.partial(pytest_internals.open_debugger, self.item, report, error)

    def _stop_for(self, record: Record) -> Stop | None:
        """Repeat the trial up to the record's first excerpt, and leave a line that tells the user where she is."""
        excerpt = record.first_excerpt
        with progress_line(self.item.config).showing_time("repeating the trial for the debugger"):
            stop = stop_at(self.result.settings, self.test(), excerpt, self.result.moment_of(excerpt))
        if stop is None:
            return None
        server = "" if stop.server is None else f" on server {stop.server}"
        self.item.config.stash[NOTE_FOR_DEBUGGER] = (
            f"lab: this is {PLACES[stop.closeness]}, just before it ran{server} at {stop.time:.3f} s. "
            "The trial has ended here, and all locks are released. To step through the code, add breakpoint() instead"
        )
        return stop


def _how_to_stop(record: Record) -> str:
    """Return advice for a trial that cannot be repeated: on real threads, or with isolated servers."""
    limit = "--pdb can stop in your code only in virtual time, and without --isolate"
    reported = record.similar or record
    if reported.mode == "virtual" and not reported.isolated:
        return f"{limit}. For that, run:\n{reported.repeat} --pdb"
    return f"{limit}. Find a seed that fails in such a run, with --sim --trials 20"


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


def _raised_at(stop: Stop, message: str, *, below: BaseException | None) -> BaseException:
    """Return an exception with the frames of a stop. Those of `below` come first, so that `up` reaches the test."""
    of_test = list(traceback.walk_tb(below.__traceback__)) if below else []
    if of_test and "cfg" in of_test[-1][0].f_locals:  # as at the prompt in a test. The stop's world has ended
        stop.frames[-1][0].f_globals.setdefault("cfg", of_test[-1][0].f_locals["cfg"])
    entry = None
    for frame, line in reversed([*of_test, *stop.frames]):
        entry = TracebackType(entry, frame, frame.f_lasti, line)
    return AssertionError(message).with_traceback(entry)
