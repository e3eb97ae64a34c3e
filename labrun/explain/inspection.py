"""--inspect: run a lab's inspections on a trial, even if it has passed.

A mistake may take hundreds of trials to fail a test, but its wrong step is in the recording of the first one.
"""

from typing import NamedTuple

from labrun.explain.stored_form import store_wrong_step
from labrun.run.evidence import has_facts
from labrun.run.trial_result import TrialResult
from labrun.stored_finding import StoredFinding
from labwatch.findings.finding import Finding
from labwatch.source import Line
from labwatch.wording import shown

MAX_FINDINGS = 20  # of a trial


class Inspection(NamedTuple):
    """The result of inspecting a trial."""

    findings: tuple[StoredFinding, ...] = ()  # the first one of each kind and line
    unchecked: tuple[str, ...] = ()  # why findings may be missing


def inspect_trial(result: TrialResult) -> Inspection:
    """Run the lab's inspections on a trial with a recording."""
    if result.trial is None or not has_facts(result.error):
        return Inspection()
    if obstacle := _obstacle(result):
        return Inspection(unchecked=(_not_checked(obstacle),))
    found: dict[object, StoredFinding] = {}
    try:
        trial = result.model
        detectors = result.settings.tools.diagnostics().inspections
        for finding in (finding for detector in detectors for finding in detector(trial)):
            key = finding.kind, finding.blamed
            if finding.certainty == "suspected" or key in found or len(found) >= MAX_FINDINGS:
                continue
            if not _is_dismissed(finding, result):
                found[key] = store_wrong_step(finding, trial)
        unchecked = tuple(map(shown, trial.unchecked_steps()))
    except Exception as e:
        unchecked = (_not_checked(f"of an internal error; please report it: {e!r}"),)
    return Inspection(tuple(found.values()), unchecked)


def _is_dismissed(finding: Finding, result: TrialResult) -> bool:
    """The comment may be on any line that the report names, such as the caller of a helper. Without one, anywhere."""
    lines: list[Line | None] = [line for line in (finding.blamed, *finding.places, *finding.lines) if line]
    return any(result.settings.dismisses(finding.kind, line) for line in lines or [None])


def _obstacle(result: TrialResult) -> str:
    """Return why a trial that was repeated cannot be inspected, or ""."""
    if result.recording is None or result.journal is None:
        return "a repetition of the trial ended differently; --sim-check finds out why"
    if result.recording.error:
        return f"of an internal error; please report it: {result.recording.error!r}"
    return "the trial had too many messages to keep" if result.journal.dropped else ""


def _not_checked(reason: str) -> str:
    return shown(f"not checked: the servers' steps, because {reason}")
