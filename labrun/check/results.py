"""The results of --check for one version of a solution.

pytest's cache keeps the counts for the next check. It keeps no entry, because the cause may lie outside the solution
and be gone by then. The next check repeats the entry's trial instead (labrun.check.repetitions).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import get_args

import msgspec
import pytest

from labrun.check.checks import HUNT, ORDER, TESTS, Check, Part
from labrun.check.entries import Entry, entries_of, group_entries
from labrun.items.lifecycle.claims import Answer
from labrun.mistakes import Level
from labrun.scenario import Tries
from labrun.tally import FAILURES, Tally, Verdict
from labrun.trial_id import hunt_of
from labrun.watchers.polling import Polling
from labrun.worker.exchange import Outcome, Progress

FAILURES_OF_UNWRITTEN = 2  # of its first test; a single failure may be a rare one
MAX_UNCHECKED_RULES = 20  # of a part

TestName = str
Situation = str  # the sentence that describes what a scenario sets up


@dataclass
class Effort:
    """The work for one test in one check."""

    next_seed: int
    seconds: float = 0.0  # of real time, for all trials
    duration: float = 0.0  # of the longest trial on its own clock, which may be virtual
    scenarios: int = 0  # of a hunt
    failures: int = 0  # among these
    withdrawn: dict[int, Verdict] = field(default_factory=dict)  # by seed; see Results.withdraw_failures


@dataclass
class Passes:
    """The trials in which a known failure has not come back."""

    seeds: list[int] = field(default_factory=list)
    seconds: float = 0.0  # of real time, for all of them


@dataclass
class CheckResults:
    """The trials of one check, such as the tests with the race detector."""

    tally: Tally = field(default_factory=Tally)  # a trial's number is its seed
    efforts: dict[TestName, Effort] = field(default_factory=dict)

    @property
    def seconds(self) -> float:
        return sum(effort.seconds for effort in self.efforts.values())


@dataclass
class PartResults:
    """The situations that the hunts of one part have tried, and the rules that its trials could not check."""

    tried: dict[Situation, Tries] = field(default_factory=dict)  # the cases of written scenarios that have run
    cases: dict[str, list[Situation]] = field(default_factory=dict)  # by a scenario's name, once a hunt has listed them
    unchecked_rules: list[str] = field(default_factory=list)  # each with its reason
    recorded: dict[str, Answer] = field(default_factory=dict)  # for Job.recorded; the cache does not keep it

    def add_unchecked_rules(self, rules: Iterable[str]) -> None:
        for rule in rules:
            if rule not in self.unchecked_rules and len(self.unchecked_rules) < MAX_UNCHECKED_RULES:
                self.unchecked_rules.append(rule)


@dataclass
class Results:
    """The entries of this check, and the trials of all checks of one version of a solution."""

    version: str  # a digest of the code of the solution, the tests and the lab
    first_seed: int
    runs: int = 0  # of --check
    seconds: float = 0.0  # that these have taken
    addresses: dict[TestName, str] = field(default_factory=dict)
    checks: dict[str, CheckResults] = field(default_factory=dict)  # by their names
    parts: dict[str, PartResults] = field(default_factory=dict)  # by their names
    entries: list[Entry] = field(default_factory=list)  # the first one with each key
    polling: Polling | None = None  # of the inspected trial that a longer sleep would speed up most
    hint: str = ""  # the first one of a trial that has passed
    passes: dict[str, Passes] = field(default_factory=dict)  # by the digest of a known failure
    data: dict[str, str] = field(default_factory=dict)  # a digest of each other file that the code names, by its path
    outputs: set[str] = field(default_factory=set)  # those that have changed during a check, such as a log

    def of_check(self, check: Check) -> CheckResults:
        return self.checks.setdefault(check.name, CheckResults())

    def of_part(self, part: Part) -> PartResults:
        return self.parts.setdefault(part.name, PartResults())

    def tally(self, check: Check) -> Tally:
        return self.of_check(check).tally

    def effort(self, check: Check, test: str) -> Effort:
        return self.of_check(check).efforts.setdefault(test, Effort(self.first_seed))

    def trials(self, check: Check, test: str) -> int:
        """Return the number of a test's trials with a verdict, or of a hunt's scenarios."""
        return self.effort(check, test).scenarios or len(self.tally(check).verdicts.get(test, ()))

    def add_entries(self, part: Part, check: Check, outcome: Outcome) -> list[Entry]:
        """Return the entries of a trial, a hunt or a scenario, and keep the new ones."""
        self.of_part(part).recorded.update(outcome.recorded)
        if outcome.record.cause == "load" or self._is_reported(part, check, outcome):
            return []
        entries = list(entries_of(outcome, part, check))
        known = {entry.key for entry in self.entries}
        self.entries += [entry for entry in entries if entry.key not in known]
        return entries

    def count(self, part: Part, check: Check, outcome: Outcome) -> None:
        """Count a trial or a whole hunt. The verdict replaces an earlier pass with the same seed."""
        record = outcome.record
        tally = self.tally(check)
        if record.passed and outcome.reported_rules:
            record = record.changed(outcome="failed", cause="paper")
        if record.cause != "load" and tally.count(record.test, [record.trial]).passed:
            del tally.verdicts[record.test][record.trial]
        if tally.add(record) and record.cause != "load":
            effort = self.effort(check, record.test)
            effort.seconds += record.elapsed
            effort.duration = max(effort.duration, record.seconds or 0.0)
            effort.scenarios += outcome.scenarios
            effort.failures += outcome.failures
            self._add_limits(part, outcome)
            if not record.passed:  # so the withdrawn failures count again
                tally.verdicts[record.test] = effort.withdrawn | tally.verdicts[record.test]
                effort.withdrawn = {}

    def tried_in(self, part: Part) -> dict[Situation, Tries]:
        return self.of_part(part).tried

    def all_cases(self, part: Part) -> list[Situation]:
        """Return the situations of a part's written scenarios. A name stands for cases that no hunt has listed."""
        cases = self.of_part(part).cases
        return [case for name in part.checklist for case in cases.get(name, [name])]

    def count_checklist(self, part: Part, outcome: Outcome) -> None:
        """Note the written scenarios that a job has run."""
        self._add_cases(part, outcome.written, outcome.cases)
        self._add_limits(part, outcome)

    def count_stopped_hunt(self, part: Part, progress: Progress) -> None:
        """Count the scenarios of a hunt that has no outcome. They do not replace the part's first hunt."""
        self._add_cases(part, progress.written, progress.cases)
        if progress.scenarios:
            effort = self.effort(HUNT, hunt_of(part.name))
            effort.seconds += progress.seconds
            effort.scenarios += progress.scenarios
            effort.failures += progress.failures

    def _add_cases(self, part: Part, coverage: Mapping[Situation, Tries], cases: Mapping[str, list[Situation]]) -> None:
        self.of_part(part).cases.update(cases)
        situations = self.all_cases(part)
        for situation, tries in coverage.items():
            if tries.count and situation in situations:
                self.tried_in(part)[situation] = tries

    def withdraw_cases(self, part: Part) -> None:
        """Let the written scenarios that have failed in an earlier check run again."""
        self.of_part(part).tried = {
            situation: tries for situation, tries in self.tried_in(part).items() if not tries.has_failed
        }

    def _is_reported(self, part: Part, check: Check, outcome: Outcome) -> bool:
        """Whether this is the end of a hunt that has reported its scenarios one by one."""
        if check != HUNT or outcome.scenario:
            return False
        has_failure = any((f.part, f.check, f.level) == (part.name, HUNT.name, "failure") for f in self.entries)
        return outcome.record.passed or (has_failure and bool(outcome.record.story))

    def _add_limits(self, part: Part, outcome: Outcome) -> None:
        """Note what a trial or a hunt could not check, what has slowed it down, and its hint."""
        self.hint = self.hint or outcome.hint
        self.of_part(part).add_unchecked_rules(outcome.record.unchecked)
        if outcome.polling and outcome.polling.speedup > (self.polling.speedup if self.polling else 0):
            self.polling = outcome.polling

    def may_be_unwritten(self, part: Part) -> bool:
        """Whether a part's first test has failed its own checks in all trials so far."""
        if part.tests[0] in part.scenarios:
            return False
        trials = self.tally(TESTS).count(part.tests[0], failures=["failure"])
        return part.is_whole and trials.failed == trials.known > 0

    def is_unwritten(self, part: Part) -> bool:
        """Whether a part's first test fails so reliably that the student has probably not begun the part.

        Only new seeds count, because a seed that has failed before may show a rare mistake.
        """
        if not self.may_be_unwritten(part):
            return False
        new_seeds = range(self.first_seed, self.effort(TESTS, part.tests[0]).next_seed)
        return self.tally(TESTS).count(part.tests[0], new_seeds).failed >= FAILURES_OF_UNWRITTEN

    def reached(self, parts: Sequence[Part]) -> Sequence[Part]:
        """Return the parts up to the first one that is not written yet. The later ones build on it."""
        reached = []
        for part in parts:
            reached.append(part)
            if self.is_unwritten(part):
                break
        return reached

    def entries_in(self, part: Part) -> list[Entry]:
        """Return a part's entries: the worst first, then those of cheaper checks, and then by their tests."""
        tests = [*part.tests, *part.tests_of(HUNT)]

        def rank(entry: Entry) -> tuple[int, int, int]:
            return get_args(Level).index(entry.level), ORDER.index(entry.check), tests.index(entry.record.test)

        entries = [entry for entry in self.entries if entry.part == part.name and entry.record.test in tests]
        entries.sort(key=rank)
        return entries[:1] if self.is_unwritten(part) else entries

    def reported_rules(self, part: Part) -> frozenset[str]:
        """Return the rules for which a part has a failure."""
        rules: set[str] = set()
        for entry in self.entries_in(part):
            if entry.level == "failure" and entry.record.cause == "paper":
                rules.update(entry.record.broken_rules[:1])  # the first one has failed the trial
        return frozenset(rules)

    def has_failed(self, *parts: Part) -> bool:
        return any(entry.level == "failure" for part in parts for entry in self.entries_in(part))

    def groups(self, parts: Sequence[Part]) -> list[list[Entry]]:
        """Return the entries of each mistake, the earliest part first."""
        return group_entries(entry for part in self.reached(parts) for entry in self.entries_in(part))

    def mistakes(self, parts: Sequence[Part]) -> list[Entry]:
        """Return the best entry of each mistake."""
        return [best for best, *_ in self.groups(parts)]

    def note_outputs(self, data: dict[str, str]) -> None:
        """Compare the data files at the end of a check with those at its beginning."""
        self.outputs.update(_changed(self.data, data))

    def continues_in(self, fresh: Results) -> bool:
        """Whether these results still hold for the files and tests of a new check."""
        has_same_names = all(self.addresses.get(test, address) == address for test, address in fresh.addresses.items())
        return self.version == fresh.version and has_same_names and _changed(self.data, fresh.data) <= self.outputs

    def withdraw_failures(self, check: Check, test: str) -> None:
        """Set aside the failures that earlier checks have counted. They count again if the test fails again."""
        verdicts = self.tally(check).verdicts.get(test, {})
        effort = self.effort(check, test)
        failed = {seed: verdict for seed, verdict in verdicts.items() if verdict in FAILURES}
        if check == HUNT and (failed or effort.failures):
            verdicts.clear()
            self.of_check(check).efforts[test] = Effort(effort.next_seed)
        elif failed:
            effort.seconds *= 1 - len(failed) / len(verdicts)
            effort.withdrawn |= failed
            for seed in failed:
                del verdicts[seed]


def _changed(before: dict[str, str], after: dict[str, str]) -> set[str]:
    return {path for path, _ in before.items() ^ after.items()}


def load(cache: pytest.Cache | None, key: str, fresh: Results) -> Results:
    """Return the saved results if they are of the same version. Otherwise return `fresh`."""
    try:
        saved = msgspec.convert(cache.get(key, None) if cache is not None else None, Results, str_keys=True)
    except msgspec.ValidationError:  # there are none, or another release has saved them
        return fresh
    if not saved.continues_in(fresh):
        return fresh
    saved.addresses |= fresh.addresses
    saved.data = fresh.data
    return saved


def save(cache: pytest.Cache | None, key: str, results: Results) -> None:
    if cache is not None:
        parts = {name: replace(part, recorded={}) for name, part in results.parts.items()}
        cache.set(key, msgspec.to_builtins(replace(results, entries=[], parts=parts), str_keys=True))
