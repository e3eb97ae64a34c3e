"""Repeat a failure of real time in virtual time, where no busy machine can cause it, and where it can be recorded."""

import time
from collections.abc import Iterable

import pytest

from labrpc.harness.failures import kind_of
from labrun.record import cause_of, message_of, without_numbers
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.run.watchers.rule_check import PaperBroken

SECONDS = 3.0  # of CPU time, after which no further trial begins


def symptom_of(error: BaseException) -> str:
    """Return a text that is equal for tests that fail in the same way."""
    kind = error.rule if isinstance(error, PaperBroken) else kind_of(error)
    return f"{cause_of(error)}, {kind or without_numbers(message_of(error))}"


def find_similar(error: BaseException, test: LabTest, trials: Iterable[TrialSettings]) -> TrialResult | None:
    """Run `trials` until one fails like `error`."""
    end = time.thread_time() + SECONDS
    for settings in trials:
        try:
            result = run_trial(settings, test)
        except pytest.fail.Exception, pytest.skip.Exception:  # the test has taken another path, or has timed out
            break
        if result.error is not None and symptom_of(result.error) == symptom_of(error):
            return result
        if time.thread_time() > end:
            break
    return None
