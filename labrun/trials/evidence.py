"""Explain a failed trial: collect its evidence, and choose its facts (labwatch.facts) and causes."""

from __future__ import annotations

import traceback
import warnings
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from labrpc.harness.failures import kind_of
from labrpc.harness.threads import describe_exception, is_of_program
from labrpc.harness.wording import shown
from labrun import released_names
from labrun.record import cause_of
from labwatch import Broken, Journal
from labwatch.source import Source
from labwatch.source.lines import Complaint, Line, Raised, SelfDeadlock

if TYPE_CHECKING:
    from labrun.labs.lab2.model.trial_index import Evidence, ServiceEvidence, TrialIndex
    from labrun.trials.trial_run import TrialRun


class Explanation(NamedTuple):
    """The lines that follow the message of a failure."""

    facts: tuple[str, ...] = ()
    causes: tuple[str, ...] = ()


def has_facts(error: BaseException | None) -> bool:
    """Whether the changes of fields can explain what a test raised. None stands for a pass with a broken rule."""
    if error is None:
        return True
    is_too_deep = isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError)  # for the hooks
    return cause_of(error) in ("lab", "died", "paper", "deadlock") and not is_too_deep


def explain(
    run: TrialRun, seen: Iterable[warnings.WarningMessage], broken: Sequence[Broken], error: BaseException | None = None
) -> Explanation:
    """Explain a trial, given its warnings, the broken rules of the paper and what the test raised.

    Causes need its journal, and facts also its recording. After an internal error, the only line says so.
    """
    from labrun.labs.lab2.diagnoses import likely_causes  # imported here, because few trials need it
    from labrun.labs.lab2.model.trial_index import TrialIndex

    if run.journal is None:
        return Explanation()
    facts: list[str] = []
    try:
        trial = TrialIndex(_evidence(run, run.journal, seen, broken, error))
        facts, failed = _facts(run, trial, error)
        causes = likely_causes(trial, with_guesses=not facts)
    except Exception as e:
        failed, causes = [], [f"unknown, because the diagnosis failed; {_internal_error(e)}"]
    return Explanation(tuple(map(shown, facts + failed)), tuple(map(shown, causes)))


def _facts(run: TrialRun, trial: TrialIndex, error: BaseException | None) -> tuple[list[str], list[str]]:
    """Return the facts of a trial, and a line that says why there are none, if something went wrong."""
    from labrun.labs.lab2.diagnoses import is_explained_by_source
    from labrun.labs.lab2.facts.selection import choose_facts

    recording = run.recording
    if not run.is_repeatable:
        return [], ["no changes of fields are shown, because a repetition ended differently; --sim-check finds out why"]
    if recording is None or not has_facts(error):
        return [], []
    try:
        if recording.error is not None:
            raise recording.error
        is_needed = recording.raised or not is_explained_by_source(trial)
        return choose_facts(recording, trial) if is_needed and (error is not None or trial.evidence.broken) else [], []
    except Exception as e:
        return [], [f"no changes of fields are shown; {_internal_error(e)}"]


def _internal_error(e: Exception) -> str:
    place = traceback.extract_tb(e.__traceback__)[-1]
    return f"please report this internal error: {e!r} at {Path(place.filename).name}:{place.lineno}"


def _evidence(
    run: TrialRun,
    journal: Journal,
    seen: Iterable[warnings.WarningMessage],
    broken: Sequence[Broken],
    error: BaseException | None,
) -> Evidence:
    from labrun.labs.lab2.model.trial_index import Evidence

    source, call = run.source(error), run.findings.locked_call
    return Evidence(
        journal,
        source.pieces[0],
        call=call and call._replace(line=source.line(*call.line[:3])),
        self_deadlocks=[
            SelfDeadlock(thread, lock, _line_of(source, at), _line_of(source, held))
            for thread, lock, at, held in run.findings.self_deadlocks
        ],
        complaints=[complaint for w in seen if (complaint := _complaint(source, w)) is not None],
        broken=broken,
        error=None if error is None else _raised(source, error),
        failure=kind_of(error),
        holds_messages=any(step.kind == "hold" for step in (run.trial.events if run.trial else ())),
        threads=run.trial.threads if run.trial else (),
        service=_service_evidence(source.pieces[1], run.trial) if run.service and run.trial else None,
        has_busy_loop=run.findings.busy_loop is not None,
        standstills=[(begin - journal.origin, end - journal.origin) for begin, end in run.findings.standstills],
    )


def _service_evidence(source: Source, trial: Any) -> ServiceEvidence:
    """`trial` is a Trial of kvraft.config."""
    from labrun.labs.lab2.model.trial_index import ServiceEvidence

    evidence = ServiceEvidence(source, trial.history, trial.clerk_calls, trial.maxraftstate)
    evidence.unexpected_key = trial.unexpected_key
    if trial.judgement and trial.judgement.verdict == "illegal":
        evidence.wrong_key, evidence.explanation = trial.judgement.key, trial.judgement.explanation
    return evidence


def _line_of(source: Source, place: Any) -> Line:
    """Convert a Place, or the file, line and function that an isolated server has sent."""
    return source.line(*(place if isinstance(place, tuple | list) else (place.file, place.line, place.function)))


def _raised(source: Source, error: BaseException) -> Raised:
    """Describe an exception, or the exception that ended a thread and thus the trial."""
    if getattr(error, "cause", "") == "died" and error.__cause__ is not None:
        error = error.__cause__
    lines = [
        source.line(frame.f_code.co_filename, number, frame.f_code.co_name)
        for frame, number in traceback.walk_tb(error.__traceback__)
        if is_of_program(frame)
    ]
    return Raised(describe_exception(error), lines[-1] if lines else None)


def _complaint(source: Source, w: warnings.WarningMessage) -> Complaint | None:
    """Convert a warning of labgob; None for others. Each simulated world has its own copy of the warning's class."""
    message = w.message
    if type(message).__name__ != "LabgobWarning":
        return None
    kind, cls, field = (getattr(message, name, "") for name in ("kind", "cls", "field"))
    return Complaint(kind, cls, field, source.line(w.filename, w.lineno))


if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__ = released_names.lookup(__name__)
