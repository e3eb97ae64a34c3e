"""Harm in a written scenario costs the same points with the grader, on Gradescope and on GitHub."""

import csv
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base import policy
from labgrade.base.paths import BUILT_IN_POLICIES
from labgrade.handout.classroom import make_classroom
from labgrade.running.launch import Processes
from labgrade.store.grades_folder import read_settings
from labrun.record import Record, to_line
from labrun.report.files import RECORDS
from support.course.platform_scores import on_gradescope
from support.course.small_course import PASSES
from support.course.small_course import course as course
from support.unsafe_rafts import UNSAFE

HARM = {"cause": "lab", "breaks_safety": True}


def let_scenarios_fail(monkeypatch, **failure):
    """The tests pass at once, and each hunt ends with this failure. Return a list of the stages that then run."""
    start, stages = Processes.start, []

    def start_and_fail(self, block, copy, run):
        process = start(self, block, copy, run)
        stages.append(block.stage)
        if block.stage != "trials":
            record = Record(nodeid="", test="TestHunt2A", trial=0, seed=0, mode="virtual", outcome="failed")
            record = record.changed(message="it fails", story="def TestHunt2A(make_config): ...", **failure)
            (run.box / "report" / RECORDS).write_bytes(to_line(record) + b"\n")
        return process

    monkeypatch.setattr(Processes, "start", start_and_fail)
    return stages


@pytest.mark.quick
@pytest.mark.parametrize(
    ("failure", "keys", "points", "cost"),
    [
        (HARM, "", 9, "1 point"),
        ({"cause": "died"}, "", 9, "1 point"),
        ({"cause": "paper"}, "", 10, "no points"),
        ({"cause": "duty"}, "", 10, "no points"),
        ({"cause": "lab"}, "", 10, "no points"),
        (HARM, "hunt = 5\nhunt_cost = 0.3", 7, "3 points"),
        (HARM, "hunt = 5", 9, "1 point"),
    ],
    ids=["harm", "exception", "rule", "liveness", "no agreement", "the larger cost", "free hunt"],
)
def test_only_a_fact_costs_points_and_the_feedback_lists_the_rest(course, monkeypatch, failure, keys, points, cost):
    let_scenarios_fail(monkeypatch, **failure)
    course.write("policy.toml", f"[tool.labgrade]\ntrials = 1\nharm_cost = 0.1\n{keys}")
    course.write("in/ada.py", PASSES)
    course.grade()
    assert course.scores() == {"ada": points}
    assert f"it fails, which costs {cost}\n" in Path("out/ada/feedback.txt").read_text()


@pytest.mark.quick
def test_own_policy_runs_no_scenarios_unless_it_asks(course, monkeypatch):
    stages = let_scenarios_fail(monkeypatch, **HARM)
    course.write("in/ada.py", PASSES)
    course.grade()
    assert (course.scores(), stages) == ({"ada": 10}, ["trials"])


@pytest.mark.quick
def test_autograder_runs_the_scenarios_after_the_first_trials(course, monkeypatch):
    stages = let_scenarios_fail(monkeypatch, **HARM)
    course.write("in/ada/raft.py", PASSES)
    assert on_gradescope(policy.Grading(trials=3, harm_cost=0.1), {"TestA2A": "2A"}, monkeypatch) == 9
    assert stages == ["trials", "scenarios", "trials"]


@pytest.mark.quick
def test_folder_keeps_its_built_in_policy_after_an_upgrade(course, monkeypatch):
    course.write("in/ada.py", PASSES)
    course.write("2.0.toml", '[tool.labgrade]\nparts = "2A"\ntrials = 2')
    with monkeypatch.context() as earlier_release:
        earlier_release.setitem(BUILT_IN_POLICIES, "2A", Path("2.0.toml").absolute())
        course.run("grade", "in/ada.py", "--out=out", "--policy=2A")
    assert "out keeps its own trials and harm_cost" in course.run("grade", "in/ada.py", "--out=out", "--policy=2A")
    kept = read_settings(Path("out")).policy
    assert (kept.trials, kept.harm_cost) == (2, 0)


@pytest.mark.quick
def test_built_in_policy_replaces_the_trials_of_a_quick_run(course):
    course.write("in/ada.py", PASSES)
    course.run("grade", "in/ada.py", "--out=out", "--policy=2A", "--trials=1")
    course.run("grade", "in/ada.py", "--out=out")
    assert "trials = 50, not 1" in course.run("grade", "in/ada.py", "--out=out", "--policy=2A")


@pytest.mark.release
def test_unsafe_raft_that_passes_the_tests_has_one_score_everywhere(tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)
    Path("policy.toml").write_text(
        "[tool.labgrade]\ntrials = 1\ntest_trials = {TestReElection2A = 2}\nseed = 0\nharm_cost = 0.1"
    )
    Path("in/ada").mkdir(parents=True)
    Path("in/ada/raft.py").write_text(UNSAFE["stale-vote"].source)
    assert main(["grade", "in/ada", "--out=out", "--policy=policy.toml"]) == 0
    (ada,) = json.loads(Path("out/grades.json").read_text())["submissions"]
    assert (ada["score"], [test["passed"] for test in ada["tests"]]) == (27, [1, 2, 1])

    (row,) = csv.DictReader(Path("out/grades.csv").read_text("utf-8-sig").splitlines())
    assert row["first failure"].startswith("2A: a scenario shows harm: ")
    assert "  likely cause: " in Path("out/ada/feedback.txt").read_text().partition("shows harm")[2]
    capfd.readouterr()
    assert main(["repeat", "out", "ada"]) == 0
    assert "how it came about" in capfd.readouterr().out

    grading, tests = policy.read(Path("policy.toml")), {test["test"]: "2A" for test in ada["tests"]}
    make_classroom(tmp_path / "repository", grading, tests)
    shutil.copyfile("in/ada/raft.py", "repository/raft/raft.py")
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "repository")}
    command = [sys.executable, ".github/grade.py"]
    workflow = subprocess.run(command, cwd="repository", env=environment, capture_output=True, text=True)
    assert "2 of 2 trials" in workflow.stdout
    assert workflow.stdout.endswith("27 of 30 points\n")

    assert on_gradescope(grading, tests, monkeypatch) == 27
