"""Examine a finished trial: gather its evidence once, and explain the trial with its lab's detectors.

    run.record_changes(test, error)                  # all hidden runs come first
    examination = Examination(run, error, warnings)
    examination.explain()                            # likely causes, facts, and the lines to show
    inspect_trial(examination)                       # for --inspect; it reads the same model

The detectors are imported when they are needed, because passing trials do without them.
"""

from __future__ import annotations

import functools
import traceback
from collections.abc import Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Any
from warnings import WarningMessage

from labrpc.harness.failures import LabFailure
from labrpc.harness.wording import shown
from labrun.record import cause_of
from labrun.trials.evidence import gather_evidence, has_facts, line_at
from labrun.trials.sanitizing import sanitize_explanation
from labwatch.findings.explanation import Cause, Explanation, Mistake, no_cause, no_facts

if TYPE_CHECKING:
    from labrun.trials.trial_run import TrialRun
    from labsim.race.report import Race
    from labwatch.source import Source

SELF_EXPLANATORY = ("exit", "forbidden")  # a call such as breakpoint() has cut the trial short, so all else is missing
NOT_REPEATABLE = "field changes are not shown, because a repetition ended differently; --sim-check finds out why"


class Examination:
    """A finished trial, what its test raised (None after a pass), and the warnings of Python during the trial."""

    def __init__(
        self, run: TrialRun, error: BaseException | None = None, warnings: Iterable[WarningMessage] = ()
    ) -> None:
        self.run = run
        self.error = error
        self._warnings = warnings

    @functools.cached_property
    def model(self) -> Any:
        """The lab's model of the trial, with all the evidence. The trial must have a journal."""
        evidence = gather_evidence(self.run, self.error, self._warnings)
        return self.run.tools.diagnostics().examine(evidence)

    def finds(self, kind: str) -> bool:
        """Whether one of the lab's detectors of this kind has a finding."""
        if self.run.journal is None:
            return False
        for detector in self.run.tools.diagnostics().detectors:
            if detector.kind == kind and any(detector(self.model)):
                return True
        return False

    def points_to_base(self) -> bool:
        """Whether the first of several pieces may be at fault, or another piece has changed its data."""
        run = self.run
        if run.recording and run.recording.has_changed_borrowed:
            return True
        if run.journal is None or run.solutions.trusts_base:
            return False
        return run.tools.diagnostics().suspects_base(self.model)

    def explain(self) -> Explanation:
        """Return the trial's likely causes, which need its journal, and their facts, which need its recording."""
        from labwatch.findings.present import present

        run = self.run
        cause = "" if self.error is None else cause_of(self.error)
        if cause == "race" and run.findings.races:
            return _explain_race(run.findings.races[0], run.source())
        if run.journal is None or cause in SELF_EXPLANATORY or _is_mistake_of_test(self.error):
            return Explanation()

        try:
            explanation = present(self.model, run.tools.diagnostics().detectors)
        except Exception as e:
            return Explanation().with_first_cause(shown(no_cause(e)))

        if cause == "died":  # one line's exception is one mistake, whatever has led to it
            line = self.model.evidence.error.line
            explanation = replace(explanation, mistake=Mistake("exception", str(line)) if line else Mistake())
        if reason := self._why_facts_are_missing():
            explanation = replace(explanation, facts=(reason,), fact_code=())
        return sanitize_explanation(explanation, run.journal)

    def _why_facts_are_missing(self) -> str:
        """Return a sentence if the attempt to record the trial has gone wrong, or else ""."""
        run = self.run
        if not run.is_repeatable:
            return NOT_REPEATABLE
        if run.recording and run.recording.error and has_facts(self.error):
            return no_facts(run.recording.error)
        return ""


def _is_mistake_of_test(error: BaseException | None) -> bool:
    """Whether a scenario has tripped over the harness, or a test function has used a name that does not exist."""
    if isinstance(error, LabFailure) and error.cause == "harness":
        return True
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
        line = line_at(access.place, source)
        if not source.has_file(line.file):  # an isolated server may name any file
            continue
        action = "write" if access.is_write else "read"
        locks = " and ".join(access.locks) or "no lock"
        highlights.append(Highlight(line, note=shown(f"{action}, holding {locks}")))

    field, _, _ = race.variable.partition("[")  # each trial may meet another of its elements, as in "Raft.queues[2]"
    place = str(highlights[0].line) if highlights else ""
    return Explanation(
        found=(Cause.of(shown(race.advice())),),
        highlights=tuple(highlights),
        source=source,
        mistake=Mistake(shown(f"data race on {field}"), shown(place)),
    )
