"""`gradescope` refuses a policy whose trials do not fit. All durations here are made up."""

from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base.container import Container
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.commands import autograder_time
from labrun.record import Record
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course

pytestmark = pytest.mark.quick


def described(durations, tests=("a",), seconds=600, **policy):
    """The durations are those of the trials of the test "a"."""
    passed = Record(nodeid="", test="a", trial=0, seed=0, mode="virtual", outcome="passed")
    records = [passed.changed(elapsed=elapsed) for elapsed in durations]
    grading = Grading(**{"mode": "sim", "trials": 10, **policy})
    try:
        return "\n".join(autograder_time.judge_fit(grading, tests, Container(seconds), records))
    except GradingError as e:
        return f"refused: {e}"


@pytest.mark.parametrize(
    ("durations", "settings", "is_refused", "reason"),
    [
        ([20, 13], {"not_run": "fail"}, False, "the trials fit, even"),
        ([14], {"not_run": "fail"}, True, "trials = 9 in the policy"),
        ([14], {}, False, "gets 9 trials of each test"),
        ([28], {"mode": "real"}, False, "about 170 s"),
        ([139], {"timeout": 60}, False, "gets 1 trial of each test"),
        ([140], {"timeout": 60}, True, "fewer parts"),
        ([30], {}, False, "gets 4 trials of each test"),
        ([31], {}, True, "may take only 60 s on Gradescope"),
        ([1], {"tests": ("a", "b")}, True, "only 1 of 2 tests"),
        ([], {"seconds": 1}, True, "only 0 of 1 tests"),
    ],
)
def test_verdict_follows_from_the_durations(durations, settings, is_refused, reason):
    verdict = described(durations, **settings)
    assert verdict.startswith("refused") == is_refused
    assert reason in verdict


def test_estimate_has_the_scenarios_and_the_trials_of_each_test():
    trial = Record(nodeid="", test="a", trial=0, seed=0, mode="virtual", outcome="passed", elapsed=5)
    grading = Grading(trials=10, test_trials={"a": 3})
    estimate, _ = autograder_time.judge_fit(grading, ["a"], Container(), [trial], [trial.changed(elapsed=20)])
    assert "with 3 trials of each test and the scenarios, the solution needs about 70 s" in estimate


def test_advised_changes_make_the_trials_fit():
    advice = described([28], not_run="fail")
    assert "trials = 4 " in advice
    assert "the trials fit, even" in described([28], not_run="fail", trials=4)
    assert "--seconds 1260," in advice
    assert "the trials fit, even" in described([28], not_run="fail", seconds=1260)
    assert "--seconds 660," in described([31])
    assert not described([31], seconds=660).startswith("refused")


@pytest.mark.parametrize(
    ("code", "status", "verdict"), [(PASSES, 0, "give the assignment 12.5 points"), (FAILS, 2, "fails TestA2A")]
)
def test_command_writes_the_zip_only_if_the_courses_solution_fits(course, monkeypatch, code, status, verdict):
    monkeypatch.setattr("labgrade.__main__.check_fit", autograder_time.check_fit)  # conftest.py has replaced it
    monkeypatch.setattr("labgrade.__main__.collect", lambda grading: {"TestA2A": "2A", "TestB2A": "2A"})
    monkeypatch.setattr("labgrade.autograder.make_zip", lambda file, *settings: file.touch())
    course.write("ours.py", code)
    course.write("policy.toml", POLICY + 'solutions = {raft = "ours.py"}\npoints = {TestA2A = 2.5, TestC2B = 7}')
    assert verdict in course.run("gradescope", "autograder.zip", "--policy=policy.toml", status=status)
    assert Path("autograder.zip").exists() == (status == 0)


def test_advice_stays_within_gradescopes_maximum():
    assert "--seconds 2400," in described([120])
    for durations, seconds in ([121], 600), ([60], 600), ([1000], 2400), ([100], 2400):
        assert "--seconds" not in described(durations, seconds=seconds, not_run="fail")
    assert "a policy without a" in described([121])
    assert "--seconds" not in described([100], seconds=2400)


@pytest.mark.parametrize("command", ["gradescope", "handout"])
def test_more_time_than_gradescope_allows_is_refused(command, tmp_path, capsys):
    with pytest.raises(SystemExit):
        main([command, str(tmp_path / "made"), "--seconds=2401"])
    assert "Gradescope allows at most 2400 seconds" in capsys.readouterr().err
