"""Group findings by their likely mistake, so that the terminal, --check and the grader report each mistake once.

A *proof* decides first: a racing field, the line of an exception, a deadlock, a proved wrong step, or a broken rule.
Findings with the same proof are one mistake, and findings with different proofs stay apart. A failure without a proof,
such as a missed agreement, joins the failures that have its diagnosis. A broken rule may also join the wrong step
that has led to it, or the rule that has its diagnosis. A warning may join a finding of which it looks like an effect.
A wrong result and a hang are different facts, so only a proof joins them.

`likeness` decides this for two occurrences. The groups only choose what to show: verdicts and points count all trials.
"""

import enum
import functools
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Literal, NamedTuple

from labrun.record import WRONG_RESULTS, Kind, Record, without_numbers
from labrun.stored_finding import Excerpt, StoredFinding
lazy from labwatch.findings.finding import LOCK_CYCLE, LOCK_TAKEN_TWICE

MAX_SYMPTOM = 60  # characters; the rest of a message has mostly values

HANGS = ("no return", "no progress", "no election", "no agreement", "duty", "flood")  # values of Record.failure_kind

Level = Literal["failure", "wrong step", "warning"]


class Proof(NamedTuple):
    """Evidence that identifies a mistake. Equal proofs are one mistake."""

    source: Literal["race", "exception", "deadlock", "step", "rule"]
    name: str  # such as the racing field, or the kind of a step
    lines: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Occurrence:
    """A finding, or the failure, of one trial."""

    finding: StoredFinding
    record: Record
    symptom: str = ""  # only of a failure: the broken rule, or else the message without its values
    stands_alone: bool = False  # whether it is no effect of a different finding
    reported_rules: tuple[str, ...] = ()  # further rules that its trial broke, which --check had reported already
    part: str = ""  # only --check sets it; a failure without a diagnosis may then join another one of its part

    @property
    def level(self) -> Level:
        if self.symptom:
            return "failure"
        return "wrong step" if self.finding.certainty == "proved" else "warning"

    @property
    def excerpt(self) -> Excerpt | None:
        """The first excerpt in its report. After a failure on real threads, that may be about a similar trial."""
        return (self.record.similar or self.record).first_excerpt

    @property
    def has_diagnosis(self) -> bool:
        """Whether more is known of a failure than its symptom, which `failure_in` uses in place of a missing kind."""
        return bool(self.finding.code) or self.finding.kind != self.symptom

    def must_stay_apart_from(self, group: Iterable[Occurrence]) -> bool:
        """Whether this failure has no proof, and is a wrong result where a group has a hang, or the other way round."""
        if self.level != "failure" or self.proof is not None:
            return False
        kinds = {member.record.failure_kind for member in group if member.level == "failure"}
        if self.record.failure_kind in WRONG_RESULTS:
            return not kinds.isdisjoint(HANGS)
        return self.record.failure_kind in HANGS and not kinds.isdisjoint(WRONG_RESULTS)

    @functools.cached_property
    def proof(self) -> Proof | None:
        if self.level == "failure":
            return _proof_of_failure(self.finding, self.record)
        if self.level == "wrong step" and self.finding.place:
            return Proof("step", self.finding.kind, frozenset([self.finding.place]))
        return None


def _proof_of_failure(main: StoredFinding, record: Record) -> Proof | None:
    """Return the proof in a failed trial, whose main finding is `main`; None if its diagnosis is only a guess."""
    if record.cause == "race":  # trials meet the race on a field at different pairs of lines, so only the field counts
        return Proof("race", main.kind)
    raising_line = main.place or main.code
    if record.cause == "died" and raising_line:
        return Proof("exception", "", frozenset([raising_line]))

    for finding in record.found_by("diagnosis"):
        if finding.kind in (LOCK_CYCLE, LOCK_TAKEN_TWICE):  # either thread of a cycle may come first
            return Proof("deadlock", finding.kind, frozenset(finding.lines))
        if finding.certainty != "proved":
            continue
        if finding.place:
            return Proof("step", finding.kind, frozenset([finding.place]))
        if finding.kind in record.broken_rules:  # a rule reads only messages, so it blames no line
            return Proof("rule", finding.kind)

    if record.failed_rule:  # no diagnosis says more
        return Proof("rule", record.failed_rule)
    return None


# --- whether an occurrence joins the group of a `known` one ---


class Likeness(enum.IntEnum):
    NONE = 0
    EFFECT = 1  # the occurrence has no evidence of its own, and may follow from the known one
    SAME = 2


def likeness(new: Occurrence, known: Occurrence, group: Iterable[Occurrence] = ()) -> Likeness:
    """Decide whether an occurrence shows the same mistake as a known one, which belongs to a `group`."""
    if new.must_stay_apart_from([known, *group]):
        return Likeness.NONE
    if _has_same_evidence(new, known):
        return Likeness.SAME
    return Likeness.EFFECT if new.part and _may_follow_from(new, known) else Likeness.NONE


def _has_same_evidence(new: Occurrence, known: Occurrence) -> bool:
    """Compare two occurrences by the strongest evidence that `new` has: a proof, a diagnosis or a line."""
    if new.proof is not None:
        if new.proof == known.proof:
            return True
        return new.proof.source == "rule" and _is_broken_by(new, known)
    if new.level == "failure":
        return _has_same_diagnosis(new, known)
    if new.finding.code:
        return _blames_same_code(new, known)
    return _repeats_or_follows(new, known)


def _is_broken_by(broken_rule: Occurrence, known: Occurrence) -> bool:
    """Whether a known mistake has broken the rule in a trial that has proved no wrong step itself."""
    assert broken_rule.proof is not None
    has_same_kind_and_line = bool(broken_rule.finding.place) and broken_rule.finding.key == known.finding.key

    is_step = known.proof is not None and known.proof.source == "step"
    if is_step and has_same_kind_and_line:
        return True  # the trial has the same step, but only suspects it, as after a stall
    # A rule about one server's own decision is a mistake of its own, unlike two leaders in one term.
    if not is_step:
        return has_same_kind_and_line and not broken_rule.stands_alone
    if broken_rule.stands_alone and broken_rule.finding.code:
        return False  # its trial was recorded, and has shown a line of its own in place of the step
    # In a failed trial, the step has come before the first broken rule, and is that rule's cause.
    return known.level == "failure" and broken_rule.proof.name in known.record.broken_rules[:1]


def _has_same_diagnosis(failure: Occurrence, known: Occurrence) -> bool:
    """Whether a failure without a proof looks like a known occurrence."""
    found = failure.finding
    has_same_symptom = failure.symptom == known.symptom

    if found.code and not found.place:  # the grader keeps no diagnosis, only the quoted line
        return has_same_symptom and found.code == known.finding.code

    if not failure.has_diagnosis:
        # Most mistakes can fail one of Go's checks. So its message links two tests only if neither has a diagnosis.
        is_check_of_other_test = failure.record.cause == "lab" and failure.record.test != known.record.test
        if is_check_of_other_test:
            return has_same_symptom and found.key == known.finding.key
        return has_same_symptom

    if found.kind != known.finding.kind:
        return False
    if not found.place:  # a kind alone, such as a stalled stage, fits many mistakes
        return has_same_symptom
    if found.place == known.finding.place:
        return True
    if failure.excerpt and known.excerpt and failure.excerpt.place == known.excerpt.place:
        return True  # the diagnoses name different lines, but show the same one, as when two handlers share a helper
    # Without a recording, a diagnosis names only a function, and quotes no line. So the places of one mistake differ.
    only_known_has_line = bool(known.finding.code) and not found.code
    return has_same_symptom and only_known_has_line


def _blames_same_code(warning: Occurrence, known: Occurrence) -> bool:
    """Whether a warning that blames a line has the line of a known occurrence, or its kind and function."""
    if _is_at_same_line(warning, known):
        return True
    if warning.excerpt is None or known.excerpt is None:
        return False
    return warning.finding.kind == known.finding.kind and warning.excerpt.function == known.excerpt.function


def _repeats_or_follows(new: Occurrence, known: Occurrence) -> bool:
    """Whether a finding that quotes no line repeats a known occurrence, or is a warning that looks like its effect."""
    kind = new.finding.kind
    if _is_at_same_line(new, known) or kind in (known.finding.kind, known.symptom):
        return True
    may_be_effect = new.level == "warning" and not new.stands_alone and known.finding.has_effect
    is_in_known_trial = kind in known.record.broken_rules or kind in known.record.warning_kinds
    return may_be_effect and is_in_known_trial


def _may_follow_from(new: Occurrence, known: Occurrence) -> bool:
    """Whether an occurrence without evidence of its own may be an effect of a known failure.

    It is a wrong step without a line, a failure without a diagnosis, or a trial that continued past the known broken
    rule, as with an apply error after a vote for an older log.
    """
    is_beside_failure = known.level == "failure" and known.part == new.part
    if new.level == "wrong step":
        return is_beside_failure and not new.finding.place
    has_failed_check = new.level == "failure" and new.record.cause == "lab"
    is_unexplained = not new.proof and not new.has_diagnosis
    if has_failed_check and is_unexplained:
        is_known_explained = known.proof is not None or known.has_diagnosis
        return is_beside_failure and is_known_explained
    if new.level == "warning" or new.stands_alone or known.symptom not in new.reported_rules:
        return False
    return new.proof is None or new.proof.source == "rule"


def _is_at_same_line(new: Occurrence, known: Occurrence) -> bool:
    return bool(new.finding.place) and new.finding.place == known.finding.place


# --- grouping ---


def by_mistake[AnyOccurrence: Occurrence](occurrences: Iterable[AnyOccurrence]) -> list[list[AnyOccurrence]]:
    """Group occurrences. Each group begins with its best explanation, and the groups keep the order of these.

    The occurrences are taken from the best to the worst, and each joins the likest earlier one. So a finding that
    blames a line stands for those that do not, but a warning never stands for anything worse.
    """
    best_first = sorted(enumerate(occurrences), key=lambda numbered: _rank(numbered[1]))
    groups: dict[int, list[AnyOccurrence]] = {}  # by the position of their best member in `occurrences`
    grouped: list[tuple[AnyOccurrence, int]] = []  # each with the key of its group
    for position, occurrence in best_first:
        key, best = position, Likeness.NONE  # of a new group
        for known, key_of_known in grouped:
            if (found := likeness(occurrence, known, groups[key_of_known])) > best:
                key, best = key_of_known, found
            if best is Likeness.SAME:
                break
        groups.setdefault(key, []).append(occurrence)
        grouped.append((occurrence, key))
    return [groups[key] for key in sorted(groups)]


def _rank(occurrence: Occurrence) -> tuple[bool, ...]:
    """Return a sort key that puts the best explanations first. Each item is a weakness, and the first weighs most."""
    record = occurrence.record
    proof = occurrence.proof
    # The only "fact" of such a failure is a note, such as the name of another test that has failed alike.
    has_only_a_note = occurrence.level == "failure" and bool(record.failure.facts) and not record.failure.fact_ranks
    return (
        occurrence.level == "warning",
        proof is None,
        proof is None and not occurrence.has_diagnosis,
        proof is not None and proof.source == "rule",  # the other proofs have lines
        not occurrence.finding.code,
        not occurrence.finding.place,
        not (occurrence.level == "failure" and record.is_harm),  # harm shows why the mistake matters
        bool(occurrence.reported_rules),  # its trial went on past a broken rule, so it may be an effect
        not occurrence.stands_alone,
        has_only_a_note,
    )


def failure_in(record: Record) -> Occurrence:
    """Return the failure of a trial, with the kind and the line of its main finding."""
    symptom = _symptom_in(record)
    main = record.failure
    finding = replace(main, kind=main.kind or symptom, text=record.message, has_effect=True)
    return Occurrence(finding, record, symptom)


def _symptom_in(record: Record) -> str:
    """Return the rule that has failed a trial, or else the beginning of its message without the values."""
    if record.failed_rule:
        return record.failed_rule
    # Go's messages contain commands, as in "one(apple) failed" and "commit index=2 server=1 apple".
    without_commands = re.sub(r"\(.*?\)|index=.*", "", record.message)
    return without_numbers(without_commands)[:MAX_SYMPTOM] or "failure"


def failures_by_mistake(failures: Iterable[Record]) -> list[list[Record]]:
    """Group failed trials, and keep their order.

    Of the trials with one `Record.kind`, only the first ones are diagnosed. So one diagnosed trial stands for them all.
    """
    records = list(failures)
    examples: dict[Kind, Record] = {}
    for record in sorted(records, key=_lacks_diagnosis):
        examples.setdefault(record.kind, record)

    mistake_of: dict[Kind, int] = {}
    for number, group in enumerate(by_mistake(failure_in(example) for example in examples.values())):
        for occurrence in group:
            mistake_of[occurrence.record.kind] = number

    groups: dict[int, list[Record]] = {}
    for record in records:
        groups.setdefault(mistake_of[record.kind], []).append(record)
    return list(groups.values())


def _lacks_diagnosis(record: Record) -> bool:
    return not (record.found_by("diagnosis") or record.failure.kind)
