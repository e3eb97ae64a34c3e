"""The findings in a trial's record, and the list that has one of them for each mistake.

Two different failures share an entry only if both blame the same line for the same mistake. A broken rule about one
server's own decision, such as a vote, never shares its entry with a different failure. Only a warning can be left out
as an effect of another entry. The list only chooses what to show: verdicts and points count all trials.
"""

from __future__ import annotations

import re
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
    symptom: str = ""  # of a failure: the broken rule, or else the message without its values
    effects: frozenset[str] = frozenset()  # the kinds of other trouble in the trial that it can explain
    listed_rules: tuple[str, ...] = ()  # that its trial has broken, too
    stands_alone: bool = False  # whether it is no effect of a different finding

    @property
    def key(self) -> tuple[object, ...]:
        return (
            self.part,
            self.check,
            self.record.test,
            self.level,
            self.kind,
            self.place,
            self.symptom,
            self.stands_alone,
        )

    def has_cause_of(self, other: Finding) -> bool:
        """Whether both blame the same line for the same mistake."""
        return bool(self.record.code and self.place) and (self.kind, self.place) == (other.kind, other.place)

    def explains(self, other: Finding) -> bool:
        """Whether another finding repeats this one, or is a warning that looks like one of its effects."""
        is_at_same_line = bool(other.place) and other.place == self.place
        is_different_failure = other.level == "failure" and other.symptom != self.symptom
        if is_different_failure and (other.stands_alone or not other.record.code):
            return False
        if other.record.code:
            return other.has_cause_of(self) or (is_at_same_line and other.level == "warning")
        if is_at_same_line or other.kind in (self.kind, self.symptom):
            return True
        return other.level == "warning" and other.kind in self.effects and not other.stands_alone


def findings_of(outcome: Outcome, part: Part, check: Check) -> Iterator[Finding]:
    record = outcome.record
    finding = partial(Finding, part.name, check.name, listed_rules=outcome.listed_rules)
    trouble = frozenset((*record.broken_rules, *record.warning_kinds))
    for step in record.findings:
        level: Level = "wrong step" if step.certainty == "proved" else "warning"
        shown = about_finding(record, step)
        yield finding(
            shown, step.text, level, step.kind, step.place, effects=trouble if step.has_effect else frozenset()
        )
    if record.passed:
        stands_alone = outcome.scenario is not None and not any(step.has_effect for step in record.findings)
        for kind, text in _warnings(outcome):
            yield finding(record.changed(message=text), text, "warning", kind, stands_alone=stands_alone)
        return
    rule = next(iter(record.broken_rules), "") if record.cause == "paper" else ""
    symptom = rule or _without_values(record.message)
    is_own_decision = bool(rule) and rule not in part.joint_rules
    kind = record.mistake_kind or symptom
    text = outcome.text or record.message
    yield finding(record, text, "failure", kind, record.mistake_place, symptom, trouble, stands_alone=is_own_decision)


def _without_values(message: str) -> str:
    """Remove numbers and commands from a message, as in "one(apple) failed" and "commit index=2 server=1 apple"."""
    return without_numbers(re.sub(r"\(.*?\)|index=.*", "", message))[:MAX_KIND]


def _warnings(outcome: Outcome) -> Iterator[tuple[str, str]]:
    """Yield the kind and the text of each warning. A class of Python's warnings covers different mistakes."""
    record = outcome.record
    kinds = dict(zip(record.warnings, record.warning_kinds, strict=False))
    for text in (*record.warnings, *outcome.warnings):
        kind = kinds.get(text, "Warning")
        yield without_numbers(text) if kind.endswith("Warning") else kind, text
    for remark in record.remarks:
        if f"warning: {remark}" in record.printed_warnings:  # a warning without points; it begins with its kind
            yield remark.partition(":")[0], remark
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
