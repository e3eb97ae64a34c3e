"""The results of --check for one version of a solution. pytest's cache keeps them for the next check."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

import msgspec
import pytest

from labrun.check.checks import HUNT, ORDER, STEPS, TESTS, Check, Part
from labrun.hunt.rounds import Tries
from labrun.record import LAB_WARNING, Record, without_numbers
from labrun.tally import Tally
from labrun.trial_id import Key
from labrun.watchers.polling import Polling
from labrun.worker.exchange import Outcome

MAX_KEPT = 20  # kinds of warnings, and of unchecked rules


@dataclass(frozen=True)
class Finding:
    """A failure, and where it was found."""

    part: str
    check: str
    record: Record
    text: str

    @property
    def is_ordinary(self) -> bool:
        """Whether a test has failed in virtual time, without the race detector or isolated servers."""
        return self.check in (TESTS.name, STEPS.name)


@dataclass
class Effort:
    """The work for one test in one check."""

    next_seed: int
    seconds: float = 0.0  # of real time, for all trials
    duration: float = 0.0  # of the longest trial on its own clock, which may be virtual
    scenarios: int = 0  # of a hunt


@dataclass(frozen=True)
class Warned:
    """The first warning of a kind."""

    part: str
    text: str
    repeat: str
    is_leak: bool = False


@dataclass
class Results:
    """Everything that all checks of one version of a solution have found."""

    version: str  # a digest of the solution, the tests and the lab
    first_seed: int
    runs: int = 0  # of --check
    seconds: float = 0.0  # that these have taken
    addresses: dict[str, str] = field(default_factory=dict)  # of the tests, by their names
    tallies: dict[str, Tally] = field(default_factory=dict)  # by check; a trial's number is its seed
    efforts: dict[str, dict[str, Effort]] = field(default_factory=dict)  # by check and test
    findings: list[Finding] = field(default_factory=list)  # the first one of each test in each check
    warnings: dict[str, Warned] = field(default_factory=dict)  # by their text without numbers
    unchecked_rules: dict[str, list[str]] = field(default_factory=dict)  # by part, with the reasons
    coverage: dict[str, dict[str, Tries]] = field(default_factory=dict)  # by part and situation, of all hunts
    polling: Polling | None = None  # of the inspected trial that a longer sleep would speed up most
    to_repeat: list[Finding] = field(default_factory=list)  # findings in an earlier version
    inspected: list[Record] = field(default_factory=list)  # the first trial with each finding of --inspect
    to_inspect: list[Key] = field(default_factory=list)  # the tests and seeds of these trials in an earlier version

    def tally(self, check: Check) -> Tally:
        return self.tallies.setdefault(check.name, Tally())

    def effort(self, check: Check, test: str) -> Effort:
        return self.efforts.setdefault(check.name, {}).setdefault(test, Effort(self.first_seed))

    def trials(self, check: Check, test: str) -> int:
        """Return the number of a test's trials with a verdict, or of a hunt's scenarios."""
        return self.effort(check, test).scenarios or len(self.tally(check).verdicts.get(test, ()))

    def add(self, part: Part, check: Check, outcome: Outcome) -> None:
        record, tally = outcome.record, self.tally(check)
        is_first_failure = not record.passed and not tally.count(record.test).failed
        if not tally.add(record, part.extended_rules, part.newest_rules) or record.cause == "load":
            return
        effort = self.effort(check, record.test)
        effort.seconds += record.elapsed
        effort.duration = max(effort.duration, record.seconds or 0.0)
        effort.scenarios += outcome.scenarios
        if record.passed:
            self._add_warnings(part, outcome)
        elif is_first_failure:
            self.findings.append(Finding(part.name, check.name, record, outcome.text or record.message))
        known = {finding.key for earlier in self.inspected for finding in earlier.findings}
        if any(finding.key not in known for finding in record.findings):
            self.inspected.append(record)
        self._add_limits(part, outcome)

    def _add_limits(self, part: Part, outcome: Outcome) -> None:
        """Note what a trial or a hunt could not check, and what has slowed it down."""
        unchecked = [*self.unchecked_rules.get(part.name, ()), *outcome.record.unchecked]
        self.unchecked_rules[part.name] = list(dict.fromkeys(unchecked))[:MAX_KEPT]
        for situation, tries in outcome.coverage.items():
            total = self.coverage.setdefault(part.name, {}).setdefault(situation, Tries())
            total.count += tries.count
            total.is_reached |= tries.is_reached
        if outcome.polling and outcome.polling.speedup > (self.polling.speedup if self.polling else 0):
            self.polling = outcome.polling

    def _add_warnings(self, part: Part, outcome: Outcome) -> None:
        record = outcome.record
        of_lab = [line.strip() for line in record.lines if line.strip().startswith(LAB_WARNING)]
        kinds = dict(zip(record.warnings, record.warning_kinds, strict=False))
        for text in (*record.warnings, *outcome.warnings, *(line.removeprefix("warning: ") for line in of_lab)):
            if len(self.warnings) < MAX_KEPT:
                warned = Warned(part.name, text, record.repeat, is_leak=kinds.get(text) == "LeakWarning")
                self.warnings.setdefault(without_numbers(text), warned)

    def inspected_in(self, *parts: Part) -> list[Record]:
        """Return the trials of some parts that have findings of --inspect, in the order of the tests."""
        return [record for part in parts for test in part.tests for record in self.inspected if record.test == test]

    def first_finding(self, parts: Iterable[Part]) -> Finding | None:
        """Return the first finding in the first of these parts that has one."""
        return next((finding for part in parts for finding in self.findings_in(part)), None) if self.findings else None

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
        saved = msgspec.convert(cache.get(key, None) if cache is not None else None, Results, str_keys=True)
    except msgspec.ValidationError:  # there are none, or another release has saved them
        return fresh
    if start_again:
        return fresh
    has_same_names = all(saved.addresses.get(test, address) == address for test, address in fresh.addresses.items())
    if saved.version == fresh.version and has_same_names:
        saved.addresses |= fresh.addresses
        return saved
    fresh.to_repeat = sorted(saved.findings, key=lambda f: ORDER.index(f.check)) or saved.to_repeat
    fresh.to_inspect = list(dict.fromkeys([*(record.key for record in saved.inspected), *saved.to_inspect]))
    return fresh


def save(cache: pytest.Cache | None, key: str, results: Results) -> None:
    if cache is not None:
        cache.set(key, msgspec.to_builtins(results, str_keys=True))
