"""Turn a trial's error, places and warnings into parts of the Evidence that the detectors read (labwatch.findings)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any
from warnings import WarningMessage

from labrpc.harness.failures import servers_of
from labrpc.harness.stacks.threads import describe_exception, is_of_program
from labrun.record import cause_of, message_of
from labwatch.source import Complaint, Line, Raised, Source
from labwatch.source.lines import Span

CAUSES_WITH_FACTS = ("lab", "died", "paper", "duty", "deadlock")


def has_facts(error: BaseException | None) -> bool:
    """Whether a recording can explain what a test raised. None stands for a trial that has passed."""
    if error is None:
        return True
    if isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError):
        return False  # the recording's hooks would need room on the full stack
    return cause_of(error) in CAUSES_WITH_FACTS


# --- the watchers' findings, with lines of the indexed source ---


def line_at(place: Any, source: Source) -> Line:
    """Return the line of a Place, or of the file, line number and function that an isolated server has sent."""
    if isinstance(place, tuple | list):
        return source.line(*place)
    return source.line(place.file, place.line, place.function)


def complaints_of_labgob(warnings: Iterable[WarningMessage], source: Source) -> list[Complaint]:
    complaints = []
    for warning in warnings:
        message = warning.message
        if type(message).__name__ != "LabgobWarning":  # each simulated world has its own copy of the class
            continue
        kind = getattr(message, "kind", "")
        cls = getattr(message, "cls", "")
        field = getattr(message, "field", "")
        complaints.append(Complaint(kind, cls, field, source.line(warning.filename, warning.lineno)))
    return complaints


# --- the error ---


def describe_error(failure: BaseException, source: Source) -> Raised:
    """Describe what a test raised. If a thread's exception has ended the trial, the lines are that exception's."""
    exception = failure
    if getattr(failure, "cause", "") == "died" and failure.__cause__ is not None:
        exception = failure.__cause__

    frames = tuple(_frames_of(exception, source))[::-1]
    return Raised(
        describe_exception(exception),
        frames[0][0] if frames else None,
        frames,
        message_of(failure),
        servers_of(failure),
        _stack_of_endless_loop(failure, source),
        getattr(exception, "remote_place", ""),
        is_broken_rule=cause_of(failure) == "paper",
    )


def _stack_of_endless_loop(failure: BaseException, source: Source) -> tuple[Line, ...]:
    """If the lab has stopped a thread that computed for seconds, return the solution's lines on its stack."""
    if cause_of(failure) != "spin":
        return ()
    lines = [source.line(*place) for place in getattr(failure, "stack", ())]
    return tuple(line for line in lines if source.has_file(line.file))


def _frames_of(exception: BaseException, source: Source) -> Iterator[tuple[Line, Span]]:
    """Yield the lines of a traceback without the lab's own, each with the expression that it was evaluating."""
    traceback = exception.__traceback__
    while traceback is not None:
        code = traceback.tb_frame.f_code
        if is_of_program(traceback.tb_frame):
            positions = islice(code.co_positions(), max(0, traceback.tb_lasti) // 2, None)
            first, last, column, end = next(positions, (0, 0, 0, 0))
            span = first or 0, column or 0, last or 0, end or 0
            yield source.line(code.co_filename, traceback.tb_lineno, code.co_name), span
        traceback = traceback.tb_next
