"""`gradescope` says whether the trials fit. All durations here are made up."""

from unittest.mock import Mock

import pytest

from labgrade.base.container import Container
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.commands import autograder_time
from labrun.record import Record
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course


def described(durations, tests=("a",), seconds=600, **policy):
    """The durations are those of the trials of the test "a"."""
    passed = Record(nodeid="", test="a", trial=0, seed=0, mode="virtual", outcome="passed")
    records = [passed.changed(elapsed=elapsed) for elapsed in durations]
    grading = Grading(**{"mode": "sim", "trials": 10, **policy})
    return "\n".join(autograder_time.describe_fit(grading, tests, Container(seconds), records))


@pytest.mark.parametrize(
    ("durations", "settings", "expected"),
    [
        ([99, 13], {}, "the trials fit, even"),
        ([14], {}, "the trials fit, but"),
        ([27], {}, "the trials fit, but"),
        ([28], {}, "WARNING: the trials do not fit"),
        ([14], {"confirm": 10}, "trials = 9 in the policy, without confirm"),
        ([28], {"mode": "real"}, "about 170 s"),
        ([28], {"not_run": "leave out"}, "they cost no points"),
        ([300], {"not_run": "leave out"}, "fewer parts"),
        ([1], {"tests": ("a", "b")}, "cannot tell"),
        ([28], {"tests": ("a", "b")}, "do not fit"),
        ([], {"seconds": 1}, "cannot tell"),
    ],
)
def test_verdict_follows_from_the_durations(durations, settings, expected):
    assert expected in described(durations, **settings)


def test_advised_changes_make_the_trials_fit():
    advice = described([28])
    assert "trials = 4 " in advice
    assert "the trials fit, even" in described([28], trials=4)
    assert "--seconds 1260," in advice
    assert "the trials fit, even" in described([28], seconds=1260)


@pytest.mark.parametrize(("code", "verdict"), [(PASSES, "the trials fit, even"), (FAILS, "the solution fails TestA2A")])
def test_command_runs_the_courses_solution_and_names_the_points(course, monkeypatch, code, verdict):
    monkeypatch.setattr("labgrade.__main__.report_fit", autograder_time.report_fit)  # conftest.py has replaced it
    monkeypatch.setattr("labgrade.__main__.collect", lambda grading: {"TestA2A": "2A", "TestB2A": "2A"})
    monkeypatch.setattr("labgrade.autograder.make_zip", Mock())
    course.write("ours.py", code)
    course.write("policy.toml", POLICY + 'solutions = {raft = "ours.py"}\npoints = {TestA2A = 2.5, TestC2B = 7}')
    printed = course.run("gradescope", "autograder.zip", "--policy=policy.toml")
    assert verdict in printed
    assert "give the assignment 12.5 points" in printed


def test_solution_that_cannot_run_causes_only_a_warning(monkeypatch, capsys):
    monkeypatch.setattr(autograder_time, "run_sample", Mock(side_effect=GradingError("it is gone")))
    autograder_time.report_fit(Grading(), {}, Container())
    assert "cannot tell whether the trials fit: it is gone" in capsys.readouterr().out
