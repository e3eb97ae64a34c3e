"""Choose the next job from the results so far. The planner has no clock and starts no process.

The first round runs each check once on each test. Only a core for which the first round has no job repeats trials. In
both cases, the job goes to the check that has had the least of its share of the time.
"""

from __future__ import annotations

import statistics
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from labrun.check.checks import HUNT, ISOLATED, REAL, STEPS, TESTS, Check, Part
from labrun.check.jobs import Job
from labrun.check.results import Finding, Results
from labrun.scoring import Counted
from labrun.tally import verdict_of
from labrun.trial_id import Key

MAX_TRIALS = 500  # in a job
MIN_JOB, MAX_JOB = 1.5, 10.0  # s. Short jobs waste time on collecting tests, and long ones keep other checks waiting
JOB_SHARE = 0.1  # of the time that all trials have used so far: the length of a job between these limits
FIRST_HUNTS = 0.3  # of the remaining time of all cores: the limit for the first hunts of all parts together
MIN_HUNT = 0.5  # s
REAL_SECONDS = 5.0  # a guess at a trial on real threads, before the test has run in virtual time
MIN_TELLING = 1.0  # s of a plain trial, from which on its test shows how much slower the other checks are
MARGIN = 1.5  # by this factor, trials may take longer than their estimates

Trial = tuple[Part, Check, str]
"""A test in one check."""


@dataclass
class Planner:
    """Plans jobs. `graded` has the tests and hunts that decide points, and `busy` the trials of the running jobs."""

    parts: Sequence[Part]
    checks: Sequence[Check]
    results: Results
    cores: int
    graded: Collection[str]
    busy: dict[Job, list[Key]] = field(default_factory=dict)
    impossible: set[tuple[str, str]] = field(default_factory=set)  # checks with tests that were skipped or cannot run
    has_failed_again: bool = False  # whether the repetition of an earlier version's failure has failed

    def next_job(self, time_left: float) -> Job | None:
        """Plan a job in virtual time. It has no trial that is known to take longer than `time_left`."""
        checks = sorted((check for check in self.checks if check.weight), key=self._share_used)
        return self._first_job(checks, time_left) or self._further_job(checks, time_left)

    def is_needed(self, job: Job) -> bool:
        """Whether a running job still matters. After a failure, only some trials of the first round do."""
        if self._failure is None or job.is_repetition:
            return True
        due = self._due(job.part, job.check)
        return any(test in due for test, _ in self.busy[job])

    # --- the first round ---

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
        return [min(untried, key=lambda test: self._cost(part, check, test))]

    def seconds_for_first_round(self) -> float:
        """Estimate how long the cores need for the remaining trials of the first round."""
        costs = [self._cost(*trial) for trial in self._due_trials()]
        return MARGIN * max([sum(costs) / self.cores, *costs])

    def _due_trials(self) -> list[Trial]:
        """Return the trials in virtual time that the first round still lacks, whether they have begun or not."""
        virtual = [check for check in self.checks if check.weight]
        return [(part, check, test) for part in self.parts for check in virtual for test in self._due(part, check)]

    def _first_job(self, checks: Sequence[Check], time_left: float) -> Job | None:
        """Plan a job of the first round. Long trials come last, because short ones find more in a second."""
        running = self._running()
        costs = {trial: self._cost(*trial) for trial in self._due_trials() if not running[trial[1:]]}
        ready = [trial for trial in costs if self._can_begin(*trial, time_left)]
        long = [trial for trial in ready if trial[1].waits_for_tests and costs[trial] > MAX_JOB]
        long.sort(key=costs.__getitem__)
        if long and self._is_urgent(costs[long[-1]], sum(costs.values()), time_left):
            return self._job_from(long[-1:], time_left)
        for check in checks:
            trials = [trial for trial in ready if trial[1] == check and trial not in long]
            if check == STEPS:  # so a slow solution, too, gets an inspection of each part early
                trials.sort(key=lambda trial: self._time_used(trial[0], STEPS))
            elif check.waits_for_tests:
                trials.sort(key=costs.__getitem__)
            if trials:
                return self._job_from(trials, time_left)
        return self._job_from(long[:1], time_left) if long else None

    def _can_begin(self, part: Part, check: Check, test: str, time_left: float) -> bool:
        if not check.waits_for_tests:
            return check != HUNT or time_left >= MIN_HUNT
        return self.results.trials(TESTS, test) > 0 and self._cost(part, check, test) <= time_left

    def _is_urgent(self, longest: float, total: float, time_left: float) -> bool:
        """Whether trials of `total` seconds fit into the time, but the longest one might not fit as the last one."""
        return total / self.cores <= time_left < MARGIN * (total / self.cores + longest)

    def _job_from(self, trials: Sequence[Trial], time_left: float) -> Job:
        """Make a job of the first trial, and of as many further ones of its part as fit."""
        part, check, first = trials[0]
        if check == HUNT:
            limit = FIRST_HUNTS * time_left * self.cores / sum(bool(self._due(other, HUNT)) for other in self.parts)
            return self._job(part, HUNT, [first], min(max(limit, MIN_JOB), time_left), is_first_hunt=True)
        tests, total = [first], self._cost(part, check, first)
        for test in (test for other, _, test in trials[1:] if other == part):
            if total + self._cost(part, check, test) > self._job_seconds(time_left):
                break
            tests.append(test)
            total += self._cost(part, check, test)
        return self._job(part, check, tests, total)

    # --- after a failure ---

    @property
    def _failure(self) -> Finding | None:
        return self.results.first_finding(self.parts)

    def _due(self, part: Part, check: Check) -> list[str]:
        """Return the untried tests that the check still waits for.

        After a failure, each part is inspected until it shows a finding, so that a student learns of all together. A
        test that fails plainly may belong to a part that is not written yet, so the earlier parts finish their round.
        """
        untried, failure = self.untried(part, check), self._failure
        if failure is None:
            return untried
        earlier = self.parts[: self.parts.index(part)]
        if check == STEPS:
            return [] if self.results.inspected_in(part) or any(map(self._is_unwritten, earlier)) else untried
        if part.name == failure.part:
            return [test for test in untried if self._matters_beside(failure, part, check, test)]
        if self.has_failed_again or any(other.name == failure.part for other in earlier):
            return []
        return untried if failure.is_ordinary else [test for test in untried if check == TESTS and test in self.graded]

    def _is_unwritten(self, part: Part) -> bool:
        """Whether all inspections of a part have failed. The later parts are then probably not written either."""
        trials = Counted.sum(self.results.tally(STEPS).count(test, failures=["failure"]) for test in part.tests)
        return 0 < trials.failed == trials.known

    def _matters_beside(self, failure: Finding, part: Part, check: Check, test: str) -> bool:
        """Whether a trial in the part of a failure can change the screen.

        A plain trial of the same test, or of an earlier one, usually shows a mistake more simply. The points need a
        trial of each graded test, and the grader's other checks unless a test fails even without them.
        """
        if test in self.graded:
            is_plain = failure.is_ordinary and verdict_of(failure.record) == "failure"
            return check.name in (TESTS.name, failure.check, *([] if is_plain else [ISOLATED.name, HUNT.name]))
        if check != TESTS or not failure.is_ordinary:
            return False
        if part.tests.index(test) < part.tests.index(failure.record.test):
            return self._is_unwritten(part) or self._running()[TESTS, test] > 0
        return test == failure.record.test

    # --- further trials ---

    def _further_job(self, checks: Sequence[Check], time_left: float) -> Job | None:
        """Plan more trials for the part that has had the least of its share of a check's time."""
        if self._failure:
            return None
        for check in checks:
            for part in sorted(self.parts, key=lambda part: self._time_used(part, check) / part.weight):
                if job := self._more_trials(part, check, time_left):
                    return job
        return None

    def _more_trials(self, part: Part, check: Check, time_left: float) -> Job | None:
        """Give all tests the same time, so a short test gets many trials before a long one gets its second."""
        seconds = self._job_seconds(time_left)
        tried = [t for t in self._possible(part, check) if self.results.trials(check, t) and t not in part.scenarios]
        if check == HUNT:
            return self._job(part, HUNT, tried, seconds) if tried and seconds >= MIN_HUNT else None
        costs = {test: cost for test in tried if (cost := self._cost(part, check, test)) <= time_left}
        running = self._running()
        used = {test: self.results.effort(check, test).seconds + running[check, test] * costs[test] for test in costs}
        tests: list[str] = []
        total = 0.0
        while used and len(tests) < MAX_TRIALS:
            test = min(used, key=used.__getitem__)
            if tests and total + costs[test] > seconds:
                break
            tests.append(test)
            used[test] += costs[test]
            total += costs[test]
        return self._job(part, check, tests, total) if tests else None

    # --- real threads ---

    def real_job(self, time_left: float) -> Job | None:
        """Plan a trial on real threads that ends within `time_left`. The trials that the verdict needs come first."""
        check = next(check for check in self.checks if check.name == REAL.name)
        for part, test in [*self._needed_on_real_threads(check), *self._optional_on_real_threads(check)]:
            if (cost := self._cost(part, check, test)) <= time_left:
                return self._job(part, check, [test], cost)
        return None

    def _needed_on_real_threads(self, check: Check) -> Iterator[tuple[Part, str]]:
        """Yield the graded tests at once, and the shortest test of another part when all lengths are known."""
        running = self._running()
        for part in self.parts:
            is_ready = not self.untried(part, TESTS) and not any(running[check, test] for test in part.tests)
            for test in self._due(part, check):
                if not running[check, test] if self._is_graded(check, test) else is_ready:
                    yield part, test

    def _optional_on_real_threads(self, check: Check) -> list[tuple[Part, str]]:
        """Return the graded tests, with the fewest trials first. Other tests get one trial each, one at a time.

        A busy test needs a whole core on real threads, too, so these trials wait for the end of the first round.
        """
        if self._failure or self._due_trials():
            return []
        running = self._running()
        trials = {
            (part, test): self.results.trials(check, test) + running[check, test]
            for part in self.parts
            for test in self._possible(part, check)
        }
        if check.is_graded:
            return sorted((key for key in trials if key[1] in self.graded), key=trials.__getitem__)
        is_busy = any(job.check == check for job in self.busy)
        return [] if is_busy else [key for key, number in trials.items() if not number]

    def _is_graded(self, check: Check, test: str) -> bool:
        return check.is_graded and test in self.graded

    # --- what an earlier version of the solution has shown ---

    def repetition(self, finding: Finding) -> Job | None:
        """Plan the trial of a finding, if it is selected."""
        for part in (part for part in self.parts if part.name == finding.part):
            for check in (check for check in self.checks if check.name == finding.check):
                if finding.record.test in part.tests_of(check):
                    trial = Key(finding.record.test, finding.record.seed)
                    return Job(part, check, (trial,), 0.0, is_repetition=True)
        return None

    def repeated_inspections(self) -> Job | None:
        """Plan the trials of one part that have shown a wrong step or a warning."""
        for part in self.parts:
            if trials := tuple(key for key in self.results.to_inspect if key.test in part.tests):
                self.results.to_inspect = [key for key in self.results.to_inspect if key not in trials]
                return Job(part, STEPS, trials, 0.0, is_repetition=True)
        return None

    # --- costs ---

    def _possible(self, part: Part, check: Check) -> list[str]:
        return [t for t in part.tests_of(check) if self.impossible.isdisjoint([(TESTS.name, t), (check.name, t)])]

    def _job(
        self, part: Part, check: Check, tests: Sequence[str], seconds: float, *, is_first_hunt: bool = False
    ) -> Job:
        """Make a job with one trial for each of `tests`, and use up their seeds."""
        trials = []
        for test in tests:
            effort = self.results.effort(check, test)
            trials.append(Key(test, effort.next_seed))
            effort.next_seed += 1
        return Job(part, check, tuple(trials), seconds, is_first_hunt=is_first_hunt)

    def _job_seconds(self, time_left: float) -> float:
        used = sum(effort.seconds for efforts in self.results.efforts.values() for effort in efforts.values())
        return min(max(JOB_SHARE * used, MIN_JOB), MAX_JOB, time_left)

    def _cost(self, part: Part, check: Check, test: str) -> float:
        """Estimate the seconds of a trial: from the test's own trials, or else from those of the part's other tests."""
        if check == HUNT:
            return MAX_JOB
        if trials := self.results.trials(check, test):
            return self.results.effort(check, test).seconds / trials
        if check.name == REAL.name:
            return self.results.effort(TESTS, test).duration or REAL_SECONDS
        known = [other for other in part.tests if self.results.trials(TESTS, other)]
        plain = [self._cost(part, TESTS, other) for other in ([test] if test in known else known)]
        return self._slowdown(check) * statistics.mean(plain) if plain else MIN_JOB

    def _slowdown(self, check: Check) -> float:
        """Return the cost of a trial in plain trials: as measured on the longest test so far, or else the guess.

        Short tests mostly show the cost of starting, and the estimate matters only for long ones.
        """
        tried = [(part, test) for part in self.parts for test in part.tests if self.results.trials(check, test)]
        pairs = [(self._cost(p, TESTS, t), self._cost(p, check, t)) for p, t in tried if self.results.trials(TESTS, t)]
        plain, slowed = max(pairs, default=(0.0, 0.0))
        return slowed / plain if plain >= MIN_TELLING else check.slowdown

    def _running(self) -> Counter[tuple[Check, str]]:
        return Counter((job.check, test) for job, trials in self.busy.items() for test, _ in trials)

    def _time_used(self, part: Part, check: Check) -> float:
        """Return the seconds that a check has used for a part, and that its running jobs will use."""
        used = sum(self.results.effort(check, test).seconds for test in part.tests_of(check))
        busy = [(job, trials) for job, trials in self.busy.items() if (job.part, job.check) == (part, check)]
        return used + sum(job.seconds * len(trials) / len(job.trials) for job, trials in busy)

    def _share_used(self, check: Check) -> float:
        return sum(self._time_used(part, check) for part in self.parts) / check.weight
