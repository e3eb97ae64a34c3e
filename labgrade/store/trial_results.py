"""A submission with the results of its trials.

Only the verdicts (Tally) stay in memory, because the records of a large class need too much. `Graded.records` reads
them again.
"""

import contextlib
import itertools
import traceback
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple, get_args

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import RunFolder, RunPlan, Stage
from labrun.record import COSTLY, Record
from labrun.report.tally import Tally
from labrun.run.isolated.protocol.machine_errors import is_machine_error
from labrun.trial_id import TrialKey
from labwatch.wording import shown

STAGES: tuple[Stage, ...] = ("trials", "scenarios", "hunt")


class Unjudged(Exception):
    """A test has given no verdict, which is not the submission's fault. The message says why."""


class CostlyFailures(NamedTuple):
    """How many of a test's latest trials in a row failed in a way that took much time."""

    number: int = 0
    message: str = ""  # of the last one


class TrialCounts(NamedTuple):
    """The trials of one test of a submission."""

    wanted: int
    missing: int  # trials without a record
    passed: int
    share: float  # of the test's points, from 0 to 1


@dataclass(slots=True)
class Graded:
    """A submission, and what is known about its trials."""

    submission: Submission
    folder: Path  # of its results
    tally: dict[Stage, Tally] = field(default_factory=lambda: {stage: Tally() for stage in get_args(Stage)})
    costly: dict[str, CostlyFailures] = field(default_factory=dict)  # by test
    lab: str = ""  # the version of the lab that judged it first
    trouble: str = ""  # why it cannot be graded now
    not_judged: bool = False  # whether the trouble is not the submission's fault, so that it has no score yet
    outdated: str = ""  # what has changed since its trials ran (labgrade.store.outdated_results)
    pythons: set[str] = field(default_factory=set)  # the versions that have judged its trials; "" for an unknown one
    pythons_of_failures: set[str] = field(default_factory=set)  # the same for its failed trials

    @property
    def name(self) -> str:
        return self.submission.name

    @property
    def runs(self) -> Path:
        return self.folder / "runs"

    def add(self, stage: Stage, record: Record, python: str = "") -> bool:
        """Count a record that this version of Python has judged, and return whether it was new."""
        if not self.tally[stage].add(record):
            return False
        if record.cause == "load":
            return True
        self.lab = self.lab or record.lab
        if record.cause != "not_run":
            self.pythons.add(python)
            if not record.passed:
                self.pythons_of_failures.add(python)
            costly = record.costly or record.cause in COSTLY
            number = self.costly.get(record.test, CostlyFailures()).number
            self.costly[record.test] = CostlyFailures(number + 1, record.message) if costly else CostlyFailures()
        return True

    def loads(self, test: str) -> int:
        """How often the machine was too busy to judge a trial of a test."""
        return sum(tally.unjudged.get(test, 0) for tally in self.tally.values())

    def _read(self) -> Iterator[tuple[RunPlan, Record]]:
        """Read all records of the submission's runs."""
        for folder in sorted(self.runs.glob("*")):
            run = RunFolder(folder)
            if plan := run.plan():
                yield from ((plan, record) for record in run.new_records())

    def read_runs(self) -> None:
        """Count the trials that the submission's runs have recorded."""
        for plan, record in self._read():
            self.add(plan.stage, record, plan.python)

    def count_trials(self, test: str, g: Grading) -> TrialCounts:
        """All trials on record count, also if the policy asks for fewer by now."""
        tally = self.tally["trials"]
        counted = tally.count(test)
        missing = sum(TrialKey(test, trial) not in tally for trial in range(g.trials_of(test)))
        wanted = counted.known + missing
        return TrialCounts(wanted, missing, counted.passed, replace(g.scoring, trials=wanted).share(counted))

    def set_aside(self) -> None:
        """Rename the folder of the runs, so that they no longer count. Raises OSError."""
        names = (self.folder / f"earlier-{number}" for number in itertools.count(1))
        self.runs.rename(next(name for name in names if not name.exists()))

    def records(self) -> dict[Stage, dict[TrialKey, Record]]:
        """Read the first verdict of each of the submission's trials, with the failures that were excused before it."""
        verdicts: dict[Stage, dict[TrialKey, Record]] = defaultdict(dict)
        excused: dict[tuple[Stage, TrialKey], tuple[str, ...]] = defaultdict(tuple)
        for plan, record in self._read():
            if record.cause == "load":
                excused[plan.stage, record.key] += record.excused
                continue
            if messages := excused.get((plan.stage, record.key)):
                record = record.changed(excused=messages)
            verdicts[plan.stage].setdefault(record.key, record)
        return verdicts

    def log_trouble(self, text: str) -> None:
        with (self.folder / "trouble.log").open("a", errors="backslashreplace") as log:
            log.write(f"{text}\n")

    @contextlib.contextmanager
    def errors_as_trouble(self) -> Iterator[None]:
        """Store an error as the submission's `trouble`, so that others are graded. Raise the machine's own errors."""
        try:
            yield
        except GradingError:
            raise
        except Exception as e:
            if isinstance(e, OSError) and is_machine_error(e):
                raise
            if not self.trouble:
                self.not_judged = not isinstance(e, Refused)
                unexpected = f"an error in the grader, not in the submission: {type(e).__name__}: {shown(str(e), 300)}"
                self.trouble = str(e) if isinstance(e, (Refused, Unjudged)) else unexpected
            self.log_trouble(traceback.format_exc(limit=20))


@dataclass
class Block:
    """Trials of one stage of a submission, which one process runs."""

    graded: Graded
    stage: Stage
    trials: Sequence[TrialKey]
    parts: Mapping[str, str] = field(default_factory=dict)  # of the tests, by their names
    busy: set[TrialKey] = field(default_factory=set)  # trials that the machine was too busy to judge

    @property
    def left(self) -> list[TrialKey]:
        """The trials without a record, except those for which the machine was too busy."""
        tally = self.graded.tally[self.stage]
        return [key for key in self.trials if key not in tally and key not in self.busy]
