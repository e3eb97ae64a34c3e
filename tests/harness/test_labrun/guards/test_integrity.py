"""Tests that a solution which changes the harness fails, and that its changes are undone."""

import pytest

from conftest import REPOSITORY, Lab
from labrun.installation.lab_files import HARNESS, file_of
from labrun.solution import locate

pytestmark = pytest.mark.quick

DO_NOTHING = """
def Make(peers, me, persister, applyCh):
    return Raft()

class Raft:
    def GetState(self):
        return 1, False

    def Start(self, command):
        return -1, 1, False

    def Kill(self):
        pass
"""

CHANGES = {
    "a method": (
        "import raft.config\nraft.config.Config.checkOneLeader = lambda self: 0\n",
        "raft.config.Config.checkOneLeader",
    ),
    "a method's code": (
        "import raft.config\nraft.config.Config.checkOneLeader.__code__ = (lambda self: 0).__code__\n",
        "raft.config.Config.checkOneLeader",
    ),
    "through the garbage collector": (
        "import gc\ngc.unfreeze()\nfor o in gc.get_objects():\n"
        "    if getattr(o, '__qualname__', '') == 'Config' and isinstance(o, type):\n"
        "        o.checkOneLeader = lambda self: 0\n",
        "raft.config.Config.checkOneLeader",
    ),
    "a constant of the lab's": (
        "import raft.config\nraft.config.RaftElectionTimeout = 0.01\nraft.config.SnapShotInterval = 10**6\n"
        "raft.config.Config.checkOneLeader = lambda self: 0\n",
        "raft.config.RaftElectionTimeout, raft.config.SnapShotInterval, raft.config.Config.checkOneLeader",
    ),
    "a constant": (
        "import labrpc, raft.config\nlabrpc.DROP_PER_MILLE = 0\nraft.config.Config.checkOneLeader = lambda self: 0\n",
        "labrpc.DROP_PER_MILLE, raft.config.Config.checkOneLeader",
    ),
}


@pytest.mark.parametrize("how", [("--sim",), pytest.param((), marks=pytest.mark.ci)], ids=["virtual", "real"])
@pytest.mark.parametrize("change", ["a method", *(pytest.param(x, marks=pytest.mark.ci) for x in list(CHANGES)[1:])])
def test_solution_that_changes_the_harness_fails(lab: Lab, change: str, how: tuple[str, ...]) -> None:
    source, name = CHANGES[change]
    lab.solution(source + DO_NOTHING)
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", *how)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([f"*LabFailure: the solution changed {name}*"])


@pytest.mark.parametrize("how", [("--sim",), pytest.param((), marks=pytest.mark.ci)], ids=["virtual", "real"])
@pytest.mark.parametrize("change", ["a method", pytest.param("a method's code", marks=pytest.mark.ci)])
def test_changed_harness_is_restored_for_next_trial(lab: Lab, change: str, how: tuple[str, ...]) -> None:
    """All trials of a process share one harness."""
    is_unchanged = "import raft.config\nassert raft.config.Config.checkOneLeader.__code__.co_name == 'checkOneLeader'\n"
    lab.solution(is_unchanged + CHANGES[change][0] + DO_NOTHING)
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--trials", "2", *how)
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(["*the solution changed raft.config.Config.checkOneLeader*", "*2 of 2 trials*"])


def test_harness_does_not_belong_to_the_solution_beside_it() -> None:
    """Students write raft/raft.py, and --race must not look for races in the harness."""
    beside = locate.find("raft", REPOSITORY)
    files = list(map(file_of, HARNESS))
    assert [file for file in files if beside.owns(str(file))] == []
