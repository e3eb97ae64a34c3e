"""The results of --check for one version of a solution. pytest's cache keeps them for the next check."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Literal

import msgspec
import pytest

from labrun.check.checks import HUNT, ORDER, Check, Part
from labrun.labs.lab2.rules import EXTENDED_RULES
from labrun.record import LAB_WARNING, Record, without_numbers

MAX_KEPT = 20  # kinds of warnings, and of unchecked rules

Flaw = Literal["failure", "race", "rule", "extended rule", "warning", "extended warning"]
"""The worst thing in a trial. All but the first have passed the lab's own checks, and a policy says what they cost."""

FINDINGS: tuple[Flaw, ...] = ("failure", "race", "rule", "extended rule")


def flaw_of(record: Record) -> Flaw | None:
    if record.cause == "paper":
        return "extended rule" if EXTENDED_RULES.issuperset(record.broken_rules or [""]) else "rule"
    if not record.passed:
        return "race" if record.cause == "race" else "failure"
    if record.warnings:
        return "extended warning" if EXTENDED_RULES.issuperset(record.warning_kinds or [""]) else "warning"
    return None


@dataclass(frozen=True)
class Outcome:
    """A trial or a hunt that has ended."""

    record: Record
    text: str = ""  # the whole message of a failure
    warnings: tuple[str, ...] = ()  # that are not in the record
    scenarios: int = 0  # of a hunt


@dataclass(frozen=True)
class Finding:
    """A failure, and where it was found."""

    part: str
    check: str
    record: Record
    text: str


@dataclass
class Tally:
    """The trials of one test in one check. For a hunt, a trial is a scenario."""

    next_seed: int
    trials: int = 0
    flaws: dict[Flaw, int] = field(default_factory=dict)  # how many trials had each
    seconds: float = 0.0  # of real time, for all trials

    def count(self, flaws: Iterable[Flaw]) -> int:
        return sum(self.flaws.get(flaw, 0) for flaw in flaws)

    @property
    def findings(self) -> int:
        return self.count(FINDINGS)


@dataclass(frozen=True)
class Warned:
    """The first warning of a kind."""

    part: str
    text: str
    repeat: str


@dataclass
class Results:
    """Everything that all checks of one version of a solution have found."""

    version: str  # a digest of the solution, the tests and the lab
    first_seed: int
    runs: int = 0  # of --check
    seconds: float = 0.0  # that these have taken
    tallies: dict[str, dict[str, Tally]] = field(default_factory=dict)  # by check and test
    findings: list[Finding] = field(default_factory=list)  # the first one of each test in each check
    warnings: dict[str, Warned] = field(default_factory=dict)  # by their text without numbers
    unchecked: list[str] = field(default_factory=list)  # rules of the paper, with the reasons
    to_repeat: list[Finding] = field(default_factory=list)  # findings in an earlier version

    def tally(self, check: Check, test: str) -> Tally:
        return self.tallies.setdefault(check.name, {}).setdefault(test, Tally(self.first_seed))

    def add(self, part: Part, check: Check, outcome: Outcome) -> None:
        record = outcome.record
        tally = self.tally(check, record.test)
        tally.trials += outcome.scenarios or 1
        tally.seconds += record.elapsed
        if record.passed:
            self._add_warnings(part, outcome)
        elif not tally.findings:
            self.findings.append(Finding(part.name, check.name, record, outcome.text or record.message))
        if flaw := flaw_of(record):
            tally.flaws[flaw] = tally.flaws.get(flaw, 0) + 1
        self.unchecked = list(dict.fromkeys([*self.unchecked, *record.unchecked]))[:MAX_KEPT]

    def _add_warnings(self, part: Part, outcome: Outcome) -> None:
        record = outcome.record
        of_lab = [line.strip() for line in record.lines if line.strip().startswith(LAB_WARNING)]
        for text in (*record.warnings, *outcome.warnings, *(line.removeprefix("warning: ") for line in of_lab)):
            if len(self.warnings) < MAX_KEPT:
                self.warnings.setdefault(without_numbers(text), Warned(part.name, text, record.repeat))

    def findings_in(self, part: Part) -> list[Finding]:
        """Return a part's findings: those of cheaper checks first, and then in the order of the tests."""
        places = {test: place for place, test in enumerate(part.tests)}
        selected = {*part.tests, *part.tests_of(HUNT)}
        return sorted(
            (f for f in self.findings if f.part == part.name and f.record.test in selected),
            key=lambda f: (ORDER.index(f.check), places.get(f.record.test, 0)),
        )


def load(cache: pytest.Cache | None, key: str, fresh: Results, *, start_again: bool) -> Results:
    """Return the saved results if they are of the same version. Otherwise return `fresh`, with failures to repeat."""
    try:
        saved = msgspec.convert(cache.get(key, None) if cache is not None else None, Results)
    except msgspec.ValidationError:  # there are none, or another release has saved them
        return fresh
    if start_again:
        return fresh
    if saved.version == fresh.version:
        return saved
    fresh.to_repeat = sorted(saved.findings, key=lambda f: ORDER.index(f.check)) or saved.to_repeat
    return fresh


def save(cache: pytest.Cache | None, key: str, results: Results) -> None:
    if cache is not None:
        cache.set(key, msgspec.to_builtins(results))
