"""The submissions of a class, each with the results of its trials."""

import functools
import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from labgrade.base.policy import Grading
from labgrade.store.grades_folder import TRIALS
from labgrade.store.outdated_results import Conditions, describe_own_tests
from labgrade.store.trial_results import STAGES, Graded
from labgrade.submissions.installed_packages import packages_for
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import Stage
from labrun.installation.description import Piece
from labrun.report.scoring import Counted, Policy
from labrun.trial_id import TrialKey, hunt_of

DIGITS = 16  # of the name of a folder with results


class Counts(NamedTuple):
    """The progress of a grading, in trials."""

    done: int  # trials with a record
    passed: int
    total: int  # all trials; it may grow, because hunts are added when a submission has earned points


def results_folder(out: Path, s: Submission) -> Path:
    """Return the folder for the results of these files, and of this choice among their candidates."""
    choices = [work.files[0] for work in s.work.values() if work.files and work.others]
    key = hashlib.sha256(ascii([s.content, *choices]).encode()).hexdigest() if choices else s.content
    return out.joinpath(TRIALS, s.name, key[:DIGITS] or "solution")


class GradedClass:
    """Some submissions with the results that the folder `out` has. labgrade.running.batch runs their missing trials."""

    def __init__(
        self, out: Path, grading: Grading, tests: Mapping[str, str], submissions: Iterable[Submission]
    ) -> None:
        self.out = out
        self.grading = grading
        self.tests = tests  # the part of each test by its name, in pytest's order
        self.out_of_time = False  # whether there was no time for some trials
        self._own_tests = describe_own_tests(grading)
        self._packages_for = functools.cache(packages_for)
        self.submissions = {s.name: self._read(s) for s in submissions}

    def __iter__(self) -> Iterator[Graded]:
        return iter(self.submissions.values())

    @functools.cached_property
    def pieces(self) -> list[Piece]:
        """The pieces that are graded."""
        return self.grading.pieces_of(self.tests)

    @functools.cached_property
    def policy(self) -> Policy:
        return self.grading.policy_for(self.tests)

    def _read(self, s: Submission) -> Graded:
        graded = Graded(s, results_folder(self.out, s))
        reasons = [s.reason, *(work.reason for work in s.work_on(self.pieces).values())]
        graded.trouble = next(filter(None, reasons), "")
        graded.read_runs()
        if graded.pythons and not graded.trouble:  # a trial has run
            graded.outdated = Conditions.read(graded.folder).describe_change(self._conditions_of(s))
        return graded

    def _conditions_of(self, s: Submission) -> Conditions:
        return Conditions(self._own_tests, self._packages_for(s.imports))

    def prepare(self, name: str, *, anew: bool = False) -> str:
        """Make a submission ready for trials. Return a note if its results are set aside. Raises OSError."""
        graded = self.submissions[name]
        s, note = graded.submission, ""
        if (anew or graded.outdated) and graded.runs.exists():
            graded.set_aside()
            note = f"{name} is graded again" + (f", because {graded.outdated}" if graded.outdated else "")
            self.submissions[name] = self._read(s)
        graded.folder.mkdir(parents=True, exist_ok=True)
        self._conditions_of(s).write(graded.folder)
        self.submissions[name].outdated = ""
        if s.log:
            graded.log_trouble(s.log)
        return note

    def missing_trials(self, graded: Graded, stage: Stage) -> list[TrialKey]:
        """The trials of a stage that have no record: first trial 0 of each test, then trial 1 of each, and so on."""
        if graded.trouble:
            return []
        g = self.grading
        if stage != "trials":  # once in each part where it could cost points
            is_wanted = g.hunt if stage == "hunt" else g.harm_cost
            parts = {part for test, part in self.tests.items() if is_wanted and self._may_earn(graded, test)}
            keys = [
                TrialKey(hunt_of(part.name), 0) for lab in g.syllabus.labs for part in lab.parts if part.name in parts
            ]
        else:
            keys = [TrialKey(test, trial) for test in self.tests for trial in range(g.trials_of(test))]
            keys.sort(key=lambda key: key.trial)
        return [key for key in keys if key not in graded.tally[stage]]

    def _may_earn(self, graded: Graded, test: str) -> bool:
        """Whether a test has earned points, or has passed so far. The autograder hunts before the later trials."""
        counts = graded.count_trials(test, self.grading)
        return counts.share > 0 or 0 < counts.passed == counts.wanted - counts.missing

    def counts(self, chosen: Sequence[Graded]) -> Counts:
        """The progress of some submissions."""
        done = Counted.sum(tally.count_all() for one in chosen for tally in one.tally.values())
        missing = sum(len(self.missing_trials(one, stage)) for one in chosen for stage in STAGES)
        return Counts(done.known, done.passed, done.known + missing)
