"""Tests of seeds, tables and breakpoints with the workers of xdist, each of which starts Python again."""

import json
import re

import pytest

from conftest import QUICK_TEST, Lab
from support.changes import INHERITED, changed
from support.sample_tests import FAILS_WITH_SEED, METHOD, TERM_TEST, check_table_of_trials, seed_of
from test_labrun.check.fake_check import STORE

pytestmark = pytest.mark.slow


@pytest.mark.release
def test_trials_of_all_workers_are_in_one_table(lab: Lab) -> None:
    check_table_of_trials(lab, "-n2")


def test_worker_draws_the_random_numbers_of_the_runs_seed(lab: Lab) -> None:
    first = lab.run_quick("-n1", "--sim", source=FAILS_WITH_SEED)
    second = lab.run_quick("--seed=last", "--sim", source=FAILS_WITH_SEED)
    assert seed_of(first) == seed_of(second)
    drawn, again = (re.findall(r"drew \S+ and \S+", run.stdout.str())[0] for run in (first, second))
    assert drawn == again


@pytest.mark.release
def test_breakpoint_in_an_xdist_worker_fails_the_test(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def GetState(self):\n        breakpoint()\n"))
    result = lab.run_quick("--sim", "--raft=raft.py", "-n1", source=TERM_TEST)
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(["    breakpoint() at raft.py, line *: the debugger needs a run without -n*"])


@pytest.mark.release
def test_later_workers_get_the_seed_of_the_run(lab: Lab) -> None:
    """Another run in the same folder has cleared the cache when xdist replaces a worker that was killed."""
    lab.run_quick("--seed", "5", "--sim")
    body = f"import os\n    os.remove('{STORE}')\n    os.kill(os.getpid(), 9)\n    with"
    lab.run_quick("--seed", "last", "-n1", "--report=out", source=QUICK_TEST.replace("with", body, 1))
    records = json.loads((lab.pytester.path / "out" / "results.json").read_text())["trials"]
    assert {record["test"]: record["seed"] for record in records} == {"TestQuick2A": 5, "TestOther2A": 5}


@pytest.mark.release
def test_seed_of_a_method_is_saved_with_xdist(lab: Lab) -> None:
    lab.run_quick("-n1", "-k", "TestThreeServers2A", source=METHOD).assert_outcomes(passed=1)
    lab.run_quick("--seed=last", "-k", "TestThreeServers2A", source=METHOD).assert_outcomes(passed=1, deselected=1)
