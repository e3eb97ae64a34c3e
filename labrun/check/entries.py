"""The entries for the list of --check: the failure, the wrong steps and the warnings of each trial."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial

from labrun.check.checks import Check, Part
from labrun.layout.sections import about_finding
from labrun.mistakes import Occurrence, failure_in
from labrun.record import without_numbers
from labrun.worded_finding import WordedFinding, warning_of
from labrun.worker.exchange import Outcome


@dataclass(frozen=True, kw_only=True)
class Entry(Occurrence):
    """An occurrence, and where it was found. Its record has the explanation of its own finding."""

    part: str
    check: str

    @property
    def key(self) -> tuple[object, ...]:
        return self.part, self.check, self.record.test, self.level, self.finding.key, self.symptom, self.stands_alone


def entries_of(outcome: Outcome, part: Part, check: Check) -> Iterator[Entry]:
    record = outcome.record
    entry = partial(Entry, part=part.name, check=check.name, listed_rules=outcome.listed_rules)
    steps = record.found_by("inspection")
    for step in steps:
        yield entry(step, about_finding(record, step))
    if record.passed:
        stands_alone = outcome.scenario is not None and not any(step.has_effect for step in steps)
        for warning in _warnings(outcome):
            yield entry(warning, record.changed(message=warning.text), stands_alone=stands_alone)
        return
    failure = failure_in(record)
    is_own_decision = record.cause == "paper" and failure.symptom in set(record.broken_rules) - part.joint_rules
    finding = replace(failure.finding, text=outcome.text or record.message)
    yield entry(finding, record, failure.symptom, stands_alone=is_own_decision)


def _warnings(outcome: Outcome) -> Iterator[WordedFinding]:
    """Yield the warnings that need an action. A class of Python's warnings covers different mistakes."""
    for finding in (*outcome.record.found_by(), *(warning_of("", text, "python") for text in outcome.warnings)):
        if finding.found_by == "python" and finding.cost == "points":
            yield replace(finding, kind=without_numbers(finding.text))
        elif finding.found_by != "python" and finding.kind and (finding.cost or finding.found_by == "test"):
            yield replace(finding, certainty="warning", text=finding.as_warning)
