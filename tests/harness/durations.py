"""Say in which folders the time of a run has gone. pytest's --durations lists only single tests."""

from collections import Counter
from pathlib import PurePosixPath

import pytest

MAX_ROWS = 15
DEPTH = 4  # as in tests/harness/test_labrun/check


def print_slowest_folders(terminal: pytest.TerminalReporter) -> None:
    """Print the seconds of all workers together, which include the time that their tests have waited."""
    seconds: Counter[PurePosixPath] = Counter()
    for reports in terminal.stats.values():
        for report in reports:
            if isinstance(report, pytest.TestReport):
                folder = PurePosixPath(report.nodeid.partition("::")[0]).parent
                seconds[PurePosixPath(*folder.parts[:DEPTH])] += report.duration
    if not seconds.total():
        return
    terminal.write_sep("=", "slowest folders")
    for folder, duration in seconds.most_common(MAX_ROWS):
        terminal.write_line(f"{duration:6.0f} s {duration / seconds.total():4.0%}  {folder}")
