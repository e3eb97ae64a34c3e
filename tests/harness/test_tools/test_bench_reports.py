"""Tests of the tool bench_reports."""

import re
import sys

import pytest

from screens import VERBATIM, Failure
from tools.bench_reports.times import STAGES, print_times, run_timed

pytestmark = pytest.mark.release

FAILURE = Failure.read(VERBATIM / "raft-Start.txt")


def test_each_stage_of_a_failure_is_timed():
    failed, seconds = run_timed(FAILURE, sys.executable)
    assert failed.screen == FAILURE.run().screen != ""
    assert [stage for stage in STAGES if seconds[stage] <= 0] == []


def test_failure_gets_a_row_with_its_ratio(capsys):
    print_times({"spawn": FAILURE}, [sys.executable], None)
    assert re.search(r"\nspawn( +\d+\.\d){6} .*\nmedian ratio", capsys.readouterr().out)
