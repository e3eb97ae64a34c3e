"""The printed command of a failing walk repeats that very run, or the report says that it does not."""

import pytest

from support.changes import PLAIN
from support.raft_hunts import ONLY_WALKS
from test_labrun.hunt.repeated_walks import compare

TRAPS = {
    "lab 2": "adds-up-successes",
    "lab 3": "clerk-stays-after-timeout",
    "part 4A": "controller-waits-only-for-index",
    "part 4B": "hands-over-shard-before-arrival",
}


@pytest.mark.slow
@pytest.mark.parametrize("lab_name", TRAPS)
@pytest.mark.parametrize("with_stalls", [True, False], ids=["with stalls", "without stalls"])
def test_new_processes_give_the_journal_of_the_search(lab_name, with_stalls):
    assert compare(TRAPS[lab_name], range(1, 30), with_stalls=with_stalls) == []


FAILS_ONCE = """
import sys

sys.loads = getattr(sys, "loads", 0) + 1
IS_UNLUCKY = sys.loads == 2  # the first load is for the hunt's survey
get_state = Raft.GetState

def GetState(self):
    if IS_UNLUCKY and self.currentTerm:
        raise ValueError("only this once")
    return get_state(self)

Raft.GetState = GetState
"""


@pytest.mark.release
def test_report_keeps_a_failure_that_does_not_repeat_and_names_the_first_difference(lab):
    lab.solution(PLAIN + FAILS_ONCE, "my.py")
    lab.solution(ONLY_WALKS, "only_walks.py")
    result = lab.run_as_given("-m2A", "--hunt=1x", "--raft=my.py", "--seed=1", "-ponly_walks")
    screen = " ".join(result.stdout.str().partition("lab: first failure")[2].split())
    assert "ValueError: only this once" in screen
    assert "a rerun with the same seed went differently. First difference: this run had `" in screen
    assert "lab-scenarios" not in screen
