"""The results of --check for one version of a solution. pytest's cache keeps them for the next check."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import get_args

import msgspec
import pytest

from labrun.check.checks import HUNT, ORDER, TESTS, Check, Part
from labrun.check.findings import Finding, Level, findings_of, one_for_each_mistake
from labrun.hunt.rounds import Tries
from labrun.tally import Tally
from labrun.watchers.polling import Polling
from labrun.worker.exchange import Outcome

FAILURES_OF_UNWRITTEN = 2  # of its first test; a single failure may be a rare one
MAX_KEPT = 20  # unchecked rules of a part


@dataclass
class Effort:
    """The work for one test in one check."""

    next_seed: int
    seconds: float = 0.0  # of real time, for all trials
    duration: float = 0.0  # of the longest trial on its own clock, which may be virtual
    scenarios: int = 0  # of a hunt
    failures: int = 0  # among these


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
    findings: list[Finding] = field(default_factory=list)  # the first one with each key
    recorded: dict[str, dict[str, tuple[str, str]]] = field(default_factory=dict)  # by part; see Job
    unchecked_rules: dict[str, list[str]] = field(default_factory=dict)  # by part, with the reasons
    coverage: dict[str, dict[str, Tries]] = field(default_factory=dict)  # by part and situation, of all hunts
    polling: Polling | None = None  # of the inspected trial that a longer sleep would speed up most
    to_repeat: list[Finding] = field(default_factory=list)  # findings in an earlier version

    def tally(self, check: Check) -> Tally:
        return self.tallies.setdefault(check.name, Tally())

    def effort(self, check: Check, test: str) -> Effort:
        return self.efforts.setdefault(check.name, {}).setdefault(test, Effort(self.first_seed))

    def trials(self, check: Check, test: str) -> int:
        """Return the number of a test's trials with a verdict, or of a hunt's scenarios."""
        return self.effort(check, test).scenarios or len(self.tally(check).verdicts.get(test, ()))

    def add(self, part: Part, check: Check, outcome: Outcome) -> None:
        """Add a trial, a hunt, or a scenario of a hunt that goes on."""
        record = outcome.record
        if record.cause != "load" and not self._is_reported(part, outcome):
            known = {finding.key for finding in self.findings}
            self.findings += [finding for finding in findings_of(outcome, part, check) if finding.key not in known]
        self.recorded.setdefault(part.name, {}).update(outcome.recorded)
        if outcome.scenario:
            return
        if self.tally(check).add(record, part.extended_rules, part.newest_rules) and record.cause != "load":
            effort = self.effort(check, record.test)
            effort.seconds += record.elapsed
            effort.duration = max(effort.duration, record.seconds or 0.0)
            effort.scenarios += outcome.scenarios
            effort.failures += outcome.failures
            self._add_limits(part, outcome)

    def _is_reported(self, part: Part, outcome: Outcome) -> bool:
        """A hunt has reported its scenarios one by one. That lacks a failure that did not occur in the repetition."""
        has_failure = any((f.part, f.check, f.level) == (part.name, HUNT.name, "failure") for f in self.findings)
        return bool(outcome.scenarios or outcome.record.story) and (outcome.record.passed or has_failure)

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

    def may_be_unwritten(self, part: Part) -> bool:
        """Whether a part's first test has failed its own checks in all trials so far."""
        trials = self.tally(TESTS).count(part.tests[0], failures=["failure"])
        return part.is_whole and trials.failed == trials.known > 0

    def is_unwritten(self, part: Part) -> bool:
        """Only new seeds count, because a seed that has failed before may show a rare mistake."""
        if not self.may_be_unwritten(part):
            return False
        new_seeds = range(self.first_seed, self.effort(TESTS, part.tests[0]).next_seed)
        return self.tally(TESTS).count(part.tests[0], new_seeds).failed >= FAILURES_OF_UNWRITTEN

    def reached(self, parts: Sequence[Part]) -> Sequence[Part]:
        """Return the parts up to the first one that is not written yet. The later ones build on it."""
        return parts[: next((n + 1 for n, part in enumerate(parts) if self.is_unwritten(part)), None)]

    def findings_in(self, part: Part) -> list[Finding]:
        """Return a part's findings: the worst first, then those of cheaper checks, and then by their tests."""
        tests = [*part.tests, *part.tests_of(HUNT)]
        found = sorted(
            (f for f in self.findings if f.part == part.name and f.record.test in tests),
            key=lambda f: (get_args(Level).index(f.level), ORDER.index(f.check), tests.index(f.record.test)),
        )
        return found[:1] if self.is_unwritten(part) else found

    def has_failed(self, *parts: Part) -> bool:
        return any(finding.level == "failure" for part in parts for finding in self.findings_in(part))

    def mistakes(self, parts: Sequence[Part]) -> list[Finding]:
        """Return a finding for each mistake, the earliest part first."""
        return one_for_each_mistake([finding for part in self.reached(parts) for finding in self.findings_in(part)])


def load(cache: pytest.Cache | None, key: str, fresh: Results, *, start_again: bool) -> Results:
    """Return the saved results if they are of the same version. Otherwise return `fresh`, with findings to repeat."""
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
    fresh.to_repeat = one_for_each_mistake(
        sorted([*saved.findings, *saved.to_repeat], key=lambda f: (f.part, ORDER.index(f.check)))
    )
    return fresh


def save(cache: pytest.Cache | None, key: str, results: Results) -> None:
    if cache is not None:
        cache.set(key, msgspec.to_builtins(results, str_keys=True))
