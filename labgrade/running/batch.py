"""Run the trials of a class, so that a grading can be stopped and started again.

There are two stages, one after the other for the whole class:

1. `trials`: N trials of each test. Each server runs in a process of its own, and a judge runs the test from outside.
   Trials for which the machine was too busy run again (labgrade.running.busy_machine_retries).
2. `hunt`, if the policy asks for it: a hunt (labrun.hunt) in each part in which the submission has earned points. It
   can only take points away, or give a human something to look at.

A stage consists of independent blocks of trials (labgrade.running.block_runner). They run in processes of this machine
(Runner) or on a cluster (Cluster). An error that concerns one submission becomes its `trouble`: the submission gets no
points, its row in the results has the reason, `NAME/trouble.log` the traceback, and the next start tries it again. A
full or read-only disk raises GradingError, and the same command continues later. labgrade.store.grades_folder keeps the
results.

A trial in virtual time depends on its seed alone. The records of a submission are therefore the same whichever others
are graded, with any number of processes or machines, and after any interruption. There is one exception: if a test has
trials in several blocks, the order in which the blocks end decides how many trials are given up
(labgrade.running.block_runner). On real threads, the seed repeats the faults and not the schedule.
"""

from __future__ import annotations

import itertools
import math
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import NamedTuple

from labgrade.base.policy import Grading
from labgrade.base.selection import collect
from labgrade.running.block_runner import Runner
from labgrade.running.busy_machine_retries import run_with_retries
from labgrade.running.cluster import Cluster
from labgrade.running.launch import Processes
from labgrade.store.grades_folder import GradesFolder, disk_errors
from labgrade.store.trial_counts import count_trials, trials_wanted
from labgrade.store.trial_results import STAGES, Block, Graded
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import Key, Stage
from labrun.parts import PARTS, part_of
from labrun.version import lab_version

POLL = 0.5  # s between two updates of the progress line while no block ends
BLOCK = 200  # virtual trials of each test that one process runs
MAX_THREADS = 10_000  # one for each running block; a thread starts when it is needed


class Counts(NamedTuple):
    """The progress of a grading, in trials."""

    done: int  # trials with a record
    passed: int
    total: int  # all trials; it may grow, because hunts are added when a submission has earned points


Engine = Runner | Cluster


class Batch:
    """The grading of some submissions into the folder `out`. With `anew`, their earlier results do not count."""

    def __init__(self, submissions: Sequence[Submission], grading: Grading, out: Path, anew: bool = False) -> None:
        self.submissions = submissions
        self.grading = grading
        self.out = out
        self.anew = anew
        self.tests: list[str] = []  # in pytest's order
        self.graded: list[Graded] = []  # one for each of `submissions`, in their order
        self.others: list[Graded] = []  # other submissions that have results in `out`
        self.news: list[str] = []  # changes that a person should know about
        self.stage: Stage = STAGES[0]  # the current one
        self.current: list[str] = []  # names of the submissions whose trials are running
        self.out_of_time = False  # there was no time for some trials
        self._folder = GradesFolder(out, anew)

    def prepare(self, tests: Sequence[str] = ()) -> None:
        """Begin, or go on where an earlier start of this grading has stopped.

        `tests` are the names of the grading's tests, if they are known. Raises GradingError.
        """
        self.read_results(tests or collect(self.grading))
        if older := {graded.lab for graded in self.graded if self.left(graded, "trials")} - {"", lab_version()}:
            self.news.append(
                f"earlier trials were judged by lab {min(older)}, and new ones are judged by lab {lab_version()}: for "
                "results of one version, give another --out"
            )
        self.processes = Processes(self.grading, self.out)
        self.news += [*self._folder.news, self.processes.line]

    def read_results(self, tests: Sequence[str]) -> None:
        """Lock the folder, and count the trials that it has. Raises GradingError."""
        self.tests = list(tests)
        with disk_errors(self.out):
            self.graded, self.others = self._folder.begin(self.submissions, self.grading, self.tests)

    @property
    def everybody(self) -> list[Graded]:
        """All submissions with results in `out`, by name."""
        return sorted([*self.graded, *self.others], key=lambda graded: graded.name)

    def close(self) -> None:
        """Let another grading begin in `out`."""
        self._folder.close()

    def left(self, graded: Graded, stage: Stage) -> list[Key]:
        """The trials of a stage that have no record: first trial 0 of each test, then trial 1 of each, and so on."""
        if graded.trouble:
            return []
        g = self.grading
        if stage == "hunt":  # once in each part where it could cost points
            parts = {part_of(test) for test in self.tests if g.hunt and count_trials(graded, test, g).share > 0}
            wanted = {f"TestHunt{part}": 1 for part in PARTS if part in parts}
        else:
            wanted = {test: trials_wanted(graded, test, g) for test in self.tests}
        keys = (Key(test, k) for k in range(max(wanted.values(), default=0)) for test in wanted if k < wanted[test])
        return [key for key in keys if key not in graded.tally[stage]]

    @property
    def stopped(self) -> str:
        """Why a trial has no record."""
        if not self.out_of_time:
            return "the same `grade` command runs them, if it names this submission"
        costs = self.grading.not_run == "fail"
        return "there was no time for them" + costs * ", and they count as failed: if all others pass, tell the staff"

    def counts(self, *chosen: Graded) -> Counts:
        """The progress of some submissions, or of all."""
        graded = chosen or self.graded
        outcomes = [outcome for one in graded for tally in one.tally.values() for outcome in list(tally.values())]
        left = sum(len(self.left(one, stage)) for one in graded for stage in STAGES)
        return Counts(len(outcomes), len(outcomes) - outcomes.count("failed"), len(outcomes) + left)

    def _blocks(self, stage: Stage) -> Iterator[Block]:
        """The blocks of a stage: the first block of each submission, then the second block of each, and so on.

        A process runs one block. In virtual time a block has many trials, because starting a process takes as long as
        ten trials. In real time a block has one trial of each test. If there is only one submission, each trial is a
        block, so that many run at once: they mostly wait.
        """
        virtual = self.grading.virtual(stage)
        size = BLOCK if virtual else 1
        most = self.grading.all_trials + max((graded.former_confirm for graded in self.graded), default=0)
        for first in range(0, most, size):
            for graded in self.graded:
                trials = [key for key in self.left(graded, stage) if first <= key.trial < first + size]
                if not virtual and len(self.graded) == 1:
                    yield from (Block(graded, stage, [key]) for key in trials)
                elif trials:
                    yield Block(graded, stage, trials)

    def run(
        self, engine: Engine, progress: Callable[[], None], stages: Sequence[Stage] = STAGES, until: float = math.inf
    ) -> None:
        """Run the trials of these stages that have no record yet, and call `progress` regularly.

        Ctrl-C ends the run without losing a record. The run also ends at the time `until` (of time.monotonic), and then
        sets `out_of_time`. Raises GradingError if the grader itself cannot go on.
        """
        with disk_errors(self.out), ThreadPoolExecutor(MAX_THREADS) as pool:
            try:
                for self.stage in stages:
                    run_with_retries(lambda retry: self._run_stage(engine, pool, retry, progress, until))
            except BaseException:
                engine.stop()
                raise

    def _run_stage(
        self, engine: Engine, pool: ThreadPoolExecutor, retry: int, progress: Callable[[], None], until: float
    ) -> bool:
        """Run the trials of the stage that have no record. Return False if there were none, or no time is left."""
        if self.out_of_time:
            return False
        blocks, running, found_any = self._blocks(self.stage), dict[Future[None], Block](), False
        while True:
            for block in itertools.islice(blocks, max(0, engine.max_blocks(self.stage, retry) - len(running))):
                running[pool.submit(engine.run, block)] = block
                found_any = True
            if not running:
                return found_any
            self.current = list(dict.fromkeys(block.graded.name for block in running.values()))
            done, _ = wait(running, POLL, FIRST_COMPLETED)
            for future in done:
                del running[future]
                future.result()  # raises an error that ends the whole grading
            progress()
            if running and time.monotonic() > until:
                self.out_of_time = True
                engine.stop()
                blocks = iter(())
