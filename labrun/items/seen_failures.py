"""Add the failures of an ordinary run to the store of known failures."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from labrun.command_line.settings import Settings
from labrun.known_failures.store import KnownFailure, KnownFailures, StoredSolution
from labrun.record import Record
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId


class SeenFailures:
    """Stores the failures of one run in the project `root`.

    Create it before the first of the `trials`, because the user may edit the solution during a long run.
    """

    def __init__(self, store: KnownFailures, settings: Settings, root: Path, trials: Iterable[TrialId]) -> None:
        self._store = store
        self._settings = settings
        self._solutions: dict[str, StoredSolution] = {}  # by the address of a test
        if settings.hunt:  # it stores its scenarios itself
            return
        solution_of = functools.cache(lambda lab: StoredSolution.of(settings.solutions.of(lab), root))
        for address, trial in {trial.address: trial for trial in trials}.items():
            with contextlib.suppress(SolutionError, OSError):  # the trial reports it
                self._solutions[address] = solution_of(lab_of_test(root / trial.file, trial.function, [trial.part]))

    def remember(self, trial: TrialId, record: Record) -> None:
        """Store a trial that has failed, even on a busy machine, or that has broken a rule or taken a wrong step."""
        settings = self._settings
        has_wrong_step = any(finding.certainty == "proved" for finding in record.findings)
        if record.passed and not (record.broken or record.excused or has_wrong_step):
            return
        if record.cause in ("import", "repeat"):  # any trial shows the first, and a solution need not be deterministic
            return
        solution = self._solutions.get(trial.address)
        if solution is None:
            return
        seed = record.seed
        if trial.is_scenario:
            seed = trial.trial
            settings = replace(settings, sim=True, isolate=False)
        failure = KnownFailure(solution.name, trial.address, settings.way, settings=settings.of_pytest)
        self._store.add(failure, seed, record.message, solution.version)
