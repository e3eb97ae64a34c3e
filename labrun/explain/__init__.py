"""From a finished trial to the findings that its record keeps. `explain` has the whole sequence.

    reruns        the hidden runs that add a journal and a recording
    differences   whether a rerun has repeated the run, and where it has not
    stored_form   a finding's sentence, facts and code
    sanitizing    make a solution's values fit for a record
    excerpts      the statements around a line, with their values
    inspection    --inspect, which lists all wrong steps, even of a trial that has passed

The detectors are imported when they are needed, because passing trials do without them.
"""

import traceback
from typing import NamedTuple

from labrpc.harness.failures import LabFailure
from labrun.explain.reruns import rerun
from labrun.record import cause_of
from labrun.run.busy_machine import TooBusy
from labrun.run.trial_result import TrialResult
from labrun.run.trial_settings import LabTest
from labrun.stored_finding import NO_FAILURE, StoredFinding, likely_cause
from labwatch.findings.finding import no_cause, no_facts
from labwatch.wording import shown
lazy from labrun.explain.stored_form import store_causes, store_failure, store_race
lazy from labwatch.findings.detection import detect, link
lazy from labwatch.findings.highlights import choose_lines

SELF_EXPLANATORY = ("exit", "forbidden")  # a call such as breakpoint() has cut the trial short, so all else is missing


class Explanation(NamedTuple):
    """A trial's result, with the journal and recording from its reruns, and the findings of its report."""

    result: TrialResult
    failure: StoredFinding = NO_FAILURE  # with the report's facts and excerpts
    causes: tuple[StoredFinding, ...] = ()  # the most telling one first, and then the other mistakes

    @property
    def findings(self) -> tuple[StoredFinding, ...]:
        return self.failure, *self.causes

    def with_first_cause(self, text: str) -> Explanation:
        """Add a cause that no detector has found, such as a busy machine."""
        return self._replace(causes=(likely_cause(shown(text)), *self.causes)) if text else self


def explain(result: TrialResult, test: LabTest | None = None, *, all_pieces: bool = True) -> Explanation:
    """Explain a failure, or the warning of a trial that has passed. With a `test`, the trial may run again."""
    if test is not None:
        result = rerun(result, test, all_pieces=all_pieces)

    if isinstance(result.error, TooBusy):
        return Explanation(result).with_first_cause(result.seen.overload)
    busy_loop = result.seen.busy_loop.message(result.source) if result.seen.busy_loop else ""
    if result.error is not None and cause_of(result.error) == "race" and result.seen.races:
        return Explanation(result, *store_race(result)).with_first_cause(busy_loop)
    if result.journal is None or _needs_no_cause(result.error):
        return Explanation(result).with_first_cause(busy_loop)

    try:
        trial = result.model  # gathers the evidence
        searches = detect(trial, result.settings.tools.diagnostics().detectors)
        findings = link(searches, trial)
    except Exception as e:
        return Explanation(result).with_first_cause(no_cause(e)).with_first_cause(busy_loop)
    try:
        lines = choose_lines(findings, trial)
        failure = store_failure(findings, lines, result)
    except Exception as e:  # the causes hold without their code
        lines, failure = (), NO_FAILURE.with_note(shown(no_facts(e)))
    return Explanation(result, failure, store_causes(findings, lines, trial)).with_first_cause(busy_loop)


def _needs_no_cause(error: BaseException | None) -> bool:
    """Whether the message says it all, as when a scenario trips over the harness or a test uses an unknown name."""
    if error is not None and cause_of(error) in SELF_EXPLANATORY:
        return True
    if isinstance(error, LabFailure) and error.cause == "harness":
        return True
    if not isinstance(error, NameError | AttributeError):
        return False
    if isinstance(error, AttributeError) and error.obj is None:
        return False  # the solution may have returned that None
    functions = [frame.f_code.co_name for frame, _ in traceback.walk_tb(error.__traceback__)]
    return bool(functions) and functions[-1].lower().startswith("test")
