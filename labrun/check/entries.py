"""The entries for the list of --check: the failure, the wrong steps and the warnings of each trial.

The list has a group of entries for each mistake. Its first entry gets a report, which mentions the others.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial

from labrun.check.checks import Check, Part
from labrun.layout.sections import about_finding
from labrun.mistakes import Occurrence, by_mistake, failure_in
from labrun.record import without_numbers
from labrun.worded_finding import LEAK, WordedFinding, warning_of
from labrun.worker.exchange import Outcome


@dataclass(frozen=True, kw_only=True)
class Entry(Occurrence):
    """An occurrence, and where it was found. Its record has the explanation of its own finding."""

    part: str
    check: Check
    position: int  # of its trial in the queue

    @property
    def key(self) -> tuple[object, ...]:
        where = self.part, self.check.name, self.record.test
        return *where, self.level, self.finding.key, self.symptom, self.stands_alone, bool(self.reported_rules)

    @property
    def place(self) -> str:
        """The line of the solution at which to look first, or ""."""
        return self.finding.place or next(iter(self.finding.lines), "")

    def follows_from(self, other: Entry) -> bool:
        """Whether this entry may be an effect of the failure `other`, and has no evidence of its own.

        A wrong step without a line has only seen wrong results, and so has a failure without a diagnosis. So has a test
        whose trial went on past the other's broken rule, as with an apply error after a vote for an older log.
        """
        is_beside_failure = other.level == "failure" and other.part == self.part
        if self.level == "wrong step":
            return is_beside_failure and not self.finding.place
        if self.level == "failure" and self.record.cause == "lab" and not (self.proof or self.has_diagnosis):
            return is_beside_failure and (other.proof is not None or other.has_diagnosis)
        if self.level == "warning" or self.stands_alone or other.symptom not in self.reported_rules:
            return False
        return self.proof is None or self.proof.source == "rule"


def group_entries(entries: Iterable[Entry]) -> list[list[Entry]]:
    """Return a group for each mistake. A group that has only effects of another one joins it."""
    groups = by_mistake(entries)
    for group in groups[::-1]:  # if two groups follow from each other, the earlier one stays
        for other in groups:
            if other is group or any(entry.must_stay_apart_from(other) for entry in group):
                continue
            if all(any(map(entry.follows_from, other)) for entry in group):
                groups.remove(group)
                other += group
                break
    return groups


def entries_of(outcome: Outcome, part: Part, check: Check, position: int) -> Iterator[Entry]:
    record = outcome.record
    entry = partial(Entry, part=part.name, check=check, position=position, reported_rules=outcome.reported_rules)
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
    """Yield the warnings that need an action. Apart from leaks, a class of Python's warnings covers many mistakes."""
    for finding in (*outcome.record.found_by(), *(warning_of("", text, "python") for text in outcome.warnings)):
        line = next(iter(finding.lines), "")
        if finding.kind == LEAK:
            yield replace(finding, place=line)
        elif finding.found_by == "python" and finding.cost == "points":
            yield replace(finding, kind=without_numbers(finding.text), place=line)
        elif finding.found_by != "python" and finding.kind and (finding.cost or finding.found_by == "test"):
            yield replace(finding, certainty="warning", text=finding.as_warning)
