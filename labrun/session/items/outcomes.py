"""Make a trial's record agree with the outcome that pytest gives to its test.

The lab makes the record from what the test raises. pytest and its plugins may decide otherwise, as for `xfail`. And a
trial makes no record of its own if its process ends, or if a fixture fails.
"""

import pytest

from labrun.record import Cause, Record, message_of
from labrun.report.sections import REPEAT_WITH
from labrun.session.command_line.settings import get_settings
from labrun.trial_id import TrialId
lazy from labrun.session.command_line.repeat_command import repeat_command
lazy from labwatch.wording import shown

PROCESS_ENDED = "the process ended while the test ran"


def follow_outcome(report: pytest.TestReport) -> None:
    """Correct the record of a finished report. An expected failure has no record, like a skipped test."""
    record: Record = report.lab
    if report.skipped:
        del report.lab
    elif report.failed and record.passed:
        message = shown(report.longreprtext.partition("\n")[0])
        report.lab = record.changed(outcome="failed", cause="harness", message=message)  # type: ignore[attr-defined]
    elif report.passed and not record.passed:
        report.lab = record.changed(outcome="passed", cause="", message="")  # type: ignore[attr-defined]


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
