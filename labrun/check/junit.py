"""The results of --check for --junitxml: a case for each failure and wrong step, and one for the verdict."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from labrun.check.screen import Screen

WIDTH = 120  # characters


def junit_reports(screen: Screen) -> Iterator[pytest.TestReport]:
    """Yield the cases. The verdict passes only with "Done", and is skipped after another check with status 0."""
    listing = screen.listing
    for number, entry in listing.numbered():
        if entry.level != "warning":
            report = _passed(listing.title(number))
            report.outcome = "failed"
            report.longrepr = "\n".join(listing.report(number, WIDTH))
            yield report
    if screen.is_wrong:
        return
    report = _passed("done")
    text = "\n".join([*screen.reports(WIDTH), *screen.lines(WIDTH)])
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
