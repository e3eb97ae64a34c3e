"""Run a trial in the test's own process."""

from pathlib import Path
from typing import Any

import pytest

from conftest import REPOSITORY
from labrun.explain.inspection import Inspection, inspect_trial
from labrun.explain.reruns import rerun
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import Out, run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from support.solutions import solutions


def trial_of(raft: Path | str, test: str, seed: int = 1, **options: Any) -> TrialSettings:
    """Return the settings for one of the lab's tests. A test of lab 3 gets the reference service."""
    file = REPOSITORY / f"tests/test_{test[-2:].lower()}.py"
    service = "kvraft" if "3" in test[-2:] else None
    return TrialSettings(solutions(raft, service), file, test, seed, **options)


def run_or_raise(settings: TrialSettings, test: LabTest | None = None, out: Out = lambda line: None) -> TrialResult:
    """Run a trial, and raise its error if it fails."""
    result = run_trial(settings, test, out)
    if result.error is not None:
        raise result.error
    return result


def run_failing(
    settings: TrialSettings, error: type[Exception] = AssertionError, match: str | None = None
) -> TrialResult:
    """Run a trial that must fail with this error."""
    result = run_trial(settings)
    assert result.error is not None, "the trial has passed"
    with pytest.raises(error, match=match):
        raise result.error
    return result


def run_and_inspect(settings: TrialSettings) -> Inspection:
    """Run a trial that must pass, and inspect it as --inspect does."""
    return inspect_trial(rerun(run_or_raise(settings), LabTest()))


def inspected(raft: Path | str, test: str, seed: int = 1) -> Inspection:
    return run_and_inspect(trial_of(raft, test, seed))
