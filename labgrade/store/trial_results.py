"""A submission with the results of its trials.

Only the outcomes (Tally) stay in memory, because the records of a large class need too much. `Graded.records` reads
them again.
"""

from __future__ import annotations

import contextlib
import traceback
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple, get_args

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.submissions.safe_copy import GRADERS_OWN, Refused
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import Key, Plan, Run, Stage
from labrpc.harness.wording import shown
from labrun.record import COSTLY, Record
from labrun.scoring import Counted

STAGES: tuple[Stage, ...] = ("trials", "hunt")


class Tally(dict[Key, Literal["passed", "warned", "failed"]]):
    """The outcomes of the trials that have a record. "warned" means that the trial has passed with a warning."""

    def of(self, test: str, trials: int | None = None) -> Counted:
        """Count the outcomes of a test's first `trials` trials, or of all."""
        everything = list(self.items())  # a copy, because other threads add trials
        found = [outcome for key, outcome in everything if key.test == test and (trials is None or key.trial < trials)]
        return Counted(len(found), len(found) - found.count("failed"), "warned" in found)


class CostlyFailures(NamedTuple):
    """How many of a test's latest trials in a row failed in a way that took much time."""

    number: int = 0
    message: str = ""  # of the last one


class TrialCounts(NamedTuple):
    """The trials of one test of a submission. The policy's `trials` and its `confirm` further ones count alike."""

    wanted: int
    missing: int  # trials without a record
    passed: int
    further: int  # those of the wanted trials that exceed the policy's `trials`
    further_passed: int
    share: float  # of the test's points, from 0 to 1


@dataclass(slots=True)
class Graded:
    """A submission, and what is known about its trials."""

    submission: Submission
    folder: Path  # of its results
    tally: dict[Stage, Tally] = field(default_factory=lambda: {stage: Tally() for stage in get_args(Stage)})
    costly: dict[str, CostlyFailures] = field(default_factory=dict)  # by test
    loads: Counter[str] = field(default_factory=Counter)  # by test: trials for which the machine was too busy
    lab: str = ""  # the version of the lab that judged it first
    trouble: str = ""  # why it cannot be graded now
    not_judged: bool = False  # whether the trouble is not the submission's fault, so that it has no score yet
    outdated: str = ""  # what has changed since its trials ran (labgrade.store.outdated_results)

    @property
    def name(self) -> str:
        return self.submission.name

    @property
    def runs(self) -> Path:
        return self.folder / "runs"

    def add(self, stage: Stage, record: Record) -> bool:
        """Count a record, and return whether it was new."""
        if record.cause == "load":
            self.loads[record.test] += 1
            return True
        tally, key = self.tally[stage], Key(record.test, record.trial)
        if key in tally:
            return False
        tally[key] = "failed" if not record.passed else "warned" if record.warnings else "passed"
        self.lab = self.lab or record.lab
        if record.cause != "not_run":
            costly = record.costly or record.cause in COSTLY
            number = self.costly.get(record.test, CostlyFailures()).number
            self.costly[record.test] = CostlyFailures(number + 1, record.message) if costly else CostlyFailures()
        return True

    def _read(self) -> Iterator[tuple[Plan, Record]]:
        """Read all records of the submission's runs."""
        for folder in sorted(self.runs.glob("*")):
            run = Run(folder)
            if plan := run.plan():
                yield from ((plan, record) for record in run.new_records())

    def read_runs(self) -> None:
        """Count the trials that the submission's runs have recorded."""
        for plan, record in self._read():
            self.add(plan.stage, record)

    def trials_wanted(self, test: str, g: Grading) -> int:
        """The number of trials that a test needs in the stage `trials`."""
        return g.all_trials

    def count_trials(self, test: str, g: Grading) -> TrialCounts:
        wanted, tally = self.trials_wanted(test, g), self.tally["trials"]
        first, whole = tally.of(test, g.trials), tally.of(test, wanted)
        further, further_passed = wanted - g.trials, whole.passed - first.passed
        return TrialCounts(wanted, wanted - whole.known, whole.passed, further, further_passed, g.scoring.share(whole))

    def records(self) -> dict[Stage, dict[Key, Record]]:
        """Read the records of the submission's trials. The first record of a trial counts."""
        found: dict[Stage, dict[Key, Record]] = defaultdict(dict)
        for plan, record in self._read():
            if record.cause != "load":
                found[plan.stage].setdefault(Key(record.test, record.trial), record)
        return found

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
            if isinstance(e, OSError) and e.errno in GRADERS_OWN:
                raise
            if not self.trouble:
                self.not_judged = not isinstance(e, Refused)
                unexpected = f"an error in the grader, not in the submission: {type(e).__name__}: {shown(str(e), 300)}"
                self.trouble = unexpected if self.not_judged else str(e)
            self.log_trouble(traceback.format_exc(limit=20))


@dataclass
class Block:
    """Trials of one stage of a submission, which one process runs."""

    graded: Graded
    stage: Stage
    trials: Sequence[Key]
    busy: set[Key] = field(default_factory=set)  # trials that the machine was too busy to judge

    @property
    def left(self) -> list[Key]:
        """The trials without a record, except those for which the machine was too busy."""
        tally = self.graded.tally[self.stage]
        return [key for key in self.trials if key not in tally and key not in self.busy]
