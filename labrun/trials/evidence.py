"""Collect the evidence of a trial, and explain it with its lab's detectors (labwatch.findings).

The detectors are imported when they are needed, because passing trials do without them.
"""

from __future__ import annotations

import re
import traceback
import warnings
from collections.abc import Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from labrpc.harness.cluster import TIME_LIMIT
from labrpc.harness.failures import kind_of, servers_of
from labrpc.harness.stacks.threads import describe_exception, is_of_program
from labrpc.harness.wording import shown
from labrun import released_names
from labrun.record import cause_of, message_of
from labrun.worded_finding import FoundBy, WordedFinding
from labsim.modules.time_shims import CLOCK_STARTS
from labwatch import Journal
from labwatch.findings.evidence import Evidence
from labwatch.findings.explanation import Cause, Explanation, Mistake, no_cause, no_facts
from labwatch.findings.finding import Family, Finding
from labwatch.source import Complaint, Line, Raised, SelfDeadlock, Source

if TYPE_CHECKING:
    from labrun.trials.trial_run import TrialRun
    from labsim.race import Race

NOT_REPEATABLE = "no changes of fields are shown, because a repetition ended differently; --sim-check finds out why"


def has_facts(error: BaseException | None) -> bool:
    """Whether the changes of fields can explain what a test raised. None stands for a pass with a broken rule."""
    if error is None:
        return True
    is_too_deep = isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError)  # for the hooks
    return cause_of(error) in ("lab", "died", "paper", "duty", "deadlock") and not is_too_deep


def explain(run: TrialRun, seen: Iterable[warnings.WarningMessage], error: BaseException | None = None) -> Explanation:
    """Explain a trial, given its warnings and what the test raised. Causes need its journal, facts its recording."""
    from labwatch.findings.present import present

    if error is not None and cause_of(error) == "race" and run.findings.races:
        return _explain_race(run.findings.races[0], run.source())
    if run.journal is None or _is_misspelled_in_test(error):
        return Explanation()
    try:
        trial = examined_model(run, seen, error)
        explanation = present(trial, run.tools.diagnostics().detectors)
    except Exception as e:
        return Explanation().with_first_cause(shown(no_cause(e)))
    if error is not None and cause_of(error) == "died":  # one line's exception is one mistake, whatever led to it
        line = trial.evidence.error.line
        explanation = replace(explanation, mistake=Mistake("exception", str(line)) if line else Mistake())
    if not run.is_repeatable:
        explanation = replace(explanation, facts=(NOT_REPEATABLE,), fact_code=())
    elif run.recording and run.recording.error and has_facts(error):
        explanation = replace(explanation, facts=(no_facts(run.recording.error),), fact_code=())
    return replace(
        explanation,
        facts=shown_facts(explanation.facts, run.journal),
        found=tuple(Cause(found, shown(text), brief and shown(brief)) for found, text, brief in explanation.found),
        fact_code=tuple(map(shown, explanation.fact_code)),
        code=shown(explanation.code),
        mistake=Mistake(shown(explanation.mistake.kind), shown(explanation.mistake.place)),
    )


def _is_misspelled_in_test(error: BaseException | None) -> bool:
    """Whether a test function itself, such as a student's own scenario, has used a name that does not exist."""
    if not isinstance(error, NameError | AttributeError):
        return False
    if isinstance(error, AttributeError) and error.obj is None:
        return False  # the solution may have returned that None
    functions = [frame.f_code.co_name for frame, _ in traceback.walk_tb(error.__traceback__)]
    return bool(functions) and functions[-1].lower().startswith("test")


def _explain_race(race: Race, source: Source) -> Explanation:
    """Show the lines of both accesses. The test itself has passed, so a diagnosis would be about another mistake."""
    from labwatch.findings.highlights import Highlight

    highlights = []
    for access in race.accesses():
        line = _line_of(source, access.place)
        note = f"{'write' if access.is_write else 'read'}, holding {' and '.join(access.locks) or 'no lock'}"
        if source.has_file(line.file):  # an isolated server may name any file
            highlights.append(Highlight(line, note=shown(note)))
    place = shown(str(highlights[0].line)) if highlights else ""
    field, _, _ = race.variable.partition("[")  # each trial may meet another of its elements, as in "Raft.queues[2]"
    mistake = Mistake(shown(f"data race on {field}"), place)
    return Explanation(found=(Cause.of(shown(race.advice())),), highlights=tuple(highlights), mistake=mistake)


def worded(finding: Finding, text: str, found_by: FoundBy) -> WordedFinding:
    """Return a finding for a record, without its facts and its code."""
    lines = (finding.blamed, finding.quoted, *finding.lines, *finding.places)
    return WordedFinding(
        shown(finding.kind),
        finding.certainty,
        shown(str(finding.blamed or "")),
        shown(text),
        has_effect=finding.has_effect,
        found_by=found_by,
        servers=tuple(finding.servers),
        period=finding.period,
        advice=shown(finding.question) if found_by == "rules" else "",
        is_slip=finding.family is Family.SLIP,
        lines=tuple(dict.fromkeys(shown(str(line)) for line in lines if line)),
    )


def shown_facts(facts: Iterable[str], journal: Journal) -> tuple[str, ...]:
    """Sanitize facts, and write the readings of the simulated clocks as times of the trial."""

    def as_time(number: re.Match[str]) -> str:
        times = (float(number[0]) - start - journal.origin for start in CLOCK_STARTS)
        return next((f"<time {abs(time):.3f} s>" for time in times if -0.001 < time < 2 * TIME_LIMIT), number[0])

    return tuple(shown(re.sub(r"\b\d{5,}\.\d{3}\b", as_time, fact)) for fact in facts)


def shows(run: TrialRun, kind: str) -> bool:
    """Whether a detector of the lab finds something of this kind in the trial's journal."""
    detectors = [detector for detector in run.tools.diagnostics().detectors if detector.kind == kind]
    if run.journal is None or not detectors:
        return False
    trial = examined_model(run)
    return any(finding for detector in detectors for finding in detector(trial))


def examined_model(
    run: TrialRun, seen: Iterable[warnings.WarningMessage] = (), error: BaseException | None = None
) -> Any:
    """Return the lab's model of a trial that has a journal."""
    assert run.journal is not None
    return run.tools.diagnostics().examine(_evidence(run, run.journal, seen, error))


def _evidence(
    run: TrialRun, journal: Journal, seen: Iterable[warnings.WarningMessage], error: BaseException | None
) -> Evidence:
    source, call, rules = run.source(error), run.findings.locked_call, run.check_rules()
    is_recorded = run.recording and run.recording.error is None and run.is_repeatable and has_facts(error)
    return Evidence(
        journal,
        source,
        recording=run.recording if is_recorded else None,
        of_rules=rules.findings if rules else (),
        error=None if error is None else _raised(source, error),
        failure=kind_of(error),
        threads=run.trial.threads if run.trial else (),
        locked_call=call and call._replace(line=source.line(call.line.file, call.line.number, call.line.function)),
        self_deadlocks=[
            SelfDeadlock(thread, lock, _line_of(source, at), _line_of(source, held))
            for thread, lock, at, held in run.findings.self_deadlocks
        ],
        complaints=[complaint for w in seen if (complaint := _complaint(source, w)) is not None],
        is_virtual=run.virtual,
        durable=run.is_durable,
        has_busy_loop=run.findings.busy_loop is not None,
        has_endless_loop=error is not None and cause_of(error) == "spin",
        standstills=[(begin - journal.origin, end - journal.origin) for begin, end in run.findings.standstills],
        has_stalls=run.findings.has_stalls,
        needs_stalls=run.findings.needs_stalls,
        trusts_base=run.solutions.trusts_base,
        harness=run.trial,
    )


def _line_of(source: Source, place: Any) -> Line:
    """Convert a Place, or the file, line and function that an isolated server has sent."""
    return source.line(*(place if isinstance(place, tuple | list) else (place.file, place.line, place.function)))


def _raised(source: Source, error: BaseException) -> Raised:
    """Describe an exception, or the exception that ended a thread and thus the trial."""
    message, servers = message_of(error), servers_of(error)
    stack = (source.line(*place) for place in getattr(error, "stack", ())) if cause_of(error) == "spin" else ()
    spinning = tuple(line for line in stack if source.has_file(line.file))
    if getattr(error, "cause", "") == "died" and error.__cause__ is not None:
        error = error.__cause__
    lines = [
        source.line(frame.f_code.co_filename, number, frame.f_code.co_name)
        for frame, number in traceback.walk_tb(error.__traceback__)
        if is_of_program(frame)
    ]
    line = lines[-1] if lines else None
    place = getattr(error, "remote_place", "")
    return Raised(describe_exception(error), line, _caller_in(lines, source), message, servers, spinning, place)


def _caller_in(stack: list[Line], source: Source) -> Line | None:
    """The caller of the last line's function. A helper with a single statement has only passed its arguments on."""
    callers = [line for line in reversed(stack) if source.functions_at(line) != source.functions_at(stack[-1])]
    longer = (
        line
        for line in callers
        if any(len(f.body) > 1 or hasattr(f.body[0], "body") for f in source.functions_at(line))
    )
    return next(longer, callers[0] if callers else None)


def _complaint(source: Source, w: warnings.WarningMessage) -> Complaint | None:
    """Convert a warning of labgob; None for others. Each simulated world has its own copy of the warning's class."""
    message = w.message
    if type(message).__name__ != "LabgobWarning":
        return None
    kind, cls, field = (getattr(message, name, "") for name in ("kind", "cls", "field"))
    return Complaint(kind, cls, field, source.line(w.filename, w.lineno))


if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__ = released_names.lookup(__name__)
