"""Choose the next job of --check from the results so far.

--check has a few cores, a time limit, and far more trials than fit. A *check* is one kind of run, such as the plain
tests, a hunt or the race detector (labrun.check.checks). A *job* is a batch of trials of one check in one part of the
lab. The cost of a trial depends on the solution, and each failure changes which trials are still useful. So there is no
plan in advance: whenever a core is free, the runner asks for one job. It asks labrun.check.repetitions first, for
failures of earlier runs, and then the planner.

The *first round* has the trials that the verdict "Done" needs. It has three stages, so that a short check or a busy
machine still reaches the most telling trials:

1. Each part's first test, the written scenarios that no earlier part of this check has, and one test with the race
   detector.
2. Each check once on each test. The job goes to the check that has had the least of its share of the time. The race
   detector and isolated servers cost three times as much as a plain trial, so they need only a part's broad tests.
3. The written scenarios that a part repeats from earlier ones.

If the user has given enough time, the trials that these two checks were spared come next. Otherwise a core for which
the first round has no job runs *further trials* with new seeds. The weights of the checks and of the parts divide that
time, and the tests of a part get equal time. A part gets further trials for as long as it shows new mistakes. If the
user has given a time and nothing has failed, it gets them until that time is over.

Trials on real threads mostly wait, so they run beside the others, and `real_job` plans them separately.

The planner skips trials that would only show a known failure again. A test that has failed in a plain trial gets no
trial with the race detector, isolated servers or real threads. A part whose first test keeps failing counts as
*unwritten*. Its other tests run only for the estimate of points, the later parts do not run, and no part gets further
trials.

Invariants:

- The planner reads no clock and starts no process. It sees only `results`, `busy` and the time that the caller passes,
  so tests can run a whole check on a fake machine.
- The caller must start each job that it gets, and enter it in `busy`. Planning a job uses up its seeds, and `busy`
  keeps the planner from choosing the same first trial twice.
- `seconds_needed` is 0 only if no trial of the first round is missing. The runner uses it to prolong a check, so a
  new kind of required trial must count there, too.

Limits: costs are estimates from earlier trials, so a job can overrun, and the runner then stops it. The estimates
depend on the machine and its load, so two checks with the same seed may run different trials. The weights are fixed:
the planner does not learn which check finds most in this solution.
"""

from __future__ import annotations

import itertools
import math
import statistics
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from labrun.check.checks import HUNT, ISOLATED, RACE, REAL, STEPS, TESTS, Check, Part
from labrun.check.jobs import Job
from labrun.check.results import Results
from labrun.trial_id import Key, hunt_of

# The comments give the purpose of each constant. All values are guesses.

# The length of a job. Short jobs waste time on collecting tests, and long ones keep other checks waiting. So jobs begin
# short, and grow with the time that all trials have used so far.
MIN_JOB, MAX_JOB = 1.5, 10.0  # s
JOB_SHARE = 0.1  # of the time used so far
MAX_TRIALS = 500  # in one job of further trials

# The first hunts of all parts together get at most this share of the remaining time of all cores.
FIRST_HUNTS_SHARE = 0.3
MIN_HUNT = 0.5  # s; with less time left, no hunt begins
# A part gets no further trials after so many seconds of trials without a new mistake, times the part's weight.
MAX_QUIET_TIME = 45.0
MAX_REAL_PER_CORE = 2  # jobs on real threads, which mostly wait, in addition to the core's job in virtual time

REAL_SECONDS = 5.0  # the assumed cost of a trial on real threads, until the test has run in virtual time
SCENARIO_SECONDS = 0.3  # the assumed cost of a scenario, until a hunt of the part has ended
# A shorter plain trial mostly measures the cost of starting, and so does not show how much slower another check is.
MIN_TIME_FOR_SLOWDOWN = 1.0  # s
MARGIN = 1.5  # the factor by which trials may take longer than their estimates


class PlannedTrial(NamedTuple):
    part: Part
    check: Check
    test: str


@dataclass
class Planner:
    """Plans jobs. `graded` has the tests and hunts that decide points, and `busy` the trials of the running jobs."""

    parts: Sequence[Part]
    checks: Sequence[Check]
    results: Results
    cores: int
    graded: Collection[str]
    uses_all_time: bool
    busy: dict[Job, list[Key]] = field(default_factory=dict)
    # The name of a check and a test, for each test that was skipped in that check or cannot run there.
    impossible: set[tuple[str, str]] = field(default_factory=set)

    def __post_init__(self) -> None:
        self._real = next(check for check in self.checks if check.is_real)
        self._last_news = {part: self._time_of(part) for part in self.parts}

    def note_new_mistake(self, part: Part) -> None:
        self._last_news[part] = self._time_of(part)

    def next_job(self, time_left: float) -> Job | None:
        """Plan a job in virtual time. It has no trial that is known to take longer than `time_left`."""
        checks = sorted((check for check in self.checks if check.weight), key=self._share_used)
        return (
            self._opening_job(time_left)
            or self._first_job(checks, time_left)
            or self._remaining_checklist_job(time_left)
            or self._spared_job(time_left)
            or self._further_job(checks, time_left)
        )

    def is_needed(self, job: Job) -> bool:
        """Return whether a running job still matters. The runner stops the others."""
        if any(test in self._due(job.part, job.check) for test, _ in self.busy[job]):
            return True
        if job.repeats or job.checklist:
            return job.part in self.results.reached(self.parts) and not self.results.is_unwritten(job.part)
        if job.is_real:  # its time does not count, so it must not prolong the check
            return job.part in self._worth_more_time() and not self.results.has_failed(*self.parts)
        return not any(map(self.results.is_unwritten, self.parts))

    # --- the written scenarios ---

    def missing_cases(self, part: Part) -> list[str]:
        """Return the cases of the written scenarios that must still run, as `Results.all_cases` names them."""
        is_written = part in self.results.reached(self.parts) and not self.results.is_unwritten(part)
        if not (is_written and self._possible(part, HUNT)):
            return []
        return [situation for situation in self.results.all_cases(part) if situation not in self.results.tried_in(part)]

    def missing_own_cases(self, part: Part) -> list[str]:
        """Like `missing_cases`, but without the situations that an earlier part of this check has, too."""
        hunted = (other for other in self.parts[: self.parts.index(part)] if other.tests_of(HUNT))
        earlier = {situation for other in hunted for situation in other.checklist}
        return [situation for situation in self.missing_cases(part) if situation not in earlier]

    def _is_running_checklist(self, part: Part) -> bool:
        return any(job.checklist and job.part == part for job in self.busy)

    def _opening_job(self, time_left: float) -> Job | None:
        """Plan a part's first test, which shows whether the part is written, and then what finds most per second."""
        running = self._running()
        for part in self.parts:
            first = part.tests[0]
            if first in self._due(part, TESTS) and not running[TESTS, first]:
                return self._job(part, TESTS, [first], self.cost(part, TESTS, first))
            if job := self._checklist_job(part, self.missing_own_cases(part), time_left) or self._first_race_job(part):
                return job
        return None

    def _first_race_job(self, part: Part) -> Job | None:
        """Plan one short test with the race detector. Most races show in any test, but in no other check."""
        race = next(check for check in self.checks if check.name == RACE.name)
        test = (part.broad_tests or part.tests)[0]
        has_passed_first_test = self.results.tally(TESTS).count(part.tests[0]).passed
        if has_passed_first_test and test in self._due(part, race) and not self._running()[race, test]:
            return self._job(part, race, [test], self.cost(part, race, test))
        return None

    def _remaining_checklist_job(self, time_left: float) -> Job | None:
        jobs = (self._checklist_job(part, self.missing_cases(part), time_left) for part in self.parts)
        return next(filter(None, jobs), None)

    def _checklist_job(self, part: Part, situations: Sequence[str], time_left: float) -> Job | None:
        is_ready = part.tests[0] not in self.untried(part, TESTS) and not self._is_running_checklist(part)
        if not (situations and is_ready and time_left >= MIN_HUNT):
            return None
        trial = Key(hunt_of(part.name), self.results.first_seed)
        recorded = self.results.of_part(part).recorded
        checklist = {}
        for name in part.checklist:
            cases = [case for case in self.results.of_part(part).cases.get(name, ()) if case in situations]
            if cases or name in situations:
                checklist[name] = cases
        return Job(part, HUNT, (trial,), time_left, checklist=checklist, recorded=recorded)

    # --- the first round ---

    def untried(self, part: Part, check: Check) -> list[str]:
        """Return the tests that need a first trial in a check.

        Real threads take long. They need only the tests that are graded there, but at least one test of the part.
        """
        possible = self._possible(part, check)
        untried = [test for test in possible if not self.results.tally(check).verdicts.get(test)]
        if check == TESTS and self.results.may_be_unwritten(part) and not self.results.is_unwritten(part):
            return [*(test for test in possible if test == part.tests[0]), *untried]
        if check.spares_tests:
            return [test for test in untried if test not in part.spared]
        if check.name != REAL.name:
            return untried
        graded = [test for test in untried if self._is_graded(check, test)]
        if graded or not untried or untried != possible:
            return graded
        return [min(untried, key=lambda test: self.cost(part, check, test))]

    def seconds_needed(self, *, with_real: bool) -> float:
        """Estimate how long the rest of the first round takes. The result is 0 only if the round is over."""
        costs = [self.cost(*trial) for trial in self._due_trials()]
        costs += [len(self.missing_cases(part)) * self.cost_of_scenario(part) for part in self.parts]
        real = [self.cost(part, self._real, test) for part in self.parts for test in self._due(part, self._real)]
        if not with_real:
            real = []
        return MARGIN * max(sum(costs) / self.cores, sum(real) / (MAX_REAL_PER_CORE * self.cores), *costs, *real)

    def has_begun_first_round(self, *, is_real: bool) -> bool:
        """Whether all its trials in virtual time have begun, and with `is_real` also those on real threads."""
        running = self._running()
        checks = [check for check in self.checks if is_real or not check.is_real]
        if any(self.missing_cases(part) and not self._is_running_checklist(part) for part in self.parts):
            return False
        return all(running[check, test] for part in self.parts for check in checks for test in self._due(part, check))

    def _due_trials(self) -> list[PlannedTrial]:
        """Return the trials in virtual time that the first round still lacks, whether they have begun or not."""
        virtual = [check for check in self.checks if check.weight]
        return [
            PlannedTrial(part, check, test)
            for part in self.parts
            for check in virtual
            for test in self._due(part, check)
        ]

    def _first_job(self, checks: Sequence[Check], time_left: float) -> Job | None:
        """Plan a job of the first round's second stage. The first of `checks` is the furthest behind its share.

        Long trials come last, because short ones find more in a second. The exception is a long trial that fits into
        the time only if it begins now.
        """
        running = self._running()
        costs = {trial: self.cost(*trial) for trial in self._due_trials() if not running[trial.check, trial.test]}
        ready = [trial for trial in costs if self._can_begin(*trial, time_left)]
        long = [trial for trial in ready if trial.check.waits_for_tests and costs[trial] > MAX_JOB]
        long.sort(key=costs.__getitem__)
        has_only_slow_checks = all(trial.check.waits_for_tests for trial in ready)
        if long and has_only_slow_checks and self._is_urgent(costs[long[-1]], sum(costs.values()), time_left):
            return self._job_from(long[-1:], time_left)
        for check in checks:
            trials = [trial for trial in ready if trial.check == check and trial not in long]
            if check.waits_for_tests:
                trials.sort(key=costs.__getitem__)
            if trials:
                return self._job_from(trials, time_left)
        return self._job_from(long[:1], time_left) if long else None

    def _can_begin(self, part: Part, check: Check, test: str, time_left: float) -> bool:
        """Return whether a trial may begin. A slow check waits for the test's plain trial, which shows the cost."""
        if not check.waits_for_tests:
            waits_for_checklist = self.missing_own_cases(part) and not self._is_running_checklist(part)
            return check != HUNT or (time_left >= MIN_HUNT and not waits_for_checklist)
        return self.results.trials(TESTS, test) > 0 and self.cost(part, check, test) <= time_left

    def _is_urgent(self, longest: float, total: float, time_left: float) -> bool:
        """Whether trials of `total` seconds fit into the time, but the longest one might not fit as the last one."""
        return total / self.cores <= time_left < MARGIN * (total / self.cores + longest)

    def _job_from(self, trials: Sequence[PlannedTrial], time_left: float) -> Job:
        """Make a job of the first trial, and of as many further ones of its part as fit."""
        part, check, first = trials[0]
        if check == HUNT:
            limit = (
                FIRST_HUNTS_SHARE * time_left * self.cores / sum(bool(self._due(other, HUNT)) for other in self.parts)
            )
            return self._job(part, HUNT, [first], min(max(limit, MIN_JOB), time_left), is_first_hunt=True)
        tests, total = [first], self.cost(part, check, first)
        for test in (test for other, _, test in trials[1:] if other == part):
            if total + self.cost(part, check, test) > self._job_seconds(time_left):
                break
            tests.append(test)
            total += self.cost(part, check, test)
        return self._job(part, check, tests, total)

    def _due(self, part: Part, check: Check) -> list[str]:
        """Return the tests for which the first round still needs a trial. An unwritten part needs only graded ones."""
        if part not in self.results.reached(self.parts):
            return []
        untried = self.untried(part, check)
        if self.results.is_unwritten(part):
            return [test for test in untried if check == TESTS and test in self.graded]
        return untried

    # --- further trials ---

    def spared(self, part: Part, check: Check) -> list[str]:
        """Return the tests that have no trial in a check, and need none for "Done"."""
        tests = self._possible(part, check) if check.spares_tests else []
        return [test for test in tests if test in part.spared and not self.results.trials(check, test)]

    def _spared_job(self, time_left: float) -> Job | None:
        """Plan the longest of the spared trials, if the user has given the time for all of them."""
        if not self.uses_all_time or self.results.has_failed(*self.parts):
            return None
        running = self._running()
        costs = {}
        for part, check in itertools.product(self.parts, self.checks):
            for test in self.spared(part, check):
                if not running[check, test] and self._can_begin(part, check, test, time_left):
                    costs[PlannedTrial(part, check, test)] = self.cost(part, check, test)
        if not costs or sum(costs.values()) / self.cores > time_left:
            return None
        return self._job_from([max(costs, key=costs.__getitem__)], time_left)

    def _further_job(self, checks: Sequence[Check], time_left: float) -> Job | None:
        """Plan more trials for the part that has had the least of its share of a check's time."""
        parts = self._worth_more_time()
        for check in checks:
            for part in sorted(parts, key=lambda part: self._time_used(part, check) / part.weight):
                if job := self._more_trials(part, check, time_left):
                    return job
        return None

    def _worth_more_time(self) -> list[Part]:
        """Return the parts that get further trials."""
        if any(map(self.results.is_unwritten, self.parts)):
            return []
        if self.uses_all_time and not self.results.has_failed(*self.parts):
            return list(self.parts)
        return [
            part for part in self.parts if self._time_of(part) < self._last_news[part] + MAX_QUIET_TIME * part.weight
        ]

    def _more_trials(self, part: Part, check: Check, time_left: float) -> Job | None:
        """Give all tests the same time, so a short test gets many trials before a long one gets its second."""
        seconds = self._job_seconds(time_left)
        if check == HUNT:  # also beside the first hunt, which may be long
            hunts = self._possible(part, HUNT)
            return (
                self._job(part, HUNT, hunts, seconds)
                if hunts and self._can_begin(part, HUNT, hunts[0], seconds)
                else None
            )
        tried = [t for t in self._possible(part, check) if self.results.trials(check, t) and t not in part.scenarios]
        failures = [finding.record for finding in self.results.entries_in(part) if finding.level == "failure"]
        # A test that has only broken a rule stays useful, because its next trials continue past that rule.
        failed = {record.test for record in failures if record.cause != "paper"}
        tried = [test for test in tried if test not in failed]
        costs = {test: cost for test in tried if (cost := self.cost(part, check, test)) <= time_left}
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
        check = self._real
        for part, test in [*self._needed_on_real_threads(check), *self._optional_on_real_threads(check)]:
            if (cost := self.cost(part, check, test)) <= time_left:
                return self._job(part, check, [test], cost)
        return None

    def _needed_on_real_threads(self, check: Check) -> Iterator[tuple[Part, str]]:
        """Yield the graded tests at once, and the shortest test of another part when all lengths are known."""
        running = self._running()
        for part in self.parts:
            is_ready = not self.untried(part, TESTS) and not any(running[check, test] for test in part.tests)
            for test in self._due(part, check):
                if is_ready or (self._is_graded(check, test) and not running[check, test]):
                    yield part, test

    def _optional_on_real_threads(self, check: Check) -> list[tuple[Part, str]]:
        """Return the graded tests, with the fewest trials first. Other tests get one trial each, one at a time.

        A busy test needs a whole core on real threads, too, so these trials wait for the end of the first round.
        """
        if self.results.has_failed(*self.parts) or self._due_trials():
            return []
        running = self._running()
        trials = {
            (part, test): self.results.trials(check, test) + running[check, test]
            for part in self._worth_more_time()
            for test in self._possible(part, check)
        }
        if check.is_graded:
            return sorted((key for key in trials if key[1] in self.graded), key=trials.__getitem__)
        is_busy = any(job.check == check for job in self.busy)
        return [] if is_busy else [key for key, number in trials.items() if not number]

    def _is_graded(self, check: Check, test: str) -> bool:
        return check.is_graded and test in self.graded

    # --- costs ---

    def _possible(self, part: Part, check: Check) -> list[str]:
        """Return the tests that can show something. Slower checks would only show a plain failure again.

        Isolated servers and real threads have no recording to tell mistakes apart, so after a failure in a part they
        run only for its points.
        """
        tests = [t for t in part.tests_of(check) if self.impossible.isdisjoint([(TESTS.name, t), (check.name, t)])]
        if check.name in (ISOLATED.name, REAL.name) and self.results.has_failed(part):
            tests = [test for test in tests if test in self.graded]
        if check in (TESTS, STEPS):
            return tests
        return [test for test in tests if not self.results.tally(TESTS).count(test, failures=["failure"]).failed]

    def _job(
        self, part: Part, check: Check, tests: Sequence[str], seconds: float, *, is_first_hunt: bool = False
    ) -> Job:
        """Make a job with one trial for each of `tests`, and use up their seeds."""
        trials = []
        for test in tests:
            effort = self.results.effort(check, test)
            trials.append(Key(test, 0 if test in part.scenarios else effort.next_seed))
            effort.next_seed += 1
        recorded = self.results.of_part(part).recorded
        return Job(part, check, tuple(trials), seconds, is_first_hunt=is_first_hunt, recorded=recorded)

    def _job_seconds(self, time_left: float) -> float:
        used = sum(of_check.seconds for of_check in self.results.checks.values())
        return min(max(JOB_SHARE * used, MIN_JOB), MAX_JOB, time_left)

    def cost(self, part: Part, check: Check, test: str) -> float:
        """Estimate the seconds of a trial: from the test's own trials, or else from those of the part's other tests."""
        if check == HUNT:
            return MAX_JOB
        if trials := self.results.trials(check, test):
            return self.results.effort(check, test).seconds / trials
        if check.name == REAL.name:
            return self.results.effort(TESTS, test).duration or REAL_SECONDS
        known = [other for other in part.tests if self.results.trials(TESTS, other)]
        plain = [self.cost(part, TESTS, other) for other in ([test] if test in known else known)]
        return self._slowdown(check) * statistics.mean(plain) if plain else MIN_JOB

    def cost_of_scenario(self, part: Part) -> float:
        hunts = self.results.effort(HUNT, hunt_of(part.name))
        return hunts.seconds / hunts.scenarios if hunts.scenarios else SCENARIO_SECONDS

    def _slowdown(self, check: Check) -> float:
        """Return the cost of a trial in plain trials: as measured on the longest test so far, or else the guess.

        Short tests mostly show the cost of starting, and the estimate matters only for long ones.
        """
        tried = [(part, test) for part in self.parts for test in part.tests if self.results.trials(check, test)]
        pairs = [(self.cost(p, TESTS, t), self.cost(p, check, t)) for p, t in tried if self.results.trials(TESTS, t)]
        plain, slowed = max(pairs, default=(0.0, 0.0))
        return slowed / plain if plain >= MIN_TIME_FOR_SLOWDOWN else check.slowdown

    def _busy_with_trials(self) -> list[tuple[Job, list[Key]]]:
        """Return the running jobs, without those for written scenarios, which are no search."""
        return [(job, trials) for job, trials in self.busy.items() if not job.checklist]

    def _running(self) -> Counter[tuple[Check, str]]:
        return Counter((job.check, test) for job, trials in self._busy_with_trials() for test, _ in trials)

    def _time_used(self, part: Part, check: Check, limit: float = math.inf) -> float:
        """Return the seconds that a check has used for a part, and up to `limit` for each of its running jobs."""
        used = sum(self.results.effort(check, test).seconds for test in part.tests_of(check))
        busy = [(job, trials) for job, trials in self._busy_with_trials() if (job.part, job.check) == (part, check)]
        return used + sum(min(job.seconds, limit) * len(trials) / len(job.trials) for job, trials in busy)

    def _time_of(self, part: Part) -> float:
        """Return the seconds that all checks in virtual time have used for a part.

        A running job counts with at most MAX_JOB, because a first hunt usually ends long before its limit.
        """
        return sum(self._time_used(part, check, MAX_JOB) for check in self.checks if check.weight)

    def _share_used(self, check: Check) -> float:
        return sum(self._time_used(part, check) for part in self.parts) / check.weight
