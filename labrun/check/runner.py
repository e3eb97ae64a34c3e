"""Run jobs on all cores, part by part, until something fails or the time is over."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field, replace

from labrun.check.checks import HUNT, ISOLATED, REAL, STEPS, TESTS, Check, Part
from labrun.check.interruptions import Interruptions
from labrun.check.jobs import Job, Process
from labrun.check.planner import Planner
from labrun.check.results import Finding, Results
from labrun.scoring import Counted
from labrun.tally import verdict_of
from labrun.trial_id import Key
from labrun.worker.exchange import Outcome, Skip

POLL = 0.05  # s
START_UP = 1.0  # s that a job needs before its first trial
MIN_JOB, MAX_JOB = 2.0, 12.0  # s. Short jobs waste time on starting, and long ones keep other checks waiting
JOBS_PER_PART = 8  # at least, so that each check gets a turn
OVERTIME = 5.0  # s for which jobs may go on after the time is over
HUNT_OVERTIME = 20.0  # a hunt that is late may have found a failure, which it shrinks and explains
MAX_REPETITIONS = 3
INSPECTION_SHARE = 0.25  # of the time, at most, for which the other checks wait for the first inspections
REAL_PER_CORE = 2  # jobs on real threads


class _Interrupted(Exception):
    """A signal or a changed file ends the check."""


@dataclass
class Runner:
    """One run of --check. `graded` has the tests and hunts that decide points."""

    parts: Sequence[Part]
    checks: Sequence[Check]
    results: Results
    graded: Collection[str]
    cores: int
    start: Callable[[Job], Process]
    progress: Callable[[Part, str, float], None]  # gets the current part, its title, and the seconds that are left
    interruptions: Interruptions

    errors: list[str] = field(default_factory=list, init=False)  # of jobs that could not run
    obstacles: dict[str, str] = field(default_factory=dict, init=False)  # by test: why it cannot give a verdict
    retries: int = field(default=0, init=False)  # of jobs whose process has ended too early
    unjudged: int = field(default=0, init=False)  # trials for which the machine was too busy
    repaired: list[Finding] = field(default_factory=list, init=False)  # findings whose trials pass now

    def __post_init__(self) -> None:
        self.planner = Planner(self.results, self.checks, self.cores, self.graded)
        self._processes: list[Process] = []
        self._failed: list[Part] = []  # in this run
        self._end = 0.0

    def run(self, seconds: float) -> None:
        """Run for about `seconds`. However it ends, no job runs afterwards, and the results are complete."""
        self._end = time.monotonic() + seconds
        try:
            self._repeat_findings()
            if not self._failed:
                self._inspect_parts(self._time_left() * INSPECTION_SHARE)
                self._check_parts()
            if self._failed:
                self._complete(min(self._failed, key=self.parts.index))
                self._inspect_parts(self._time_left())
        except _Interrupted:
            pass
        finally:
            for process in list(self._processes):
                self._stop(process)

    def _time_left(self) -> float:
        return self._end - time.monotonic()

    def _repeat_findings(self) -> None:
        """Repeat what has failed before the solution was changed."""
        jobs = [(f, job) for f in self.results.to_repeat if (job := self.planner.repetition(f, self.parts))]
        for finding, job in jobs[:MAX_REPETITIONS]:
            self._start(job)
            while self._processes:
                self._wait(job.part)
            if self._failed:
                break
            if self.results.trials(job.check, finding.record.test):
                self.repaired.append(finding)
        if jobs:
            self.results.to_repeat = []

    def _inspect_parts(self, seconds: float) -> None:
        """Give all parts their first inspections, so that a student learns of all wrong steps together.

        If all of a part's trials fail, the student has probably not written the later parts.
        """
        until = time.monotonic() + seconds
        for part in self.parts:
            if until - time.monotonic() < START_UP + MIN_JOB:
                return
            self._start(self.planner.repeated_inspection(part))
            while time.monotonic() < until:
                self._start_first_trials(part, STEPS, part.tests)
                if not self._processes:
                    break
                self._wait(part, f"the steps of {part.title}")
            tally = self.results.tally(STEPS)
            trials = Counted.sum(tally.count(test, failures=["failure"]) for test in part.tests)
            if 0 < trials.failed == trials.known:
                return

    def _check_parts(self) -> None:
        """Give each part its share of the time. A part with a finding is the last one."""
        for place, part in enumerate(self.parts):
            later = [] if self.results.findings_in(part) else self.parts[place + 1 :]
            share = self._time_left() * part.weight / sum(other.weight for other in (part, *later))
            self._check_part(part, share, [*self.parts[: place + 1], *later])
            if not later or self._has_failed_up_to(part):
                break
        while self._processes and not self._has_failed_up_to(part):
            self._wait(part)

    def _has_failed_up_to(self, part: Part) -> bool:
        """Whether this run has found something in a part or before it. Real threads may be further ahead."""
        return any(self.parts.index(failed) <= self.parts.index(part) for failed in self._failed)

    def _check_part(self, part: Part, share: float, on_real_threads: Sequence[Part]) -> None:
        """Start jobs for `share` seconds, and beyond that until each test has had a trial."""
        until = time.monotonic() + share
        seconds = min(max(share * self.cores / JOBS_PER_PART, MIN_JOB), MAX_JOB)
        while self._time_left() > 0 and not self._has_failed_up_to(part):
            if time.monotonic() > until and not self.planner.untried(part, TESTS):
                return
            time_left = self._time_left() - START_UP
            while self._count(real=False) < self.cores:
                job = self.planner.first_trials(part, TESTS)
                if not job and time_left > START_UP:
                    job = self.planner.next_job(part, seconds, time_left)
                if not self._start(job):
                    break
            while self._count(real=True) < REAL_PER_CORE * self.cores:
                unfailed = [other for other in on_real_threads if other not in self._failed]
                if not self._start(self.planner.real_job(unfailed, time_left)):
                    break
            if not self._processes:
                return
            self._wait(part)

    def _complete(self, part: Part) -> None:
        """After a failure, end only the trials that matter for the screen.

        An earlier test usually shows a mistake more simply. The points need a trial of each graded test, and the
        grader's other checks unless a test fails even without them.
        """
        finding = self.results.findings_in(part)[0]
        up_to_it = part.tests[: part.tests.index(finding.record.test) + 1] if finding.record.test in part.tests else ()
        is_ordinary_trial = finding.check in (TESTS.name, STEPS.name)
        among = {*(up_to_it if is_ordinary_trial else part.tests), *self.graded}
        is_plain = is_ordinary_trial and verdict_of(finding.record) == "failure"
        for_points = {finding.check, *([] if is_plain else [ISOLATED.name, HUNT.name])} if self.graded else set()
        checks = [check for check in self.checks if check == TESTS or check.name in for_points]
        while True:
            needed = {(check, test) for check in checks for test in self.planner.untried(part, check) if test in among}
            for process in list(self._processes):
                if needed.isdisjoint((process.job.check, test) for test, _ in process.waiting):
                    self._stop(process)
            if self._time_left() > 0:
                for check in checks:
                    self._start_first_trials(part, check, among)
            if not self._processes:
                return
            self._wait(part)

    def _start_first_trials(self, part: Part, check: Check, among: Collection[str]) -> None:
        """Fill the free cores with jobs for those of the tests `among` that have had no trial."""
        while len(self._processes) < self.cores:
            if not self._start(self.planner.first_trials(part, check, among)):
                return

    # --- processes ---

    def _count(self, *, real: bool) -> int:
        return sum((process.job.check.name == REAL.name) == real for process in self._processes)

    def _start(self, job: Job | None) -> bool:
        if job:
            process = self.start(job)
            self._processes.append(process)
            self.planner.busy[job] = process.waiting
        return job is not None

    def _wait(self, part: Part, title: str = "") -> None:
        """Wait for a moment. Take the new outcomes, and remove the jobs that have ended or are overdue."""
        self.progress(part, title or part.title, max(self._time_left(), 0))
        time.sleep(POLL)
        ended = [process for process in self._processes if process.has_ended()]
        if self.interruptions.signal_name or self.interruptions.has_file_changed():
            raise _Interrupted
        for process in list(self._processes):
            if self._time_left() < -(HUNT_OVERTIME if process.job.check == HUNT else OVERTIME):
                self._stop(process)
                continue
            doubtful = self._take_outcomes(process)
            if process in ended:
                doubtful += self._examine_end(process)
                self._stop(process)
            if doubtful:
                self.retries += 1
                self._start(replace(process.job, trials=tuple(doubtful), is_retry=True))

    def _take_outcomes(self, process: Process) -> list[Key]:
        """Count the new outcomes. Return the trials in which a server's process has ended: it may have been killed."""
        job, outcomes, doubtful = process.job, process.new_outcomes(), []
        if outcomes and self.interruptions.has_file_changed():
            return []
        for outcome in outcomes:
            if isinstance(outcome, Skip):
                self.obstacles.setdefault(outcome.key.test, outcome.reason)
                self.planner.impossible.add((job.check.name, outcome.key.test))
            elif outcome.record.cause == "exit" and not job.is_retry:
                doubtful.append(outcome.key)
            else:
                self._add(job, outcome)
        return doubtful

    def _add(self, job: Job, outcome: Outcome) -> None:
        self.results.add(job.part, job.check, outcome)
        if outcome.record.cause == "load":
            self.unjudged += 1
        elif not outcome.record.passed:
            self._failed.append(job.part)

    def _examine_end(self, process: Process) -> list[Key]:
        """Return the trials that an ended process has left for a retry. Only a second crash is the solution's fault."""
        job = process.job
        if not (job.is_retry and process.waiting):
            return process.waiting
        description, crash = process.early_end()
        if crash:
            self._add(job, crash)
        else:
            self.errors.append(f"{job.part.title}, {job.check.name}: {description}")
            self.planner.impossible.update((job.check.name, test) for test, _ in process.waiting)
        return []

    def _stop(self, process: Process) -> None:
        self._processes.remove(process)
        del self.planner.busy[process.job]
        try:
            self._take_outcomes(process)
        finally:
            process.close()
