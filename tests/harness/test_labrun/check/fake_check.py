"""Run --check in no time: its planner, results and screen are real, and its jobs and its clock are imitated."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import pytest

from labrun.check import runner as runner_module
from labrun.check.checks import HUNT, ISOLATED, RACE, TESTS, Part, checks_for
from labrun.check.estimate import graded_tests
from labrun.check.interruptions import Interruptions
from labrun.check.jobs import EarlyEnd, Job
from labrun.check.results import Results
from labrun.check.runner import Runner
from labrun.check.screen import Screen
from labrun.known_failures import KnownFailures, SavedScenario, StoredSolution
from labrun.record import Record
from labrun.scenario import Scenario, Tries
from labrun.scoring import Policy, Scoring
from labrun.trial_id import Key
from labrun.worker.exchange import Outcome, Progress, Skip

PARTS = [
    Part(name, tuple(f"Test{letter}{name}" for letter in "XYZ"), weight=w)
    for name, w in {"2A": 1, "2B": 2, "2C": 3}.items()
]
VIRTUAL = (TESTS, HUNT, RACE, ISOLATED)
MINE = StoredSolution("mine", version="")
HUNT_ROUND = 6  # s in which a hunt runs the walks that "Done" needs
POINTS = {test: 10.0 for part in PARTS for test in part.tests}
POLICY = Policy("sim", "warn", Scoring(20), POINTS, parts={test: part.name for part in PARTS for test in part.tests})

Verdict = Callable[[str, str, int], dict[str, Any] | None]
"""The fields in which a trial's record differs from a pass, by its check, test and seed. None skips the test."""


def record_of(test: str, seed: int = 1, **fields: Any) -> Record:
    fields = {"outcome": "failed" if fields.get("cause") else "passed", "message": "it broke", "elapsed": 0.5} | fields
    return Record(
        nodeid=test, test=test, trial=seed, seed=seed, mode="virtual", repeat=f"pytest {test} {seed}", **fields
    )


def saved_walk(seed: int, number: int = 1) -> SavedScenario:
    return SavedScenario(Scenario(("make_config(3)", f"cfg.sleep({number})")), seed)


@dataclass
class Machine:
    """Runs a check in no time. It is the runner's clock, and starts its processes."""

    verdict: Verdict = lambda check, test, seed: {}
    results: Results = field(default_factory=lambda: Results("version", first_seed=1))
    policy: Policy | None = None
    can_isolate: bool = True
    may_share_state: bool = False
    details: Callable[[Job], dict[str, Any]] = lambda job: {}  # further fields of its outcomes
    scenarios: Callable[[Job], list[dict[str, Any]]] = lambda job: []  # the fields of those that a hunt reports
    cases: dict[str, list[str]] = field(default_factory=dict)  # of a sweep, by its name
    parts: Sequence[Part] = tuple(PARTS)
    store: KnownFailures = field(default_factory=lambda: KnownFailures(None))
    solution: StoredSolution = MINE
    ctrl_c_at: float = float("inf")
    meanwhile: Callable[[Machine], None] = lambda machine: None  # is called at each step of the clock
    interruptions: Interruptions = field(default_factory=Interruptions)
    now: float = 0.0
    jobs: list[Job] = field(default_factory=list)
    open: list[FakeProcess] = field(default_factory=list)
    most_open: int = 0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += 0.25
        if self.now > self.ctrl_c_at:
            self.interruptions.signal_name = "Ctrl-C"
        self.meanwhile(self)

    def fields_of(self, job: Job, key: Key) -> dict[str, Any] | None:
        return self.verdict(job.check.name, *key)

    def cases_of(self, job: Job) -> list[str]:
        """A scenario that is no sweep has its name as its situation."""
        return [case for name, due in job.checklist.items() for case in due or self.cases.get(name, [name])]

    def start(self, job: Job) -> Any:
        self.jobs.append(job)
        self.open.append(FakeProcess(job, self))
        self.most_open = max(self.most_open, sum(process.job.check.name != "real" for process in self.open))
        return self.open[-1]

    def check(self, seconds: float = 120, longest: float = 0, **options: Any) -> Screen:
        checks = checks_for(self.parts, self.policy, can_isolate=self.can_isolate, may_share_state=self.may_share_state)
        graded = graded_tests(self.policy) if self.policy else ()
        runner = Runner(
            self.parts,
            checks,
            self.results,
            graded,
            2,
            self.start,
            lambda *progress: None,
            self.interruptions,
            self.store,
            {test: self.solution for part in self.parts for test in (*part.tests, *part.tests_of(HUNT))},
            **options,
        )
        self.screen = Screen(runner, self.policy, ["--raft", "my.py"], [], next_part="2D")
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(runner_module, "time", self)
            runner.run(seconds, longest)
        return self.screen

    def trials(self) -> list[tuple[str, str, int]]:
        return [(job.check.name, test, seed) for job in self.jobs for test, seed in job.trials]


class FakeProcess:
    def __init__(self, job: Job, machine: Machine) -> None:
        self.job, self.machine = job, machine
        self.waiting = list(job.trials)
        self.began = machine.now
        self.end = machine.now + 1
        self.outcomes = []
        self.is_killed = False
        for key in job.trials:
            fields = machine.fields_of(job, key)
            if fields is None:
                self.outcomes.append((self.end, Skip(key, "is skipped: not today")))
            else:
                of_hunt = min(job.seconds, HUNT_ROUND) if job.is_first_hunt or job.checklist else job.seconds
                record = record_of(*key, **({"elapsed": of_hunt} if job.check == HUNT else {}) | fields)
                if job.check == HUNT:
                    for number, found in enumerate(filter(None, [fields, *machine.scenarios(job)]), 1):
                        saved = job.scenarios[0] if job.scenarios else saved_walk(key.trial, number)
                        self.outcomes.append((self.end + 0.5, Outcome(record_of(*key, **found), scenario=saved)))
                self.end += record.elapsed
                outcome = Outcome(record, scenarios=50 if job.check == HUNT else 0, **machine.details(job))
                if job.checklist:  # each one takes a second
                    written = {
                        case: Tries(1, case != "ruled out") for case in machine.cases_of(job)[: int(job.seconds)]
                    }
                    outcome = Outcome(record, written=written, cases=machine.cases)
                self.outcomes.append((self.end, outcome))

    def kill(self) -> None:
        self.is_killed, self.outcomes = True, []

    def has_ended(self) -> bool:
        return self.is_killed or self.machine.now >= self.end

    def new_outcomes(self) -> list[Outcome | Skip]:
        due = [outcome for at, outcome in self.outcomes if at <= self.machine.now]
        del self.outcomes[: len(due)]
        for outcome in due:
            if not getattr(outcome, "scenario", 0):
                self.waiting.remove(outcome.key)
        return due

    def unexplained(self) -> Outcome | None:
        return None

    def progress(self) -> Progress | None:
        """A hunt finishes one scenario in each second."""
        if self.job.check != HUNT or self.job.repeats or not self.waiting:
            return None
        seconds = int(self.machine.now - self.began)
        if self.job.checklist:
            cases = self.machine.cases_of(self.job)
            return Progress(seconds, 0, 0, dict.fromkeys(cases[:seconds], Tries(1, True)), self.machine.cases)
        return Progress(seconds, seconds, 0, {}, {})

    def early_end(self) -> EarlyEnd:
        return EarlyEnd("its process got SIGKILL", None)

    def close(self) -> None:
        self.machine.open.remove(self)


def text_of(screen: Screen, *, is_verbose: bool = False) -> str:
    screen = replace(screen, is_verbose=is_verbose)
    return "\n".join([*screen.reports(80), *screen.lines(80)])


class Cache(dict[str, Any]):
    def set(self, key: str, value: Any) -> None:
        self[key] = json.loads(json.dumps(value))
