"""Gather what a run knows about a finished trial into the Evidence that the detectors read (labwatch.findings)."""

from __future__ import annotations

import ast
import traceback
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any
from warnings import WarningMessage

from labrpc.harness.failures import kind_of, servers_of
from labrpc.harness.stacks.threads import describe_exception, is_of_program
from labrun.record import cause_of, message_of
from labwatch.findings.evidence import Evidence
from labwatch.source import CallSite, Complaint, Line, Raised, SelfDeadlock, Source

if TYPE_CHECKING:
    from labrun.trials.trial_result import TrialResult
    from labwatch.state.recording import Recording

CAUSES_WITH_FACTS = ("lab", "died", "paper", "duty", "deadlock")


def has_facts(error: BaseException | None) -> bool:
    """Whether a recording can explain what a test raised. None stands for a trial that has passed."""
    if error is None:
        return True
    if isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError):
        return False  # the recording's hooks would need room on the full stack
    return cause_of(error) in CAUSES_WITH_FACTS


def gather_evidence(result: TrialResult) -> Evidence:
    """Return the evidence of a trial that has a journal."""
    settings, error, journal, source = result.settings, result.error, result.journal, result.source
    assert journal is not None
    rules = result.checked_rules
    references = settings.solutions.reference_files()
    threads = result.trial.threads if result.trial else ()
    return Evidence(
        journal,
        source,
        recording=_usable_recording(result),
        of_rules=rules.findings if rules else (),
        error=None if error is None else _describe_error(error, source),
        failure=kind_of(error),
        threads=[thread.outside(references) for thread in threads],
        exits=list(result.trial.exits.values()) if result.trial else (),
        locked_call=_locked_call(result, source),
        self_deadlocks=_self_deadlocks(result, source),
        complaints=complaints_of_labgob(result.warnings, source),
        is_virtual=settings.sim,
        durable=settings.is_durable,
        has_busy_loop=result.seen.busy_loop is not None,
        has_endless_loop=error is not None and cause_of(error) == "spin",
        has_timed_out=error is not None and cause_of(error) == "timeout",
        standstills=[(begin - journal.origin, end - journal.origin) for begin, end in result.seen.standstills],
        has_stalls=result.has_stalls,
        needs_stalls=result.needs_stalls,
        needless_stalls=result.needless_stalls,
        trusts_base=settings.solutions.trusts_base or result.uses_stand_in or result.omits_base,
        references=references,
        harness=result.trial,
    )


def _usable_recording(result: TrialResult) -> Recording | None:
    """Return the trial's recording, unless it is incomplete, shows another run, or cannot explain the error."""
    if result.recording is None or result.recording.error is not None:
        return None
    if not result.is_repeatable or not has_facts(result.error):
        return None
    return result.recording


# --- the watchers' findings, with lines of the indexed source ---


def line_at(place: Any, source: Source) -> Line:
    """Return the line of a Place, or of the file, line number and function that an isolated server has sent."""
    if isinstance(place, tuple | list):
        return source.line(*place)
    return source.line(place.file, place.line, place.function)


def _locked_call(result: TrialResult, source: Source) -> CallSite | None:
    """Return the Call that a thread has made while it held a lock, if there was one."""
    call = result.seen.locked_call
    if call is None:
        return None
    return call._replace(line=source.line(call.line.file, call.line.number, call.line.function))


def _self_deadlocks(result: TrialResult, source: Source) -> list[SelfDeadlock]:
    """Return the threads that wait for a lock which they hold themselves."""
    deadlocks = []
    for thread, lock, waits_at, taken_at in result.seen.self_deadlocks:
        deadlocks.append(SelfDeadlock(thread, lock, line_at(waits_at, source), line_at(taken_at, source)))
    return deadlocks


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


def _describe_error(failure: BaseException, source: Source) -> Raised:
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
