"""Add the trials of an ordinary run to the store of results."""

import contextlib
import functools
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path, PurePosixPath

from labrun.installation.lab_files import SCENARIOS
from labrun.record import Record
from labrun.report.tally import verdict_of
from labrun.session.command_line.seeds import begin_run
from labrun.session.command_line.settings import Settings
from labrun.session.result_store import ResultStore, StoredResult, StoredSolution, kind_of_message
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId, portable

MISSING = StoredSolution("", "")  # for a solution that cannot be found


class StoredTrials:
    """Stores the problems of one run in the project `root`, and the passes of seeds that have failed before.

    A hunt stores its scenarios itself. Create this before the first of the `trials`, because the user may edit the
    solution during a long run.
    """

    def __init__(self, store: ResultStore, settings: Settings, root: Path, trials: Sequence[TrialId]) -> None:
        store.compact()
        self._store = store
        self._settings = settings
        self._run = begin_run(store, settings.seeds, trials)
        self._failed: dict[tuple[str, int], list[StoredResult]] = {}  # by test and seed
        for result in store:
            if result.is_problem or result.has_failed:
                self._failed.setdefault((result.test, result.seed), []).append(result)
        self._solutions: dict[str, StoredSolution] = {}  # by the address of a test
        solution_of = functools.cache(lambda lab: StoredSolution.of(settings.solutions.of(lab), root))
        for address, trial in {trial.address: trial for trial in trials if not trial.is_hunt}.items():
            with contextlib.suppress(SolutionError, OSError):  # the trial reports it
                self._solutions[address] = solution_of(lab_of_test(root / trial.file, trial.function, [trial.part]))

    def note_on_pass(self, trial: TrialId, record: Record) -> str:
        """Return a sentence if the user has repeated a failure in virtual time after an edit, and it has passed."""
        if self._settings.trials > 1 or trial.is_hunt or not record.passed:
            return ""
        result = self._result_of(trial, record)
        has_failed = PurePosixPath(trial.file).parent.name == SCENARIOS or any(  # a hunt has reported it
            earlier.is_problem and earlier.subject == result.subject and earlier.version != result.version
            for earlier in self._failed.get((result.test, result.seed), ())
        )
        if result.is_problem or result.is_real or not has_failed:
            return ""
        return (
            f"{trial.test} has failed with this seed before, and passes now. An edit that takes a lock or "
            "draws a random number changes the run, so confirm the fix with --trials 50"
        )

    def add(self, trial: TrialId, record: Record) -> None:
        if trial.is_hunt:
            return
        result = self._result_of(trial, record)
        if result.is_problem or result.has_failed or (result.test, result.seed) in self._failed:
            self._store.add(result)

    def _result_of(self, trial: TrialId, record: Record) -> StoredResult:
        settings, seed = self._settings, record.seed
        if trial.is_scenario:
            settings, seed = replace(settings, sim=True, isolate=False), trial.trial
        solution = self._solutions.get(trial.address, MISSING)
        return StoredResult(
            solution=solution.name,
            version=solution.version,
            test=portable(trial.address),
            way=settings.way,
            settings=settings.of_pytest,
            seed=seed,
            verdict=verdict_of(record),
            is_problem=_is_problem(record),
            kind=kind_of_message(record.message),
            run=self._run,
            trial=trial.trial,
        )


def _is_problem(record: Record) -> bool:
    """Whether a trial has failed, even on a busy machine, or has broken a rule or taken a wrong step."""
    if record.cause in ("import", "repeat"):  # any trial shows the first, and a solution need not be deterministic
        return False
    has_wrong_step = any(finding.certainty == "proved" for finding in record.findings)
    return not record.passed or bool(record.broken or record.excused or has_wrong_step)
