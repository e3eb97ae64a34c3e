"""The findings in a trial's record, and the list that has one of them for each mistake.

The list only chooses what to show. Verdicts and points count all trials, so a mistake that the list takes for an effect
of another one appears in the next check.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Literal

from labrun.check.checks import Check, Part
from labrun.layout.sections import about_finding
from labrun.record import LAB_WARNING, Record, without_numbers
from labrun.worker.exchange import Outcome

MAX_KIND = 60  # characters of a message that stands for its kind

Level = Literal["failure", "wrong step", "warning"]


@dataclass(frozen=True)
class Finding:
    """A failure, a wrong step or a warning, and where it was found."""

    part: str
    check: str
    record: Record  # of the trial, with the explanation of this finding
    text: str
    level: Level = "failure"
    kind: str = ""
    place: str = ""  # the blamed line if the record quotes its code, or else a line to look at
    effects: frozenset[str] = frozenset()  # the kinds of other trouble in the trial that it can explain
    listed_rules: tuple[str, ...] = ()  # that its trial has broken, too
    stands_alone: bool = False  # whether it is listed although it has followed another finding in some trial

    @property
    def key(self) -> tuple[object, ...]:
        return self.part, self.check, self.record.test, self.level, self.kind, self.place, self.stands_alone

    def explains(self, other: Finding) -> bool:
        """Whether another finding repeats this one, or blames no line and looks like one of its effects."""
        is_at_same_line = bool(other.place) and other.place == self.place
        if other.record.code:
            return is_at_same_line and (other.kind == self.kind or other.level == "warning")
        return is_at_same_line or other.kind == self.kind or (other.kind in self.effects and not other.stands_alone)


def findings_of(outcome: Outcome, part: Part, check: Check) -> Iterator[Finding]:
    record = outcome.record
    finding = partial(Finding, part.name, check.name, listed_rules=outcome.listed_rules)
    trouble = frozenset((*record.broken_rules, *record.warning_kinds))
    for step in record.findings:
        level: Level = "wrong step" if step.certainty == "proved" else "warning"
        shown = about_finding(record, step)
        yield finding(shown, step.text, level, step.kind, step.place, trouble if step.has_effect else frozenset())
    if record.passed:
        stands_alone = outcome.scenario is not None and not any(step.has_effect for step in record.findings)
        for kind, text in _warnings(outcome):
            yield finding(record.changed(message=text), text, "warning", kind, stands_alone=stands_alone)
        return
    symptom = without_numbers(record.message)[:MAX_KIND]
    kind = record.mistake_kind or symptom
    is_past_listed_rule = record.cause == "paper" and bool(outcome.listed_rules)  # its entry says so
    text = outcome.text or record.message
    effects = trouble | {symptom}
    yield finding(record, text, "failure", kind, record.mistake_place, effects, stands_alone=is_past_listed_rule)


def _warnings(outcome: Outcome) -> Iterator[tuple[str, str]]:
    """Yield the kind and the text of each warning. A class of Python's warnings covers different mistakes."""
    record = outcome.record
    kinds = dict(zip(record.warnings, record.warning_kinds, strict=False))
    for text in (*record.warnings, *outcome.warnings):
        kind = kinds.get(text, "Warning")
        yield without_numbers(text) if kind.endswith("Warning") else kind, text
    for line in record.printed_warnings:
        if line.startswith(LAB_WARNING):
            yield "needless election", line.removeprefix("warning: ")


def one_for_each_mistake(findings: Sequence[Finding]) -> list[Finding]:
    """Leave out repetitions and effects, and keep the order.

    A finding that blames a line stands for those that do not, but a warning never stands for anything worse.
    """
    kept: list[Finding] = []
    known: list[Finding] = []
    for finding in sorted(findings, key=_rank):
        if not any(earlier.explains(finding) for earlier in known):
            kept.append(finding)
        known.append(finding)
    return [finding for finding in findings if finding in kept]


def _rank(finding: Finding) -> tuple[bool, ...]:
    """Sort the best explanations first. A failure that only refers to another test has no ranked facts."""
    record = finding.record
    only_refers = finding.level == "failure" and bool(record.facts) and not record.fact_ranks
    return (
        finding.level == "warning",
        not record.code,
        bool(finding.listed_rules),
        not finding.stands_alone,
        only_refers,
    )
