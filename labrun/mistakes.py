"""Group findings by their likely mistake, so that the terminal, --check and the grader report each mistake once.

Facts decide first: a racing field, the line of an exception, a deadlock, a proved wrong step, or a broken rule.
Findings with the same fact are one mistake, and findings with different facts stay apart. A failure without such a
fact, such as a missed agreement, joins the failures that have its diagnosis. A broken rule may also join the wrong step
or the rule that has its diagnosis. Only a warning can join a group as an effect.

The groups only choose what to show: verdicts and points count all trials.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeVar

from labrun.record import Kind, Record, without_numbers
from labrun.worded_finding import Excerpt, WordedFinding

MAX_SYMPTOM = 60  # characters; the rest of a message has mostly values

Level = Literal["failure", "wrong step", "warning"]


class Proof(NamedTuple):
    """The fact that identifies a mistake."""

    source: Literal["race", "exception", "deadlock", "step", "rule"]
    name: str  # such as the racing field, or the kind of a step
    lines: frozenset[str] = frozenset()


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

    @property
    def excerpt(self) -> Excerpt | None:
        """The first excerpt in its report."""
        code = (self.record.similar or self.record).shown_code
        return code.excerpts[0] if code and code.excerpts else None

    @property
    def has_diagnosis(self) -> bool:
        return bool(self.finding.code) or self.finding.kind != self.symptom

    @functools.cached_property
    def proof(self) -> Proof | None:
        if self.level == "failure":
            return _proof_of_failure(self.finding, self.record)
        if self.level == "wrong step" and self.finding.place:
            return Proof("step", self.finding.kind, frozenset([self.finding.place]))
        return None

    def explains(self, other: Occurrence) -> bool:
        """Whether another occurrence repeats this one, or is a warning that looks like one of its effects."""
        if other.proof:
            return other.proof == self.proof or (other.proof.source == "rule" and self._has_led_to(other))
        if other.level == "failure":
            return self._has_diagnosis_of(other)
        mine, theirs = self.finding, other.finding
        is_at_same_line = bool(theirs.place) and theirs.place == mine.place
        if theirs.code:  # a warning
            functions = [each.excerpt.function for each in (self, other) if each.excerpt]
            is_in_same_function = len(functions) == 2 and functions[0] == functions[1]
            return is_at_same_line or (theirs.kind == mine.kind and is_in_same_function)
        if is_at_same_line or theirs.kind in (mine.kind, self.symptom):
            return True
        effects = (*self.record.broken_rules, *self.record.warning_kinds) if mine.has_effect else ()
        return other.level == "warning" and theirs.kind in effects and not other.stands_alone

    def _has_led_to(self, other: Occurrence) -> bool:
        """Whether this explains the broken rule of a trial that has proved no wrong step itself."""
        has_same_diagnosis = bool(other.finding.place) and other.finding.key == self.finding.key
        if self.proof and self.proof.source == "step":  # after a stall, the same step is only suspected
            rules = self.record.broken_rules[:1] if self.level == "failure" else ()
            return has_same_diagnosis or (other.proof is not None and other.proof.name in rules)
        # A rule about one server's own decision is a mistake of its own, unlike two leaders in one term.
        return has_same_diagnosis and not other.stands_alone

    def _has_diagnosis_of(self, other: Occurrence) -> bool:
        """Whether a failure without a proof looks like this occurrence."""
        mine, theirs = self.finding, other.finding
        has_same_symptom = other.symptom == self.symptom
        if theirs.code and not theirs.place:  # the grader keeps no diagnosis, only the quoted line
            return has_same_symptom and theirs.code == mine.code
        if not other.has_diagnosis:
            # Most mistakes can make one of Go's checks fail, so its message says little about another test.
            is_telling = other.record.cause != "lab" or other.record.test == self.record.test
            return has_same_symptom and (is_telling or theirs.key == mine.key)
        if theirs.kind != mine.kind:
            return False
        if theirs.place == mine.place or not theirs.place:
            return has_same_symptom or bool(theirs.place)
        if self.excerpt and other.excerpt and self.excerpt.place == other.excerpt.place:
            return True  # as when two handlers share a helper
        # Without a recording, a diagnosis names only a function, and quotes no line.
        return has_same_symptom and bool(mine.code) and not theirs.code


def _proof_of_failure(main: WordedFinding, record: Record) -> Proof | None:
    from labwatch.findings.finding import LOCK_CYCLE, LOCK_TAKEN_TWICE  # not above: every project loads this module

    if record.cause == "race":  # trials meet the race on a field at different pairs of lines
        return Proof("race", main.kind)
    if record.cause == "died" and (line := main.place or main.code):
        return Proof("exception", "", frozenset([line]))
    for finding in record.found_by("diagnosis"):
        if finding.kind in (LOCK_CYCLE, LOCK_TAKEN_TWICE):  # either thread of a cycle may come first
            return Proof("deadlock", finding.kind, frozenset(finding.lines))
        if finding.certainty == "proved" and finding.place:
            return Proof("step", finding.kind, frozenset([finding.place]))
        if finding.certainty == "proved" and finding.kind in record.broken_rules:
            return Proof("rule", finding.kind)
    if record.cause == "paper" and record.broken_rules:
        return Proof("rule", record.broken_rules[0])
    return None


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
        occurrence.proof is None,
        occurrence.proof is not None and occurrence.proof.source == "rule",
        not occurrence.finding.code,
        not occurrence.finding.place,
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
