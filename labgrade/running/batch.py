"""Run the trials of a class, so that a grading can be stopped and started again.

There are three stages, one after the other for the whole class:

1. `trials`: N trials of each test. Each server runs in a process of its own, and a judge runs the test from outside.
   Trials for which the machine was too busy run again (labgrade.running.busy_machine_retries).
2. `scenarios`, if the policy has a `harm_cost`: the written scenarios (labrun.hunt) of each part in which the
   submission has earned points. They can only take points away, or give a human something to look at.
3. `hunt`, if the policy asks for it: in the same way, a hunt with walks.

A stage consists of independent blocks of trials (labgrade.running.block_runner). They run in processes of this machine
(Runner) or on a cluster (Cluster). An error that concerns one submission becomes its `trouble`: the submission gets no
points, its row in the results has the reason, its `trouble.log` the traceback, and the next start tries it again. A
full or read-only disk raises GradingError, and the same command continues later. labgrade.store.grades_folder keeps the
results.

A trial in virtual time depends on its seed alone. The records of a submission are therefore the same whichever others
are graded, with any number of processes or machines, and after any interruption. There is one exception: if a test has
trials in several blocks, the order in which the blocks end decides how many trials are given up
(labgrade.running.block_runner). On real threads, the seed repeats the faults and not the schedule.
"""

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.running.block_runner import BlockRunner
from labgrade.running.busy_machine_retries import run_with_retries
from labgrade.running.cluster import ClusterRunner
from labgrade.running.launch import Processes
from labgrade.store.graded_class import Counts, GradedClass
from labgrade.store.grades_folder import disk_errors
from labgrade.store.trial_results import STAGES, Block, Graded
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import Stage
from labrun.installation.version import lab_version

POLL = 0.5  # s between two updates of the progress line while no block ends
BLOCK = 200  # virtual trials of each test that one process runs
MAX_THREADS = 10_000  # one for each running block; a thread starts when it is needed

Engine = BlockRunner | ClusterRunner


class Batch:
    """The scheduler for the missing trials of some submissions of a class. Raises GradingError without a sandbox.

    Processes describes `secrets` and `has_secrets`.
    """

    def __init__(
        self, graded_class: GradedClass, names: Sequence[str], secrets: Sequence[Path] = (), *, has_secrets: bool = True
    ) -> None:
        self.graded_class = graded_class
        self._names = names
        self.processes = Processes(graded_class.grading, graded_class.out, secrets, has_secrets=has_secrets)
        self.stage: Stage = STAGES[0]  # the current one
        self._rounds = 0  # the trials of each test that the current `run` may have
        self.current: list[str] = []  # names of the submissions whose trials are running
        self.has_workers = True  # false while the trials wait for a cluster's first worker

    @property
    def graded(self) -> list[Graded]:
        return [self.graded_class.submissions[name] for name in self._names]

    def prepare(self, *, anew: bool = False) -> list[str]:
        """Call this before `run`. Return notes on the results that it sets aside. Raises GradingError."""
        with disk_errors(self.graded_class.out):
            return [note for name in self._names if (note := self.graded_class.prepare(name, anew=anew))]

    def news(self) -> list[str]:
        """The lines that a person should read before the trials run."""
        unfinished = [graded for graded in self.graded if self.graded_class.missing_trials(graded, "trials")]
        lines = [self.processes.line]
        if older := {graded.lab for graded in unfinished} - {"", lab_version()}:
            versions = f"earlier trials were judged by lab {min(older)}, and new ones are judged by lab {lab_version()}"
            lines.insert(0, f"{versions}: for results from a single version, use a different --out")
        return lines

    def counts(self) -> Counts:
        return self.graded_class.counts(self.graded)

    def _blocks(self, stage: Stage, rounds: int) -> Iterator[Block]:
        """The blocks of a stage: the first block of each submission, then the second block of each, and so on.

        A process runs one block. In virtual time a block has many trials, because starting a process takes as long as
        ten trials. In real time a block has one trial of each test. If there is only one submission, each trial is a
        block, so that many run at once: they mostly wait.
        """
        grading, tests = self.graded_class.grading, self.graded_class.tests
        virtual = grading.virtual(stage)
        size = BLOCK if virtual else 1
        for first in range(0, rounds, size):
            for graded in self.graded:
                missing = self.graded_class.missing_trials(graded, stage)
                trials = [key for key in missing if first <= key.trial < min(first + size, rounds)]
                if not virtual and len(self._names) == 1:
                    yield from (Block(graded, stage, [key], tests) for key in trials)
                elif trials:
                    yield Block(graded, stage, trials, tests)

    def run(
        self,
        engine: Engine,
        progress: Callable[[], None],
        stages: Sequence[Stage] = STAGES,
        is_over: Callable[[], bool] = lambda: False,
        *,
        rounds: int | None = None,
    ) -> None:
        """Run the trials of these stages that have no record yet, and call `progress` regularly.

        With `rounds`, run only so many trials of each test.

        Ctrl-C ends the run without losing a record. The run also ends as soon as `is_over` says so, and then
        sets GradedClass.out_of_time. Raises GradingError if the grader itself cannot go on.
        """
        self._rounds = rounds or max(map(self.graded_class.grading.trials_of, self.graded_class.tests), default=1)
        with disk_errors(self.graded_class.out), ThreadPoolExecutor(MAX_THREADS) as pool:
            try:
                for self.stage in stages:
                    run_with_retries(lambda retry: self._run_stage(engine, pool, retry, progress, is_over))
            except BaseException:
                engine.stop()
                raise

    def _run_stage(
        self,
        engine: Engine,
        pool: ThreadPoolExecutor,
        retry: int,
        progress: Callable[[], None],
        is_over: Callable[[], bool],
    ) -> bool:
        """Run the trials of the stage that have no record. Return False if there were none, or no time is left."""
        if self.graded_class.out_of_time:
            return False
        blocks, running, found_any = self._blocks(self.stage, self._rounds), dict[Future[None], Block](), False
        while True:
            for block in itertools.islice(blocks, max(0, engine.max_blocks(self.stage, retry) - len(running))):
                running[pool.submit(engine.run, block)] = block
                found_any = True
            if not running:
                return found_any
            self.current = list(dict.fromkeys(block.graded.name for block in running.values()))
            self.has_workers = engine.has_workers
            done, _ = wait(running, POLL, FIRST_COMPLETED)
            for future in done:
                del running[future]
                future.result()  # raises an error that ends the whole grading
            progress()
            if running and is_over():
                self.graded_class.out_of_time = True
                engine.stop()
                blocks = iter(())


def open_batch(
    out: Path,
    submissions: Sequence[Submission],
    grading: Grading,
    tests: Mapping[str, str],
    *,
    has_secrets: bool = True,
) -> Batch:
    """Prepare the trials of submissions that belong to no class, in an empty folder. Raises GradingError."""
    secrets = [path for s in submissions for path in s.paths]
    names = [s.name for s in submissions]
    batch = Batch(GradedClass(out, grading, tests, submissions), names, secrets, has_secrets=has_secrets)
    batch.prepare()
    return batch
