"""Add the failures of an ordinary run to the store of known failures."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from labrun.command_line.settings import Settings
from labrun.known_failures.store import KnownFailure, KnownFailures, name_solution
from labrun.record import Record
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId


def remember_trial(store: KnownFailures, settings: Settings, root: Path, trial: TrialId, record: Record) -> None:
    """Store a trial that has failed, even on a busy machine, or that has broken a rule or taken a wrong step."""
    has_wrong_step = any(finding.certainty == "proved" for finding in record.findings)
    if record.passed and not (record.broken or record.excused or has_wrong_step):
        return
    if settings.hunt or record.cause == "import":  # a hunt stores its scenarios, and any trial shows an import's error
        return
    if record.cause == "repeat":  # a solution need not be deterministic
        return
    try:
        solutions = settings.solutions.of(lab_of_test(root / trial.file, trial.function, [trial.part]))
    except (SolutionError, OSError):  # the solution or the test no longer exists
        return
    seed = record.seed
    if trial.is_scenario:
        seed = trial.trial
        settings = replace(settings, sim=True, isolate=False)
    solution = name_solution(solutions.main_files, root)
    failure = KnownFailure(solution, trial.address, settings.way, settings=settings.of_pytest)
    store.add(failure, seed, record.message)
