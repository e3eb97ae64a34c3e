"""The grader, the autograder, the GitHub workflow and --check give the same records the same points."""

import json
import runpy
from dataclasses import asdict, fields
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from labgrade.base import policy
from labgrade.commands import settings
from labgrade.handout import workflow_files
from labgrade.handout.readme import CourseRules
from labgrade.running.launch import Processes
from labrun.check import estimate
from labrun.check.checks import ISOLATED
from labrun.check.results import Results
from labrun.record import Record, to_line
from labrun.report.files import RECORDS
from labrun.report.scoring import Scoring
from labrun.session.command_line import handout
from labrun.session.result_store import ResultStore
from labrun.stored_finding import warning_of
from support.course.platform_scores import on_gradescope
from support.course.small_course import PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

TRIALS = {"TestGood2A": "...", "TestWarns2A": ".w.", "TestFlaky2A": "..F", "TestRare2A": "F.."}
TESTS = dict.fromkeys(TRIALS, "2A")


def record_of(test, trial):
    record = Record(nodeid=test, test=test, trial=trial, seed=trial, mode="virtual", outcome="passed")
    warned = record.with_findings([warning_of("labgob", "a warning")])
    return {".": record, "w": warned, "F": record.changed(outcome="failed", cause="lab")}[TRIALS[test][trial]]


RECORDED = [record_of(test, trial) for test in TRIALS for trial in range(3)]


def write_records(self, block, copy, run):
    self.plan(block, run, block.left, str(copy))
    (run.box / "report").mkdir()
    (run.box / "report" / RECORDS).write_bytes(b"".join(to_line(record_of(*key)) + b"\n" for key in block.left))
    return MagicMock()


def on_github(grading, capsys, records=RECORDED):
    workflow_files.write_programs(Path(), "3.15")
    workflow_files.write_policy(Path(), "tests/", grading, TESTS)
    main = runpy.run_path(workflow_files.SCRIPT)["main"]
    main.__globals__["run_tests"] = lambda settings, trials: records
    main()
    return float(capsys.readouterr().out.splitlines()[-1].split()[0])


def in_check(grading, monkeypatch):
    monkeypatch.setattr(handout, "HOME", Path())
    Path(handout.MANIFEST).write_text(json.dumps({"grading": asdict(CourseRules.of(grading, TESTS, None))}))
    results = Results(ResultStore(None), {}, {})
    for record in RECORDED:
        results.tally(ISOLATED).add(record)
    return estimate.estimate(handout.read_policy(), results, "2A", list(TESTS)).points


@pytest.mark.parametrize(
    ("keys", "points"),
    [
        ("trials = 3", 20),
        ("trials = 2\nconfirm = 1\nwarning_cost = 0.25", 17.5),
        ('trials = 3\nrule = "share"', 33.34),
        ('trials = 3\nrule = "share"\nwarning_cost = 1\npoints = {TestFlaky2A = 1.504, TestGood2A = 0}', 7.67),
    ],
)
def test_all_four_agree(course, monkeypatch, capsys, keys, points):
    monkeypatch.setattr(settings, "collect", lambda grading: TESTS)
    monkeypatch.setattr(Processes, "start", write_records)
    course.write("policy.toml", f'[tool.labgrade]\nmode = "sim"\n{keys}')
    course.write("in/ada/raft.py", PASSES)
    course.grade()
    grading = policy.read(Path("policy.toml"))
    assert course.scores()["ada"] == points
    assert on_gradescope(grading, TESTS, monkeypatch) == points
    assert on_github(grading, capsys) == points
    assert in_check(grading, monkeypatch) == points


@pytest.mark.parametrize(("not_run", "points"), [("fail", 0), ("leave out", 10)])
def test_workflow_counts_missing_trials_as_the_policy_says(course, capsys, not_run, points):
    assert on_github(policy.Grading(trials=3, not_run=not_run), capsys, RECORDED[:2]) == points


@pytest.mark.parametrize(("created", "points"), [("02T23:59:59", 36), ("03T00:00:00", 28)])
def test_autograder_applies_a_penalty_for_each_day(course, monkeypatch, created, points):
    course.write("in/ada/raft.py", PASSES)
    metadata = {"created_at": f"2026-12-{created}-08:00", "assignment": {"due_date": "2026-12-01T23:59:59-08:00"}}
    course.write("root/submission_metadata.json", json.dumps(metadata))
    assert on_gradescope(policy.Grading(mode="sim", trials=1, late_penalty=[0.1, 0.3]), TESTS, monkeypatch) == points


def test_each_field_of_the_scoring_is_a_key_of_the_policy():
    assert {field.name for field in fields(Scoring)} <= set(policy.KEYS)


@pytest.mark.parametrize(("hunt", "cost"), [(0, 0), (5, 0.5)])
def test_hunt_costs_points_only_if_it_runs(hunt, cost):
    assert policy.Grading(hunt=hunt, hunt_cost=0.5).policy_for(TESTS).hunt_cost == cost
