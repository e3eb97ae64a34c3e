"""Choose the next job: the check that has had the least of its share of time, and the tests with the fewest trials."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from labrun.check.checks import HUNT, REAL, TESTS, Check, Part
from labrun.check.jobs import Job
from labrun.check.results import Finding, Results

MAX_TRIALS = 500  # in a job
FIRST_HUNT = 10.0  # s of a hunt that only serves the estimate of points
REAL_SECONDS = 15.0  # a guess at a trial on real threads


@dataclass
class Planner:
    """Plans jobs from the results so far. `busy` has the jobs that run, each with the tests of its remaining trials."""

    results: Results
    checks: Sequence[Check]
    cores: int
    busy: dict[Job, list[str]] = field(default_factory=dict)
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
        return self._job(part, check, tests[: math.ceil(len(part.tests) / self.cores)], FIRST_HUNT * (check == HUNT))

    def real_job(self, parts: Sequence[Part], graded: Collection[str], time_left: float) -> Job | None:
        """Plan trials on real threads, for the first of the parts with the fewest such trials."""
        check = next((check for check in self.checks if check.name == REAL.name), None)
        if check is None:
            return None
        waiting = self._waiting(check)
        candidates = [
            (self.results.tally(check, test).trials + waiting[test], part, test)
            for part in parts
            for test in self._possible(part, check)
            if test in graded and self._cost(check, test) <= time_left
        ]
        if not candidates:
            return None
        _, part, test = min(candidates, key=lambda candidate: candidate[0])
        return self._job(part, check, [test], self._cost(check, test))

    def repetition(self, finding: Finding, parts: Sequence[Part]) -> Job | None:
        """Plan the trial of a finding in an earlier version of the solution, if it is selected."""
        for part in (part for part in parts if part.name == finding.part):
            for check in (check for check in self.checks if check.name == finding.check):
                if finding.record.test in part.tests_of(check):
                    return Job(part, check, ((finding.record.test, finding.record.seed),), 0.0, is_repetition=True)
        return None

    def untried(self, part: Part, check: Check) -> list[str]:
        """Return the tests of which a check could run a trial, but has not ended one."""
        return [test for test in self._possible(part, check) if not self.results.tally(check, test).trials]

    def _possible(self, part: Part, check: Check) -> list[str]:
        return [t for t in part.tests_of(check) if self.impossible.isdisjoint([(TESTS.name, t), (check.name, t)])]

    def _more_trials(self, part: Part, check: Check, seconds: float, time_left: float) -> Job | None:
        if self.untried(part, TESTS):
            return None  # the costs are not known yet
        costs = {test: self._cost(check, test) for test in self._possible(part, check) if test not in part.scenarios}
        fitting = {test: cost for test, cost in costs.items() if cost <= time_left}
        waiting = self._waiting(check)
        counts = {test: self.results.tally(check, test).trials + waiting[test] for test in fitting}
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
            tally = self.results.tally(check, test)
            trials.append((test, tally.next_seed))
            tally.next_seed += 1
        return Job(part, check, tuple(trials), seconds) if trials else None

    def _cost(self, check: Check, test: str) -> float:
        """Estimate the seconds of a trial. In virtual time, the test must have had a trial in TESTS."""
        own, plain = self.results.tally(check, test), self.results.tally(TESTS, test)
        if own.trials:
            return own.seconds / own.trials
        if check.name == REAL.name:
            return REAL_SECONDS
        return check.slowdown * plain.seconds / plain.trials

    def _waiting(self, check: Check) -> Counter[str]:
        return Counter(test for job, tests in self.busy.items() if job.check == check for test in tests)

    def _time_used(self, part: Part, check: Check) -> float:
        """Return the seconds that a check has used for a part, and that its running jobs will use."""
        used = sum(self.results.tally(check, test).seconds for test in part.tests_of(check))
        busy = [(job, tests) for job, tests in self.busy.items() if (job.part, job.check) == (part, check)]
        planned = sum(job.seconds * len(tests) / len(job.trials) for job, tests in busy)
        return used + planned + (check == TESTS)  # so the other checks come before more trials
