"""Small changes in the reference solutions that the lab must catch and explain."""

import ast
import functools
import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from conftest import REPOSITORY
from support.changes import write_service
from support.code_changes import Change, find_changes, functions
from support.diagnosis import diagnose
from tools.unseen_mistakes.hunting import hunt

pytestmark = pytest.mark.release

RAFT, SERVER, CLIENT = "raft/raft.py", "kvraft/server.py", "kvraft/client.py"


class Mutant(NamedTuple):
    solution: Path  # for the lab's option
    file: Path  # with the change
    function: str  # the outermost one with the change


@functools.cache
def changes_of(file: str) -> list[Change]:
    return find_changes((REPOSITORY / file).read_text())


def write_mutant(folder: Path, file: str, place: str, kind: str) -> Mutant:
    """Write a reference solution with the only change of this kind whose name begins with `place`."""
    (change,) = (each for each in changes_of(file) if each.name.startswith(place) and each.kind == kind)
    solution = folder / "raft.py" if file == RAFT else write_service(folder, "kvraft", {})
    changed_file = folder / Path(file).name
    changed_file.write_text(change.source)
    return Mutant(solution, changed_file, change.function.partition(".")[0])


# --- likely causes ---


def assert_causes_point_to(mutant: Mutant, causes: Sequence[str], *, is_exact: bool = True) -> None:
    """Check that each cause that names lines names one in the changed function, in a caller or in a callee.

    If `is_exact`, one cause must name a line in the changed function itself.
    """
    outer = {name: node for name, node in functions(ast.parse(mutant.file.read_text())) if "." not in name}
    uses = {
        name: {getattr(node, "attr", None) or getattr(node, "id", "") for node in ast.walk(function)}
        for name, function in outer.items()
    }
    near = {mutant.function} | uses[mutant.function] | {name for name in uses if mutant.function in uses[name]}
    function_at = {
        f"{mutant.file.name}:{line}": name
        for name, node in outer.items()
        for line in range(node.lineno, node.end_lineno + 1)
    }
    places = filter(None, (re.findall(r"\b\w+\.py:\d+", cause) for cause in causes))
    named = [{function_at.get(place) for place in of_cause} for of_cause in places]
    assert named, causes
    assert all(names & near for names in named), causes
    assert not is_exact or any(mutant.function in names for names in named), causes


EXPLAINED = [
    (RAFT, "ticker | while", "never", "TestInitialElection2A", "no server ever sent RequestVote"),
    (RAFT, "go | thread.start()", "delete", "TestInitialElection2A", "no line starts the Thread"),
    (RAFT, "GetState", "self.role == LEADER: !=", "TestInitialElection2A", "had never asked for votes"),
    (RAFT, "RequestVote | self.followNewerTerm", "delete", "TestInitialElection2A", "first adopt a newer term"),
    (RAFT, "startElection | self.role", "delete", "TestInitialElection2A", "and sent no heartbeat"),
    (RAFT, "startElection | self.go(", "twice", "TestPersist22C", "count each voter once"),
    (RAFT, "followNewerTerm | self.stepDown()", "delete", "TestRejoin2B", "acted as its leader"),
    (RAFT, "stillLeading | self.followNewerTerm", "delete", "TestManyElections2A", "after a reply of term"),
    (RAFT, "advanceCommitIndex | self.commitIndex", "delete", "TestBasicAgree2B", "LeaderCommit was still 0"),
    (RAFT, "boot | self.go('applier'", "twice", "TestCount2B", "several of its threads put messages"),
    (RAFT, "Start | self.persist()", "delete", "TestPersist32C", "with no Save since it changed log"),
    (RAFT, "Snapshot | if", "index <= self.lastApplied: <", "TestSnapshotSize3B", "does Snapshot discard the log"),
    (CLIENT, "Put | self.PutAppend", "delete", "TestOnePartition3A", "its clerk had sent no request"),
    (SERVER, "execute | self.data[op.Key] = op.Value", "delete", "TestOnePartition3A", "of the log contains it"),
]
WITHOUT_EVIDENCE = ("startElection | self.go(",)  # no recorded line points there


@pytest.mark.parametrize(("file", "place", "kind", "test", "words"), EXPLAINED)
def test_cause_points_to_the_changed_function(
    tmp_path: Path, file: str, place: str, kind: str, test: str, words: str
) -> None:
    mutant = write_mutant(tmp_path, file, place, kind)
    found = (diagnose(mutant.solution, test, seed, if_passed=False, paper="fail").causes for seed in range(1, 61))
    causes = next(filter(None, found), ())  # some changes fail only with some schedules
    assert any(words in cause for cause in causes), causes
    assert_causes_point_to(mutant, causes, is_exact=place not in WITHOUT_EVIDENCE)


@pytest.mark.parametrize(
    ("place", "kind"),
    [
        ("becomeLeaderIfElected | if self.votes", "always"),
        ("InstallSnapshot | self.persist(args.Data)", "early"),
        ("RequestVote | self.votedFor = ", "delete"),
    ],
)
def test_cause_in_a_hunt_points_to_the_changed_function(tmp_path: Path, place: str, kind: str) -> None:
    mutant = write_mutant(tmp_path, RAFT, place, kind)
    hunted = hunt([f"--raft={mutant.solution}", "-m2D", "--hunt=400x", "--seed=1"], explains=True)
    assert hunted.is_failure
    assert_causes_point_to(mutant, hunted.record["causes"])


# --- mistakes that need a rare situation ---

STILL_LEADING = "self.stillLeading(reply.Term, args.Term)"
NEEDED = [
    ("askForVote | if reply.VoteGranted", "without self.currentTerm == args.Term", "both said that they lead"),
    ("RequestVote | self.persist()", "delete", "both said that they lead"),
    ("startElection | self.persist()", "delete", "both said that they lead"),
    ("RequestVote | self.resetElectionTimer()", "delete", "needless election"),
    ("InstallSnapshot | self.stepDown()", "early", "needless election"),
    ("AppendEntries | self.resetElectionTimer()", "early", "postponed election"),
    ("InstallSnapshot | self.resetElectionTimer()", "early", "postponed election"),
    ("InstallSnapshot | self.persist(args.Data)", "early", "apply out of order"),
    ("RequestVote | self.resetElectionTimer()", "early", "held back by refused votes"),
    ("askForVote | self.followNewerTerm", "delete", "ignores a newer term"),
    ("InstallSnapshot | if index <= self.commitIndex", "never", "older than the server's state"),
    ("snapshotSender.send | if not (arrived", "without arrived", "does not apply a committed entry"),
    ("InstallSnapshot | if index > self.lastIndex()", "always", "apply error: commit index"),
    ("backUp | while", "without index > self.lastIncludedIndex", "IndexError"),
    ("backUp | if index", "without index > self.lastIncludedIndex", "IndexError"),
    ("InstallSnapshot | self.commitIndex = index", "delete", "IndexError"),
    ("Snapshot | self.persist(snapshot)", "early", "snapshot doesn't match"),
    ("AppendEntries | if min(", "without args.LeaderCommit", "does not apply a committed entry"),
    ("InstallSnapshot | self.applying.notify()", "delete", "does not apply a committed entry"),
    ("snapshotSender.send | if not", f"without {STILL_LEADING}", "does not apply a committed entry"),
    ("InstallSnapshot | if index > self.lastIndex()", "never", "with LastLogTerm"),
    ("Start | self.advanceCommitIndex()", "early", "IndexError"),
    ("backUp | if index > ", "always", "does not apply a committed entry"),
    ("AppendEntries | self.commitIndex = ", "without args.LeaderCommit", "had reached only 2 of"),
    ("entriesSender.send | if not", f"without {STILL_LEADING}", "had been answered with term"),
    ("becomeLeaderIfElected | self.matchIndex = ", "delete", "apply error: commit index"),
]


@pytest.mark.parametrize(("place", "kind", "words"), NEEDED)
def test_hunt_finds_a_mistake(tmp_path: Path, place: str, kind: str, words: str) -> None:
    raft = write_mutant(tmp_path, RAFT, place, kind).solution
    assert words in hunt([f"--raft={raft}", "-m2D", "--hunt=300x", "--seed=1"]).finding


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_scenario_finds_a_term_that_is_not_saved(tmp_path: Path, seed: int) -> None:
    """Its messages show it only by chance, in one of five hunts. So this needs the fields, as --check records them."""
    raft = write_mutant(tmp_path, RAFT, "followNewerTerm | self.persist()", "delete").solution
    options = "-m2C", "-ksaves_a_term_without_a_vote", "--inspect", f"--seed={seed}"
    assert "with no Save since it" in " ".join(hunt([f"--raft={raft}", *options]).output.split())
