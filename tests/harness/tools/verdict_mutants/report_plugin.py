"""A pytest plugin that names the running test for the probes, and writes each phase of each test to reports.jsonl."""

import json
import os
from pathlib import Path

import pytest

from .probes import TEST_VARIABLE

FILE = Path("reports.jsonl").absolute()  # tests change the current folder


def pytest_runtest_logstart(nodeid: str) -> None:
    os.environ[TEST_VARIABLE] = nodeid


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if "PYTEST_XDIST_WORKER" not in os.environ:  # a worker passes its reports on to the main process
        with FILE.open("a") as file:
            print(json.dumps([report.nodeid, report.duration, report.failed]), file=file)


def pytest_collectreport(report: pytest.CollectReport) -> None:
    """Count a file as a failed test if it cannot be imported: the import may call the changed function."""
    if report.failed:
        with FILE.open("a") as file:
            print(json.dumps([report.nodeid, 0.0, True]), file=file)
