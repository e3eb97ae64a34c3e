"""Turn a trial's error, places and warnings into parts of the Evidence that the detectors read (labwatch.findings)."""

from __future__ import annotations

import ast
import traceback
from collections.abc import Iterable, Sequence
from typing import Any
from warnings import WarningMessage

from labrpc.harness.failures import servers_of
from labrpc.harness.stacks.threads import describe_exception, is_of_program
from labrun.record import cause_of, message_of
from labwatch.source import Complaint, Line, Raised, Source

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

    stack = []  # without the lab's own frames, innermost last
    for frame, number in traceback.walk_tb(exception.__traceback__):
        if is_of_program(frame):
            stack.append(source.line(frame.f_code.co_filename, number, frame.f_code.co_name))

    return Raised(
        describe_exception(exception),
        stack[-1] if stack else None,
        _responsible_caller(stack, source),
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


def _responsible_caller(stack: Sequence[Line], source: Source) -> Line | None:
    """Return the line that has chosen the arguments for the innermost function of a stack.

    This is the nearest caller that does more than pass its own arguments on, or else the nearest caller of all.
    """
    if not stack:
        return None
    innermost = source.functions_at(stack[-1])
    callers = [line for line in reversed(stack) if source.functions_at(line) != innermost]
    for caller in callers:
        if not all(_has_one_simple_statement(function) for function in source.functions_at(caller)):
            return caller
    return callers[0] if callers else None


def _has_one_simple_statement(function: ast.FunctionDef) -> bool:
    """Whether a function's body is a single statement without a block, such as `return self.log[index]`."""
    return len(function.body) == 1 and not hasattr(function.body[0], "body")
