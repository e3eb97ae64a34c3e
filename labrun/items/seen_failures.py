"""Add the failures of an ordinary run to the store of known failures."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path, PurePosixPath

from labrun.command_line.settings import Settings
from labrun.known_failures import KnownFailure, KnownFailures, StoredSolution
from labrun.lab_files import SCENARIOS
from labrun.record import Record
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId


class SeenFailures:
    """Stores the failures of one run in the project `root`.

    A hunt stores its scenarios itself. Create this before the first of the `trials`, because the user may edit the
    solution during a long run.
    """

    def __init__(self, store: KnownFailures, settings: Settings, root: Path, trials: Iterable[TrialId]) -> None:
        self._store = store
        self._settings = settings
        self._solutions: dict[str, StoredSolution] = {}  # by the address of a test
        solution_of = functools.cache(lambda lab: StoredSolution.of(settings.solutions.of(lab), root))
        for address, trial in {trial.address: trial for trial in trials if not trial.is_hunt}.items():
            with contextlib.suppress(SolutionError, OSError):  # the trial reports it
                self._solutions[address] = solution_of(lab_of_test(root / trial.file, trial.function, [trial.part]))

    def note_on_pass(self, trial: TrialId, record: Record) -> str:
        """Return a sentence if the user has repeated a failure in virtual time after an edit, and it has passed."""
        if self._settings.trials > 1 or _is_stored(record) or trial.address not in self._solutions:
            return ""
        failure, seed = self._as_stored(trial, record)
        version = self._solutions[trial.address].version
        has_failed = PurePosixPath(trial.file).parent.name == SCENARIOS or any(  # a hunt has reported it
            earlier.seed == seed and earlier.version != version for earlier in self._store.failed_trials(failure)
        )
        if failure.is_real or not has_failed:
            return ""
        return (
            f"{trial.test} has failed with this seed before, and passes now. An edit that takes a lock or "
            "reads the clock changes the run, so confirm the fix with --trials 50"
        )

    def remember(self, trial: TrialId, record: Record) -> None:
        """Store a trial that has failed, even on a busy machine, or that has broken a rule or taken a wrong step."""
        if record.cause in ("import", "repeat"):  # any trial shows the first, and a solution need not be deterministic
            return
        if _is_stored(record) and trial.address in self._solutions:
            failure, seed = self._as_stored(trial, record)
            self._store.add(failure, seed, record.message, self._solutions[trial.address].version)

    def _as_stored(self, trial: TrialId, record: Record) -> tuple[KnownFailure, int]:
        """Return the store's key for a trial, and the number that stands for its seed."""
        settings, seed = self._settings, record.seed
        if trial.is_scenario:
            settings, seed = replace(settings, sim=True, isolate=False), trial.trial
        solution = self._solutions[trial.address]
        return KnownFailure(solution.name, trial.address, settings.way, settings=settings.of_pytest), seed


def _is_stored(record: Record) -> bool:
    has_wrong_step = any(finding.certainty == "proved" for finding in record.findings)
    return not record.passed or bool(record.broken or record.excused or has_wrong_step)
