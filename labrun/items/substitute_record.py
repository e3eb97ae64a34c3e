"""The record of a trial that cannot make its own, because its process has ended or a fixture has failed."""

from __future__ import annotations

import pytest

from labrun.command_line.repeat_command import repeat_command
from labrun.command_line.settings import get_settings
from labrun.layout.sections import REPEAT_WITH
from labrun.record import Cause, Record, message_of
from labrun.trial_id import TrialId

PROCESS_ENDED = "the process ended while the test ran"


def substitute_record(
    config: pytest.Config, nodeid: str, trial: TrialId, cause: Cause = "exit", message: str = PROCESS_ENDED
) -> Record:
    """Return the record of a failed trial; by default, of one whose process has ended."""
    s = get_settings(config).for_trial(trial)
    return Record(
        nodeid=nodeid,
        test=trial.test,
        trial=trial.trial,
        seed=s.seeds.of(trial.trial),
        mode=s.mode,
        outcome="failed",
        cause=cause,
        message=message,
        repeat=repeat_command(config, s, trial),
    )


def add_substitute_record(
    config: pytest.Config, report: pytest.TestReport, trial: TrialId, error: BaseException | None = None
) -> None:
    """Complete the report of a trial whose fixture has raised `error`, or else of one whose process has ended."""
    record = substitute_record(config, report.nodeid, trial)
    if isinstance(error, pytest.FixtureLookupError):
        record = record.changed(cause="harness", message=f"fixture {error.argname!r} not found")
    elif error is not None:
        record = record.changed(cause="harness", message=message_of(error))
    report.lab = record  # type: ignore[attr-defined]
    report.sections = [*report.sections, (REPEAT_WITH, record.repeat)]
