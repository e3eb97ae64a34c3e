"""Make a trial in virtual time for one of the lab's tests."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from conftest import REPOSITORY
from labrun.trials.examination import Examination
from labrun.trials.inspection import Inspection, inspect_trial
from labrun.trials.trial_run import LabTest
from labrun.trials.virtual_time import VirtualTimeRun
from support.solutions import solutions


def trial_of(raft: Path | str, test: str, **options: Any) -> VirtualTimeRun:
    file = REPOSITORY / f"tests/test_{test[-2:].lower()}.py"
    service = "kvraft" if "3" in test[-2:] else None
    return VirtualTimeRun(solutions(raft, service), file, test, 1, lambda line: None, **options)


def inspected(raft: Path | str, test: str, seed: int = 1) -> Inspection:
    """Run a test that passes, and inspect its trial as --inspect does."""
    trial = trial_of(raft, test)
    trial.seed = seed
    trial.run()
    trial.record_changes(LabTest(), None)
    return inspect_trial(Examination(trial))
