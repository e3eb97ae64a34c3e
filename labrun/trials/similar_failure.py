"""Repeat a failure of real time in virtual time, where no busy machine can cause it, and where it can be recorded."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import NamedTuple

import pytest

from labrpc.harness.failures import kind_of
from labrun.record import cause_of, message_of, without_numbers
from labrun.trials.trial_run import LabTest, TrialRun
from labrun.trials.world_run import failure_of
from labrun.watchers.rule_check import PaperBroken

SECONDS = 3.0  # of CPU time, after which no further trial begins


def symptom_of(error: BaseException) -> str:
    """Return a text that is equal for tests that fail in the same way."""
    kind = error.rule if isinstance(error, PaperBroken) else kind_of(error)
    return f"{cause_of(error)}, {kind or without_numbers(message_of(error))}"


class Similar(NamedTuple):
    """A trial in virtual time that has failed like another one."""

    trial: TrialRun
    failure: Exception


def find_similar(error: BaseException, test: LabTest, trials: Iterable[TrialRun]) -> Similar | None:
    """Run `trials` without output until one fails like `error`."""
    end = time.thread_time() + SECONDS
    for trial in trials:
        try:
            failure = failure_of(trial, test)
        except (pytest.fail.Exception, pytest.skip.Exception):  # the test has taken another path, or has timed out
            break
        if failure is not None and symptom_of(failure) == symptom_of(error):
            return Similar(trial, failure)
        if time.thread_time() > end:
            break
    return None
