"""Group findings by their likely mistake, so that the terminal, --check and the grader report each mistake once.

All data races on one field are one mistake; the grader does not store the field, and compares their messages. Two other
failures share a group only if both have the same diagnosis at the same line. In --check, two broken rules about a
server's own decision, such as a vote, stay apart even then: one wrong diagnosis would join two mistakes. Only a warning
can join a group as an effect. The groups only choose what to show: verdicts and points count all trials.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, TypeVar

from labrun.record import Kind, Record, without_numbers
from labrun.worded_finding import WordedFinding

MAX_SYMPTOM = 60  # characters; the rest of a message has mostly values

Level = Literal["failure", "wrong step", "warning"]


@dataclass(frozen=True)
class Occurrence:
    """A finding, or the failure, of one trial."""

    finding: WordedFinding
    record: Record
    symptom: str = ""  # only of a failure: the broken rule, or else the message without its values
    stands_alone: bool = False  # whether it is no effect of a different finding
    reported_rules: tuple[str, ...] = ()  # further rules that its trial broke, which --check had reported already

    @property
    def level(self) -> Level:
        if self.symptom:
            return "failure"
        return "wrong step" if self.finding.certainty == "proved" else "warning"

    def has_cause_of(self, other: Occurrence) -> bool:
        """Whether both blame the same line for the same mistake."""
        return bool(self.finding.code and self.finding.place) and self.finding.key == other.finding.key

    def explains(self, other: Occurrence) -> bool:
        """Whether another occurrence repeats this one, or is a warning that looks like one of its effects."""
        mine, theirs = self.finding, other.finding
        if other.level == "failure":
            return self._explains_failure(other)
        is_at_same_line = bool(theirs.place) and theirs.place == mine.place
        if theirs.code:
            return other.has_cause_of(self) or (is_at_same_line and other.level == "warning")
        if is_at_same_line or theirs.kind in (mine.kind, self.symptom):
            return True
        effects = (*self.record.broken_rules, *self.record.warning_kinds) if mine.has_effect else ()
        return other.level == "warning" and theirs.kind in effects and not other.stands_alone

    def _explains_failure(self, other: Occurrence) -> bool:
        mine, theirs = self.finding, other.finding
        if "race" in (self.record.cause, other.record.cause) and self.level == "failure":
            # Trials meet the race on a field at different pairs of lines.
            return self.record.cause == other.record.cause and theirs.kind == mine.kind
        if theirs.code and not theirs.place:  # the grader keeps no diagnosis, only the quoted line
            return other.symptom == self.symptom and theirs.code == mine.code
        if other.symptom != self.symptom:
            has_diagnosis = bool(theirs.code or (theirs.place and theirs.kind != other.symptom))
            return has_diagnosis and theirs.key == mine.key and not other.stands_alone
        if theirs.code or theirs.key == mine.key:
            return theirs.key == mine.key
        if theirs.kind != other.symptom:  # without a recording, the same diagnosis names only a function
            return theirs.kind == mine.kind and bool(mine.code)
        # Most mistakes can make one of Go's checks fail, so its message says little about another test
        return other.record.cause != "lab" or other.record.test == self.record.test


AnyOccurrence = TypeVar("AnyOccurrence", bound=Occurrence)


def by_mistake(occurrences: Iterable[AnyOccurrence]) -> list[list[AnyOccurrence]]:
    """Group occurrences. Each group begins with its best explanation, and the groups keep the order of these.

    A finding that blames a line stands for those that do not, but a warning never stands for anything worse.
    """
    in_order = list(occurrences)
    groups: dict[int, list[AnyOccurrence]] = {}  # by the place of the first member
    known: list[tuple[AnyOccurrence, int]] = []
    for place, occurrence in sorted(enumerate(in_order), key=lambda pair: _rank(pair[1])):
        group = next((group for earlier, group in known if earlier.explains(occurrence)), place)
        groups.setdefault(group, []).append(occurrence)
        known.append((occurrence, group))
    return [groups[place] for place in sorted(groups)]


def _rank(occurrence: Occurrence) -> tuple[bool, ...]:
    """Sort the best explanations first. A failure that only refers to another test has no ranked facts."""
    record = occurrence.record
    only_refers = occurrence.level == "failure" and bool(record.facts) and not record.fact_ranks
    return (
        occurrence.level == "warning",
        not occurrence.finding.code,
        bool(occurrence.reported_rules),
        not occurrence.stands_alone,
        only_refers,
    )


def failure_in(record: Record) -> Occurrence:
    """Return the failure of a trial, with the kind and the line of its main finding."""
    if record.cause == "paper" and record.broken_rules:
        symptom = record.broken_rules[0]
    else:  # Go's messages contain commands, as in "one(apple) failed" and "commit index=2 server=1 apple"
        symptom = without_numbers(re.sub(r"\(.*?\)|index=.*", "", record.message))[:MAX_SYMPTOM] or "failure"
    kind = record.mistake_kind or record.mistake or symptom
    finding = WordedFinding(
        kind, "proved", record.mistake_place, record.message, code=record.code, has_effect=True, found_by="test"
    )
    return Occurrence(finding, record, symptom)


def failures_by_mistake(failures: Iterable[Record]) -> list[list[Record]]:
    """Group failed trials, and keep their order. Of many trials of one kind, only the first ones have a diagnosis."""
    records = list(failures)
    diagnosed: dict[Kind, Record] = {}
    for record in sorted(records, key=lambda record: not (record.causes or record.mistake or record.mistake_kind)):
        diagnosed.setdefault(record.kind, record)
    mistakes = by_mistake(map(failure_in, diagnosed.values()))
    mistake_of = {each.record.kind: number for number, group in enumerate(mistakes) for each in group}
    groups: dict[int, list[Record]] = {}
    for record in records:
        groups.setdefault(mistake_of[record.kind], []).append(record)
    return list(groups.values())
