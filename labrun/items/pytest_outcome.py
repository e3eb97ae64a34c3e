"""Let a trial's record have the outcome that pytest gives to its test.

The lab makes the record from what the test raises. pytest and its plugins may decide otherwise, as for `xfail`.
"""

from __future__ import annotations

import pytest

from labrun.record import Record


def follow_outcome(report: pytest.TestReport) -> None:
    """Correct the record of a finished report. An expected failure has no record, like a skipped test."""
    from labrpc.harness.wording import shown  # not above: every project loads this module

    record: Record = report.lab
    if report.skipped:
        del report.lab
    elif report.failed and record.passed:
        message = shown(report.longreprtext.partition("\n")[0])
        report.lab = record.changed(outcome="failed", cause="harness", message=message)  # type: ignore[attr-defined]
    elif report.passed and not record.passed:
        report.lab = record.changed(outcome="passed", cause="", message="")  # type: ignore[attr-defined]
