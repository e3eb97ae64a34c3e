"""The results of --check for --junitxml: a case for each failure and wrong step, and one for the verdict."""

from collections.abc import Iterator

import pytest

from labrun.check.screen import CheckSummary
from labrun.report.sections import FULL_HEIGHT

WIDTH = 120  # characters


def junit_reports(screen: CheckSummary) -> Iterator[pytest.TestReport]:
    """Yield the cases. The verdict passes only with "Done", and is skipped after another check with status 0."""
    reports = []
    for mistake in screen.listing.mistakes:
        reports += [mistake.title, *mistake.report(WIDTH, FULL_HEIGHT), ""]
        if mistake.best.level != "warning":
            report = _passed(mistake.title)
            report.outcome = "failed"
            report.longrepr = "\n".join(mistake.report(WIDTH, FULL_HEIGHT))
            yield report
    if screen.is_wrong:
        return
    report = _passed("done")
    text = "\n".join([*reports, *screen.lines(WIDTH)])
    if screen.status != pytest.ExitCode.OK:
        report.outcome = "failed"
        report.when = "setup"  # JUnit then counts an error, and no failure
        report.longrepr = text
    elif not screen.is_done:
        report.outcome = "skipped"
        report.longrepr = "check", 0, text
    yield report


def _passed(name: str) -> pytest.TestReport:
    return pytest.TestReport(f"check::{name}", ("check", None, name), {}, "passed", None, "call")
