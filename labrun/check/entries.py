"""The entries for the list of --check: the failure, the wrong steps and the warnings of each trial.

The list has a group of entries for each mistake. Its first entry gets a report, which mentions the others.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial

from labrun.check.checks import Check, SelectedPart
from labrun.check.worker.exchange import WorkerOutcome
from labrun.record import without_numbers
from labrun.report.mistakes import Occurrence, failure_in
from labrun.stored_finding import LEAK, StoredFinding, warning_of


@dataclass(frozen=True, kw_only=True)
class Entry(Occurrence):
    """An occurrence, and where it was found. Its record has the explanation of its own finding."""

    check: Check
    position: int  # of its trial in the queue
    is_reading: bool = False  # of a wrong step or a warning: whether it rests on what messages or fields seem to mean

    @property
    def key(self) -> tuple[object, ...]:
        where = self.part, self.check.name, self.record.test
        return *where, self.level, self.finding.key, self.symptom, self.stands_alone, bool(self.reported_rules)

    @property
    def place(self) -> str:
        """The line of the solution at which to look first, or ""."""
        return self.finding.place or next(iter(self.finding.lines), "")


def entries_of(outcome: WorkerOutcome, part: SelectedPart, check: Check, position: int) -> Iterator[Entry]:
    record = outcome.record
    entry = partial(Entry, part=part.name, check=check, position=position, reported_rules=outcome.reported_rules)
    steps = record.found_by("inspection")
    for step in steps:
        yield entry(step, record.about(step), is_reading=True)
    if record.passed:
        stands_alone = outcome.scenario is not None and not any(step.has_effect for step in steps)
        for warning in _warnings(outcome):
            is_reading = warning.found_by == "rules" and warning.kind in part.rule_names  # unlike a busy loop
            yield entry(warning, record.changed(message=warning.text), stands_alone=stands_alone, is_reading=is_reading)
        return
    failure = failure_in(record)
    is_own_decision = bool(record.failed_rule) and record.failed_rule not in part.joint_rules
    finding = replace(failure.finding, text=outcome.text or record.message)
    yield entry(finding, record, failure.symptom, stands_alone=is_own_decision)


def _warnings(outcome: WorkerOutcome) -> Iterator[StoredFinding]:
    """Yield the warnings that need an action. Apart from leaks, a class of Python's warnings covers many mistakes."""
    for finding in (*outcome.record.all_findings, *(warning_of("", text, "python") for text in outcome.warnings)):
        line = next(iter(finding.lines), "")
        needs_action = finding.cost or finding.found_by == "test"
        if finding.kind == LEAK:
            yield replace(finding, place=line)
        elif finding.found_by == "python":
            if finding.cost == "points":
                yield replace(finding, kind=without_numbers(finding.text), place=line)
        elif finding.kind and needs_action:
            yield replace(finding, certainty="warning", text=finding.as_warning)
