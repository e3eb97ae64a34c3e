"""Add the failures of an ordinary run to the store of known failures."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from labrun.catalog.record import Lab
from labrun.command_line.settings import Settings
from labrun.known_failures.store import KnownFailure, KnownFailures, StoredSolution
from labrun.record import Record
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId


class SeenFailures:
    """Stores the failures of one run in the project `root`."""

    def __init__(self, store: KnownFailures, settings: Settings, root: Path) -> None:
        self._store = store
        self._settings = settings
        self._root = root
        self._solutions: dict[Lab, StoredSolution] = {}  # read once, because the user may edit during a long run

    def remember(self, trial: TrialId, record: Record) -> None:
        """Store a trial that has failed, even on a busy machine, or that has broken a rule or taken a wrong step."""
        settings = self._settings
        has_wrong_step = any(finding.certainty == "proved" for finding in record.findings)
        if record.passed and not (record.broken or record.excused or has_wrong_step):
            return
        if settings.hunt:  # it stores its scenarios itself
            return
        if record.cause in ("import", "repeat"):  # any trial shows the first, and a solution need not be deterministic
            return
        try:
            solution = self._solution_of(trial)
        except (SolutionError, OSError):  # the solution or the test no longer exists
            return
        seed = record.seed
        if trial.is_scenario:
            seed = trial.trial
            settings = replace(settings, sim=True, isolate=False)
        failure = KnownFailure(solution.name, trial.address, settings.way, settings=settings.of_pytest)
        self._store.add(failure, seed, record.message, solution.version)

    def _solution_of(self, trial: TrialId) -> StoredSolution:
        lab = lab_of_test(self._root / trial.file, trial.function, [trial.part])
        if lab not in self._solutions:
            self._solutions[lab] = StoredSolution.of(self._settings.solutions.of(lab), self._root)
        return self._solutions[lab]
