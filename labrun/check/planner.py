"""Choose the next job: the check that has had the least of its share of time, and the tests with the fewest trials."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from labrun.check.checks import HUNT, REAL, STEPS, TESTS, Check, Part
from labrun.check.jobs import Job
from labrun.check.results import Finding, Results
from labrun.trial_id import Key

MAX_TRIALS = 500  # in a job
FIRST_HUNT = 10.0  # s of a hunt that only serves the estimate of points
REAL_SECONDS = 5.0  # a guess at a trial on real threads, before the test has run in virtual time


@dataclass
class Planner:
    """Plans jobs from the results so far. `busy` has the jobs that run, each with its remaining trials."""

    results: Results
    checks: Sequence[Check]
    cores: int
    graded: Collection[str]
    busy: dict[Job, list[Key]] = field(default_factory=dict)
    impossible: set[tuple[str, str]] = field(default_factory=set)  # checks with tests that were skipped or cannot run

    def next_job(self, part: Part, seconds: float, time_left: float) -> Job | None:
        """Plan a job in virtual time of about `seconds`. It has no trial that would take longer than `time_left`."""
        if job := self.first_trials(part, TESTS):
            return job
        virtual = [check for check in self.checks if check.weight]
        for check in sorted(virtual, key=lambda check: self._time_used(part, check) / check.weight):
            if check == HUNT:
                job = self._job(part, HUNT, self._possible(part, HUNT), min(seconds, time_left))
            else:
                job = self._more_trials(part, check, seconds, time_left)
            if job:
                return job
        return None

    def first_trials(self, part: Part, check: Check, among: Collection[str] | None = None) -> Job | None:
        """Plan one trial each for some tests that have had none. The cores share these tests."""
        tests = [test for test in self.untried(part, check) if among is None or test in among]
        tests = [test for test in tests if not self._waiting(check)[test]]
        most = math.ceil(len(part.tests_of(check)) / self.cores)
        return self._job(part, check, tests[:most], FIRST_HUNT if check == HUNT else 0.0)

    def real_job(self, parts: Sequence[Part], time_left: float) -> Job | None:
        """Plan a trial on real threads that ends within `time_left`. The trials that the verdict needs come first."""
        check = next(check for check in self.checks if check.name == REAL.name)
        for part, test in [*self._needed_on_real_threads(parts, check), *self._optional_on_real_threads(parts, check)]:
            if self._cost(check, test) <= time_left:
                return self._job(part, check, [test], self._cost(check, test))
        return None

    def _needed_on_real_threads(self, parts: Sequence[Part], check: Check) -> Iterator[tuple[Part, str]]:
        waiting = self._waiting(check)
        for part in parts:
            has_begun = any(waiting[test] for test in part.tests)
            for test in self.untried(part, check):
                if not (waiting[test] if self._is_graded(check, test) else has_begun):
                    yield part, test

    def _optional_on_real_threads(self, parts: Sequence[Part], check: Check) -> list[tuple[Part, str]]:
        """Return the graded tests, with the fewest trials first. Other tests get one trial each, one at a time."""
        waiting = self._waiting(check)
        trials = {
            (part, test): self.results.trials(check, test) + waiting[test]
            for part in parts
            for test in self._possible(part, check)
        }
        if check.is_graded:
            return sorted((key for key in trials if key[1] in self.graded), key=trials.__getitem__)
        return [] if waiting else [key for key, number in trials.items() if not number]

    def _is_graded(self, check: Check, test: str) -> bool:
        return check.is_graded and test in self.graded

    def repetition(self, finding: Finding, parts: Sequence[Part]) -> Job | None:
        """Plan the trial of a finding in an earlier version of the solution, if it is selected."""
        for part in (part for part in parts if part.name == finding.part):
            for check in (check for check in self.checks if check.name == finding.check):
                if finding.record.test in part.tests_of(check):
                    trial = Key(finding.record.test, finding.record.seed)
                    return Job(part, check, (trial,), 0.0, is_repetition=True)
        return None

    def repeated_inspection(self, part: Part) -> Job | None:
        """Plan the trials of a part that have shown a wrong step or a warning in an earlier version of the solution."""
        trials = tuple(key for key in self.results.to_inspect if key.test in part.tests)
        self.results.to_inspect = [key for key in self.results.to_inspect if key not in trials]
        return Job(part, STEPS, trials, 0.0) if trials else None

    def untried(self, part: Part, check: Check) -> list[str]:
        """Return the tests that need a first trial in a check.

        Real threads take long. They need only the tests that are graded there, but at least one test of the part.
        """
        possible = self._possible(part, check)
        untried = [test for test in possible if not self.results.trials(check, test)]
        if check.name != REAL.name:
            return untried
        graded = [test for test in untried if self._is_graded(check, test)]
        if graded or not untried or untried != possible:
            return graded
        return [min(untried, key=lambda test: self._cost(check, test))]

    def _possible(self, part: Part, check: Check) -> list[str]:
        return [t for t in part.tests_of(check) if self.impossible.isdisjoint([(TESTS.name, t), (check.name, t)])]

    def _more_trials(self, part: Part, check: Check, seconds: float, time_left: float) -> Job | None:
        if self.untried(part, TESTS):
            return None  # the costs are not known yet
        costs = {test: self._cost(check, test) for test in self._possible(part, check) if test not in part.scenarios}
        fitting = {test: cost for test, cost in costs.items() if cost <= time_left}
        waiting = self._waiting(check)
        counts = {test: self.results.trials(check, test) + waiting[test] for test in fitting}
        tests: list[str] = []
        total = 0.0
        while counts and len(tests) < MAX_TRIALS:
            test = min(counts, key=lambda test: (counts[test], fitting[test]))
            if tests and total + fitting[test] > min(seconds, time_left):
                break
            tests.append(test)
            counts[test] += 1
            total += fitting[test]
        return self._job(part, check, tests, total)

    def _job(self, part: Part, check: Check, tests: Sequence[str], seconds: float) -> Job | None:
        """Make a job with one trial for each of `tests`, and use up their seeds."""
        trials = []
        for test in tests:
            effort = self.results.effort(check, test)
            trials.append(Key(test, effort.next_seed))
            effort.next_seed += 1
        return Job(part, check, tuple(trials), seconds) if trials else None

    def _cost(self, check: Check, test: str) -> float:
        """Estimate the seconds of a trial. In virtual time, the test must have had a trial in TESTS."""
        if trials := self.results.trials(check, test):
            return self.results.effort(check, test).seconds / trials
        plain = self.results.effort(TESTS, test)
        if check.name == REAL.name:
            return plain.duration or REAL_SECONDS
        return check.slowdown * plain.seconds / self.results.trials(TESTS, test)

    def _waiting(self, check: Check) -> Counter[str]:
        return Counter(test for job, trials in self.busy.items() if job.check == check for test, _ in trials)

    def _time_used(self, part: Part, check: Check) -> float:
        """Return the seconds that a check has used for a part, and that its running jobs will use."""
        used = sum(self.results.effort(check, test).seconds for test in part.tests_of(check))
        busy = [(job, trials) for job, trials in self.busy.items() if (job.part, job.check) == (part, check)]
        planned = sum(job.seconds * len(trials) / len(job.trials) for job, trials in busy)
        return used + planned + (check == TESTS)  # so the other checks come before more trials
