"""Tests of the policy key `paper`: broken rules are ignored, reported, or cost points."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from labgrade.__main__ import main
from labgrade.base.policy import Grading, describe_strictness
from labgrade.commands import settings
from support.changes import PLAIN, TWO_LEADERS, changed
from support.course.speedups.handouts import add_bytecode, run_workflow

# Each server asks for votes in term 1 at once, and gets them all. None uses them, so the lab notices nothing.
VOTES_TWICE = (
    changed(
        PLAIN,
        {"self.votedFor in (-1, args.CandidateId) and ": ""},
        {"    rf.go(rf.applier)\n": "    rf.go(rf.applier)\n    rf.go(ask_in_vain, rf)\n"},
    )
    + """
def ask_in_vain(rf):
    time.sleep(0.01)
    with rf.mu:
        rf.follow(1)
    for peer in set(range(len(rf.peers))) - {rf.me}:
        rf.peers[peer].Call("Raft.RequestVote", RequestVoteArgs(1, rf.me), RequestVoteReply())
"""
)

ELECTION = """
import pytest

pytestmark = [getattr(pytest.mark, "2A"), pytest.mark.own]

def TestElection2A(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
"""


@pytest.fixture(autouse=True)
def one_test(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Grade with a single election, in the file test_election.py."""
    (tmp_path / "test_election.py").write_text(ELECTION)
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestElection2A": "2A"})


@pytest.fixture
def submissions(tmp_path: Path) -> list[str]:
    """A correct Raft, one that votes twice, and one with an unusual field name."""
    names = changed(PLAIN, {"CandidateId": "Asker", "currentTerm, self.me, len": "currentTerm, self.me + 9, len"})
    for name, source in (("right", PLAIN), ("twice", VOTES_TWICE), ("names", names)):
        (tmp_path / f"{name}.py").write_text(source)
    return [str(tmp_path / f"{name}.py") for name in ("right", "twice", "names")]


def graded(submissions: list[str], out: Path, *how: str) -> dict[str, Any]:
    command = ["grade", *submissions, "--out", str(out), "--sim", "--trials", "1", "--seed", "1"]
    assert main([*command, "--with", f"{out.parent}/test_election.py", "--sandbox", "none", *how]) == 0
    whole = json.loads((out / "grades.json").read_text())
    return {submission["name"]: submission for submission in whole["submissions"]}


def test_other_broken_rules_than_those_of_safety_cost_no_points_by_default(
    submissions: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    grades = graded(submissions, tmp_path / "out", "--trials", "2")
    assert [grade["score"] for grade in grades.values()] == [10.0, 10.0, 10.0]
    assert grades["right"]["look"] == []
    assert "voted for" in grades["twice"]["look"][0]
    assert "RequestVote, rule 2)" in grades["twice"]["look"][0]
    assert any("is recognised as CandidateId" in what for what in grades["names"]["tests"][0]["unchecked"])
    assert [sum(t["broken"] for t in grades[name]["tests"]) > 0 for name in grades] == [False, False, True]
    lines = capsys.readouterr().out.splitlines()
    begin = next(number for number, line in enumerate(lines) if line.startswith("submission"))
    header, names, right, twice = (line.split() for line in lines[begin : begin + 4])
    assert (header[-1], names[-1], right[-1], twice[-1]) == ("paper", "unchecked", "ok", "broken")
    table = (tmp_path / "out/grades.csv").read_text("utf-8-sig").splitlines()
    column = table[0].split(",").index("paper")
    assert [line.split(",")[column].partition(" ")[2] for line in table[1:] if line.startswith("twice")] == ["broken"]
    for file in ("feedback.txt", "feedback.html"):  # says once which rules were not checked
        assert (tmp_path / "out/names" / file).read_text().count("is recognised as CandidateId; use this name") == 1


def test_paper_fail_costs_points_and_paper_off_skips_checks(submissions: list[str], tmp_path: Path) -> None:
    fail = graded(submissions[:2], tmp_path / "fail", "--paper", "fail")
    assert fail["right"]["score"] == 10.0
    assert fail["twice"]["score"] == 0
    assert any(f["cause"] == "paper" for t in fail["twice"]["tests"] for f in t["failures"])
    off = graded(submissions[1:2], tmp_path / "off", "--paper", "off")
    assert (off["twice"]["score"], off["twice"]["look"]) == (10.0, [])
    assert "paper" not in (tmp_path / "off/grades.csv").read_text("utf-8-sig").splitlines()[0]


@pytest.fixture
def applies_again(tmp_path: Path) -> list[str]:
    """A Raft that breaks a rule without violating safety: it puts its first entry on applyCh twice. The test commits one."""
    (tmp_path / "test_election.py").write_text(ELECTION.replace("checkOneLeader()", "one(7, 3, True); cfg.sleep(0.1)"))
    (tmp_path / "again.py").write_text(changed(PLAIN, {"in messages:": "in messages * 2:"}))
    return [str(tmp_path / "again.py")]


def policy(tmp_path: Path, text: str) -> tuple[str, str]:
    (tmp_path / "policy.toml").write_text(f"[tool.labgrade]\n{text}\n")
    return "--policy", str(tmp_path / "policy.toml")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "score"), [('paper = "fail"\nextended_rules = "off"', 0), ("", 10), ("warning_cost = 0.5", 5)]
)
def test_rule_costs_the_same_whatever_its_age(
    applies_again: list[str], tmp_path: Path, text: str, score: float
) -> None:
    assert graded(applies_again, tmp_path / "out", *policy(tmp_path, text))["again"]["score"] == score


def test_violation_of_safety_costs_the_points_by_default(tmp_path: Path) -> None:
    (tmp_path / "unsafe.py").write_text(TWO_LEADERS)
    grade = graded([f"{tmp_path}/unsafe.py"], tmp_path / "out", *policy(tmp_path, ""))["unsafe"]
    assert grade["score"] == 0
    (test,) = grade["tests"]
    assert "--paper-rules safety" in test["failures"][0]["repeat"]  # so that it fails in a milder handout, too


def test_violation_of_safety_costs_nothing_with_paper_warn(tmp_path: Path) -> None:
    (tmp_path / "unsafe.py").write_text(TWO_LEADERS)
    grades = graded([f"{tmp_path}/unsafe.py"], tmp_path / "out", *policy(tmp_path, 'paper = "warn"'))
    assert grades["unsafe"]["score"] == 10


@pytest.mark.slow
@pytest.mark.parametrize(
    ("paper", "source", "status"),
    [("warn", TWO_LEADERS, 0), ("safety", TWO_LEADERS, 1), ("safety", VOTES_TWICE, 0), ("fail", VOTES_TWICE, 1)],
    ids=["warn", "safety", "safety allows the rest", "fail"],
)
def test_plain_pytest_in_a_handout_judges_as_its_policy_does(
    tmp_path: Path, paper: str, source: str, status: int
) -> None:
    tree = tmp_path / "tree"
    assert main(["handout", str(tree), *policy(tmp_path, f'paper = "{paper}"')]) == 0
    (tree / "raft/raft.py").write_text(source)
    add_bytecode(tree)
    command = [sys.executable, "-m", "pytest", "-m2A", "-kInitial", "--sim"]
    done = subprocess.run(command, cwd=tree, capture_output=True, text=True)
    assert done.returncode == status, done.stdout
    assert "--paper" not in done.stdout.split()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("how", "result"),
    [
        ("trials = 2", "6 of 10 points\n2 of 2 trials passed\nwarning: the paper forbids this: "),
        ('trials = 1\npaper = "off"', "10 of 10 points\n1 of 1 trials passed\n\n"),
    ],
    ids=["warn", "off"],
)
def test_github_workflow_treats_broken_rules_as_the_policy_says(
    submissions: list[str], tmp_path: Path, how: str, result: str
) -> None:
    policy = f'mode = "sim"\nseed = 1\nwarning_cost = 0.4\nparts = "own"\ntests = ["test_election.py"]\n{how}'
    (tmp_path / "policy.toml").write_text(f"[tool.labgrade]\n{policy}\n")
    assert main(["classroom", f"{tmp_path}/tree", "--policy", f"{tmp_path}/policy.toml"]) == 0
    (tmp_path / "tree/raft/raft.py").write_text(Path(submissions[1]).read_text())
    assert f"TestElection2A: {result}" in run_workflow(tmp_path / "tree").stdout


@pytest.mark.parametrize(
    ("settings", "ending"),
    [
        ({}, "two leaders in one term fail a trial, and otherwise a broken rule of the Raft paper costs no points"),
        (
            {"harm_cost": 0.1},
            "harm in a scenario costs 10% of its part's points, two leaders in one term fail a trial, "
            "and otherwise a broken rule of the Raft paper costs no points",
        ),
        (
            {"harm_cost": 0.1, "paper": "warn"},
            "harm in a scenario costs 10% of its part's points, and a broken rule of the Raft paper costs no points",
        ),
        ({"paper": "off", "warning_cost": 0.1, "hunt": 9}, "and a broken rule of the Raft paper costs no points"),
        ({"paper": "fail"}, "paper fails its trial"),
        ({"warning_cost": 0.1}, "paper costs 10% of its test's points"),
        ({"paper": "off", "hunt": 9, "hunt_cost": 0.2}, "20% of its part's points in a hunt"),
    ],
)
def test_staff_is_told_the_trials_and_the_cost_of_a_broken_rule(settings, ending):
    line = describe_strictness(Grading(trials=4, **settings), [])
    assert line.startswith("each test has 4 trials, ")
    assert line.endswith(ending)


def test_handout_tells_how_strict_its_policy_is(tmp_path, capsys):
    assert main(["handout", str(tmp_path / "lab"), "--policy", "lab2"]) == 0
    assert "each test has 1 to 2 trials, harm in a scenario costs 10%" in capsys.readouterr().out
