"""A trial that takes too much memory fails with its line."""

import sys

import pytest

from support.course.grading import SITTING

TEST = """
import pytest
from labrun.run.watchers import memory_limit

memory_limit.MAX_MEGABYTES = 100
pytestmark = getattr(pytest.mark, "2A")

def TestQuick2A(make_config):
    with make_config(1) as cfg:
        cfg.begin("Test (2A): quick")
        cfg.checkOneLeader()
"""
GROWS = """import threading
def grow(log):
    while len(log) < 10**8: log.append({}.get('term', len(log)))
def Make(*a):
    threading.Thread(target=tick, daemon=True).start()
    threading.Thread(target=grow, args=([],), daemon=True).start()
    return Raft()
def tick():
    for _ in range(200): __import__("time").sleep(0.01)
"""


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no limit")
@pytest.mark.parametrize("mode", [[], ["--sim"]], ids=["real", "sim"])
def test_loop_that_fills_a_list_is_stopped(lab, mode):
    result = lab.run_quick("--raft", lab.solution(GROWS + SITTING, "grows.py"), *mode, source=TEST)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*the trial has taken more than 100 MB*"])
    result.stdout.fnmatch_lines(["*grows.py:3*"])
    assert "MemoryLimitError" not in "".join(line for line in result.outlines if "tick" in line)
