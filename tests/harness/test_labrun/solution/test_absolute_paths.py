"""Tests of the search for paths that a grader's sandbox may not have."""

import pytest

from labrun.solution.absolute_paths import absolute_paths
from support.changes import INHERITED, write_raft
from support.solutions import solutions

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("expression", "lines"),
    [
        ('f"/tmp/raft{1}.log"', ["myraft.py:1: '/tmp/raft'"]),
        ('"C:/logs"', ["myraft.py:1: 'C:/logs'"]),
        ('False\nif LOG: open("/tmp/raft.log", "w")', []),
        ('"logs/tmp/raft.log", "/dev/null", "/variables"', []),
    ],
)
def test_absolute_path_is_named_with_its_line(tmp_path, expression, lines):
    raft = write_raft(tmp_path, f"LOG = {expression}\n{INHERITED}")
    assert list(absolute_paths(solutions(raft).base)) == lines
