"""Run --check in no time: its queue, results and output are real, and its jobs and its clock are imitated."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from labrun.check import live_view, runner
from labrun.check.checks import HUNT, SelectedPart, WrittenScenario, checks_for
from labrun.check.interruptions import Interruptions
from labrun.check.jobs import EarlyEnd, Job, ends_item
from labrun.check.queue import Item, ItemMaker
from labrun.check.results import CodeUnderTest, Results
from labrun.check.screen import CheckSummary
from labrun.check.used_files import UsedFiles
from labrun.check.worker.exchange import Skip, WorkerOutcome
from labrun.hunt.scenario import Scenario, Tried
from labrun.record import Record, converted
from labrun.report.scoring import Policy, Scoring
from labrun.session.result_store import FORMAT, ResultStore, SavedScenario, StoredResult


def part_of(name: str) -> SelectedPart:
    written = [WrittenScenario(f"{kind} {name}", name, "votes", is_long=kind == "sweep") for kind in ("rule", "sweep")]
    return SelectedPart(
        name, tuple(f"Test{letter}{name}" for letter in "XYZ"), written=tuple(written), walks=8, trials=3
    )


PARTS = [part_of("2A"), part_of("2B"), part_of("2C")]
POINTS = {test: 10.0 for part in PARTS for test in part.tests}
POLICY = Policy("sim", "warn", Scoring(5), POINTS, parts={test: part.name for part in PARTS for test in part.tests})
STORE = Path(f".pytest_cache/d/lab/results-{FORMAT}.jsonl")
CASES = ("first", "second", "third")  # of each sweep

Verdict = Callable[[str, str, int], dict[str, Any] | None]
"""The fields in which a trial's record differs from a pass, by its check, test and seed. None skips the test.

A written scenario has its name in place of the test.
"""


def fails(where: str, what: str, **fields: Any) -> Verdict:
    """Let the test `what` fail in the check `where`, or in all checks if that is ""."""
    return lambda check, test, seed: ({"cause": "lab"} | fields) if test == what and where in ("", check) else {}


def record_of(test: str, seed: int = 1, **fields: Any) -> Record:
    fields = {"outcome": "failed" if fields.get("cause") else "passed", "message": "it broke", "elapsed": 0.5} | fields
    record = Record(
        nodeid=test, test=test, trial=seed, seed=seed, mode="virtual", repeat=f"pytest {test} {seed}", **fields
    )
    return converted(record)


def saved_walk(seed: int) -> SavedScenario:
    return SavedScenario(Scenario(("make_config(3)", f"cfg.sleep({seed})")), seed)


def problem(test: str, seed: int, way: str = "--sim", version: str = "now", **fields: Any) -> StoredResult:
    fields = {"way": tuple(way.split()), "verdict": "failure", "is_problem": True} | fields
    return StoredResult(solution="mine", version=version, test=test, seed=seed, **fields)


def stored_problems() -> list[StoredResult]:
    """Return the problems that real runs in the current folder have stored."""
    return [result for result in ResultStore(STORE) if result.is_problem]


@dataclass
class Machine:
    """Runs checks in no time. It is their clock, and starts their processes. Each check has new seeds."""

    verdict: Verdict = lambda check, test, seed: {}
    policy: Policy | None = None
    can_isolate: bool = True
    may_share_state: bool = False
    details: Callable[[Job], dict[str, Any]] = lambda job: {}  # further fields of its outcomes
    scenarios: Callable[[Job], list[dict[str, Any]]] = lambda job: []  # the fields of those that a hunt reports
    parts: Sequence[SelectedPart] = tuple(PARTS)
    store: ResultStore = field(default_factory=lambda: ResultStore(None))
    subject: CodeUnderTest = CodeUnderTest("mine", "now", "context")  # noqa: RUF009 - it is immutable
    cores: int = 2
    explaining: float = 0.0  # s
    ctrl_c_at: float = float("inf")
    meanwhile: Callable[[Machine], None] = lambda machine: None  # is called at each step of the clock
    first_seed: int = 1
    now: float = 0.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += 0.25
        if self.now > self.ctrl_c_at:
            self.interruptions.signal_name = "Ctrl-C"
        self.meanwhile(self)

    def fields_of(self, job: Job, item: Item) -> dict[str, Any] | None:
        return self.verdict(job.check.name, item.written or item.test, item.seed)

    def start(self, job: Job) -> Any:
        self.jobs.append(job)
        self.open.append(FakeProcess(job, self))
        return self.open[-1]

    def check(
        self,
        seconds: float | None = None,
        *,
        max_mistakes: int = 0,
        files: Sequence[Any] = (),
        used: UsedFiles | None = None,
    ) -> CheckSummary:
        self.now, self.jobs, self.open, self.output = 0.0, [], [], []
        self.interruptions = used.interruptions if used else Interruptions(files)
        checks = checks_for(self.policy, can_isolate=self.can_isolate, may_share_state=self.may_share_state)
        subjects = used.subjects if used else {part.name: self.subject for part in self.parts}
        self.results = Results(self.store, subjects, {})
        self.results.load_passes(self.parts, checks.values())
        plan = ItemMaker(self.parts, checks, self.policy, self.first_seed, self.cores)
        self.first_seed += 1000
        running = runner.Runner(plan, self.results, self.start, self.interruptions, seconds)
        if used:
            running.take_file_use = used.take
        view = self.view = live_view.LiveView(
            running, lambda line: self.output.append((self.now, line.text)), 80, 20, max_mistakes
        )
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(runner, "time", self)
            patch.setattr(live_view, "time", self)
            running.run(lambda: view.update() or not view.is_full)
            view.finish()
        assert not self.open
        self.screen = CheckSummary(
            running, view.listing, ["--raft", "my.py"], [], next_part="2D", has_stopped=view.is_full
        )
        return self.screen

    def text(self, *seconds: float, **options: Any) -> str:
        """Run a check, and return its whole output."""
        self.check(*seconds, **options)
        return self.last_text

    @property
    def last_text(self) -> str:
        return "\n".join([*(text for _, text in self.output), *self.screen.lines(80)])

    def trials(self) -> list[tuple[str, str, int]]:
        """Return the items of the last check's jobs."""
        return [(job.check.name, item.written or item.test, item.seed) for job in self.jobs for item in job.items]


class FakeProcess:
    def __init__(self, job: Job, machine: Machine) -> None:
        self.job, self.machine = job, machine
        self.waiting = list(job.items)
        self.end = machine.now + 0.5
        self.planned: list[tuple[float, Item, Any]] = []
        self.is_killed = False
        for item in job.items:
            fields = machine.fields_of(job, item)
            if fields is None:
                self._plan(item, Skip((item.test, item.seed), "is skipped: not today"))
            elif job.check == HUNT:
                self._plan_scenario(item, fields)
            else:
                record = record_of(item.test, item.seed, **fields)
                self._plan(item, WorkerOutcome(record, **machine.details(job)), record.elapsed)

    def _plan_scenario(self, item: Item, fields: dict[str, Any]) -> None:
        for case in CASES if item.written.startswith("sweep") else ():
            if case not in self.job.written[item.written]:
                self._plan(item, Tried(item.seed, False, True, case), 0.5)
        saved = SavedScenario(Scenario(name=item.written), item.seed) if item.written else saved_walk(item.seed)
        self.end += record_of(item.test, **fields).elapsed
        found = [fields] if fields.keys() - {"elapsed"} else []
        found += self.machine.scenarios(self.job) if item is self.job.items[0] else []
        records = [record_of(item.test, item.seed, **each) for each in found]
        for record in records:
            self._plan(item, WorkerOutcome(record, scenario=item.stored_scenario or saved))
        self._plan(item, Tried(item.seed, not all(record.passed for record in records), True))

    def _plan(self, item: Item, outcome: Any, seconds: float = 0.0) -> None:
        self.end += seconds
        self.planned.append((self.end, item, outcome))

    def kill(self) -> None:
        self.is_killed, self.planned = True, []

    def has_ended(self) -> bool:
        return self.is_killed or self.machine.now >= self.end

    def news(self) -> list[tuple[Item, Any]]:
        due = [(item, outcome) for at, item, outcome in self.planned if at <= self.machine.now]
        del self.planned[: len(due)]
        for item, outcome in due:
            if ends_item(outcome):
                self.waiting.remove(item)
        return due

    def unexplained(self) -> tuple[Item, WorkerOutcome] | None:
        """A failure is known, without its causes, for the last `explaining` seconds of its trial."""
        for at, item, outcome in self.planned[:1]:
            if (
                isinstance(outcome, WorkerOutcome)
                and not outcome.record.passed
                and at < self.machine.now + self.machine.explaining
            ):
                return item, WorkerOutcome(
                    record_of(item.test, item.seed, cause=outcome.record.cause), scenario=outcome.scenario
                )
        return None

    def file_uses(self) -> list[Any]:
        return []

    def check_disk(self) -> None:
        pass

    def early_end(self) -> EarlyEnd:
        return EarlyEnd("its process got SIGKILL", None)

    def close(self) -> None:
        self.machine.open.remove(self)
