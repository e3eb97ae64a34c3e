"""Repeat the known failures (labrun.known_failures) before all other trials, each in the way in which it ran.

A failure that comes back is a finding of this check, and stays stored. One that passes with its own seeds and with
further ones is dropped. All others stay stored, and prevent "Done".
"""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

from labrun.check.checks import HUNT, TESTS, Check, Part, check_for
from labrun.check.findings import Finding
from labrun.check.jobs import Job
from labrun.check.planner import MAX_JOB, MIN_JOB, Planner
from labrun.check.results import Passes
from labrun.known_failures.store import MAX_TRIES, KnownFailure, KnownFailures, digest, has_tried_enough
from labrun.trial_id import Key
from labrun.worker.exchange import Outcome


@dataclass(eq=False)
class Repetition:
    """A known failure of a selected test or hunt."""

    failure: KnownFailure
    part: Part
    check: Check  # in whose column it counts
    test: str
    passes: Passes
    settings: tuple[str, ...]  # the failure's, unless the test is skipped with them
    state: Literal["open", "back", "gone"] = "open"
    has_warned: bool = False
    unfinished: float = 0.0  # s of a job that the end of the time has stopped

    @property
    def is_tried_enough(self) -> bool:
        if not set(self.passes.seeds).issuperset(self.failure.seeds):
            return False
        if self.test in self.part.scenarios:  # its lines name servers, which have other roles with another seed
            return True
        return has_tried_enough(len(self.passes.seeds), self.passes.seconds)

    def next_seeds(self) -> list[int]:
        """Return the failure's own seeds that have not passed, or else further ones."""
        own = [seed for seed in self.failure.seeds if seed not in self.passes.seeds]
        further = (seed for seed in itertools.count(self.failure.seeds[0]) if seed not in self.passes.seeds)
        return own or list(itertools.islice(further, max(1, MAX_TRIES - len(self.passes.seeds))))


@dataclass
class Repetitions:
    """Plans the repetitions of one check, and keeps the store up to date."""

    planner: Planner
    store: KnownFailures
    solutions: Mapping[str, str]  # by test or hunt: the store's name for the solution that it runs
    starts_afresh: bool = False  # with --seed, nothing is repeated

    _all: list[Repetition] = field(default_factory=list, init=False)

    def __post_init__(self) -> None:
        self._results = self.planner.results
        stored = {solution: self.store.of(solution) for solution in set(self.solutions.values())}
        for part in self.planner.parts:
            for test in (*part.tests, *part.tests_of(HUNT)):
                for failure in stored[self.solutions[test]]:
                    if failure.test in (test, self._address(test)):
                        self._select(failure, part, test)

    def _address(self, test: str) -> str:
        return self._results.addresses.get(test, test)

    def _select(self, failure: KnownFailure, part: Part, test: str) -> None:
        checks = [check for check in self.planner.checks if test in part.tests_of(check)]
        passes = self._results.passes.setdefault(digest(failure), Passes())  # a new sighting starts the count again
        self._all.append(Repetition(failure, part, check_for(failure, checks), test, passes, failure.settings))

    @property
    def open(self) -> list[Repetition]:
        """The failures about which this check knows nothing yet."""
        return [repetition for repetition in self._all if repetition.state == "open"]

    @property
    def gone(self) -> list[Repetition]:
        """The failures that this check has dropped, and whose trials have shown nothing at all."""
        return [repetition for repetition in self._all if repetition.state == "gone" and not repetition.has_warned]

    @property
    def back(self) -> list[Repetition]:
        return [repetition for repetition in self._all if repetition.state == "back"]

    def of(self, job: Job) -> Repetition:
        return next(repetition for repetition in self._all if repetition.failure == job.repeats)

    # --- jobs ---

    def next_job(self, time_left: float, *, is_real: bool) -> Job | None:
        """Plan the next trials of the failure that has had the fewest."""
        if self.starts_afresh:
            return None
        running = [job.repeats for job in self.planner.busy]
        for repetition in sorted(self.open, key=lambda repetition: len(repetition.passes.seeds)):
            if repetition.check.is_real != is_real or repetition.failure in running:
                continue
            is_too_long = repetition.passes.seeds and self.cost(repetition) > time_left
            if self._can_tell(repetition) and not is_too_long:
                return self._job(repetition)
        return None

    def _can_tell(self, repetition: Repetition) -> bool:
        """Whether the trials can run, and would not just show the failure of a plain trial again."""
        if (repetition.check.name, repetition.test) in self.planner.impossible:
            return False
        parts = self.planner.parts
        if any(map(self._results.may_be_unwritten, parts[: parts.index(repetition.part) + 1])):
            return False
        plain = self._results.tally(TESTS).count(repetition.test, failures=["failure"])
        return repetition.check == TESTS or not plain.known or plain.failed < plain.known

    def cost(self, repetition: Repetition) -> float:
        """Estimate the seconds of one trial."""
        if repetition.unfinished:
            return repetition.unfinished
        if tries := len(repetition.passes.seeds):
            return repetition.passes.seconds / tries
        if repetition.failure.scenario:
            return MIN_JOB
        return self.planner.cost(repetition.part, repetition.check, repetition.test)

    def _job(self, repetition: Repetition) -> Job:
        failure, cost = repetition.failure, self.cost(repetition)
        seeds = repetition.next_seeds()[: max(1, int(MIN_JOB / max(cost, 0.01)))]
        job = Job(repetition.part, repetition.check, (Key(repetition.test, seeds[0]),), MAX_JOB, repeats=failure)
        if failure.scenario:
            scenarios = tuple(replace(failure.scenario, seed=seed) for seed in seeds)
            return replace(job, scenarios=scenarios, seconds=cost * len(seeds))
        if repetition.check == HUNT:  # its process has crashed, so the scenario is unknown
            return job
        return replace(job, trials=tuple(Key(repetition.test, seed) for seed in seeds), seconds=cost * len(seeds))

    # --- outcomes ---

    def remember(self, job: Job, outcome: Outcome) -> None:
        """Store a trial or a scenario that has a finding."""
        record, scenario = outcome.record, outcome.scenario
        failure = KnownFailure(self.solutions[record.test], self._address(record.test), job.way, scenario, job.settings)
        if record.cause != "import":  # any trial shows that
            self.store.add(failure, scenario.seed if scenario else record.trial, record.message)

    def note(self, job: Job, outcome: Outcome, findings: Sequence[Finding]) -> None:
        """Count an outcome of a job that repeats a failure. A warning does not keep the failure's other seeds."""
        repetition = self.of(job)
        record = outcome.record
        if record.cause == "load":
            return
        levels = {finding.level for finding in findings}
        repetition.has_warned |= "warning" in levels
        if not record.passed or outcome.failures or outcome.listed_rules or levels - {"warning"}:
            repetition.state = "back"
        if repetition.state != "open" or outcome.scenario:
            return
        repetition.passes.seeds += [scenario.seed for scenario in job.scenarios] or [record.trial]
        repetition.passes.seconds += record.elapsed
        if repetition.is_tried_enough:
            repetition.state = "gone"
            self.store.drop(repetition.failure)
