"""Tests of the points that --check expects, given the verdicts of its trials."""

from dataclasses import replace

import pytest

from labrun.check.checks import HUNT, ISOLATED, RACE, REAL, TESTS
from labrun.check.estimate import Estimate, estimate, graded_tests
from labrun.check.results import PartResults, Results
from labrun.scenario import Tries
from labrun.scoring import Policy, Scoring

TEST = "TestX2A"
POLICY = Policy("sim", "fail", Scoring(20, rule="share", warning_cost=0.1), {TEST: 10}, 0.25, parts={TEST: "2A"})


def estimated(*trials, **policy):
    """Each trial is a check and a verdict."""
    results = Results("version", 1)
    for seed, (check, verdict) in enumerate(trials):
        results.tally(check).verdicts.setdefault("TestHunt2A" if check is HUNT else TEST, {})[seed] = verdict
    return estimate(replace(POLICY, **policy), results, "2A", [TEST, "TestNotGraded2A"])


@pytest.mark.parametrize(
    ("check", "verdict", "forgiving", "strict", "points"),
    [
        (TESTS, "rule", {"paper": "off"}, {}, 5),
        (TESTS, "rule", {"paper": "off"}, {"paper": "warn"}, 9),
        (TESTS, "rule", {"paper": "off"}, {"paper": "safety"}, 9),
        (TESTS, "unsafe", {"paper": "off"}, {"paper": "warn"}, 9),
        (TESTS, "unsafe", {"paper": "off"}, {"paper": "safety"}, 5),
        (RACE, "race", {}, {"mode": "race"}, 0),
        (REAL, "failure", {}, {"mode": "real"}, 0),
        (HUNT, "failure", {"hunt_cost": 0}, {}, 7.5),
        (HUNT, "duty", {"hunt_cost": 0}, {}, 7.5),
    ],
)
def test_policy_decides_whether_a_verdict_costs_points(check, verdict, forgiving, strict, points):
    trials = (TESTS, "passed"), (check, verdict)
    found = estimated(*trials, **forgiving), estimated(*trials, **strict)
    assert [(each.points, each.has_lost) for each in found] == [(10, False), (points, True)]


@pytest.mark.parametrize(("check", "points"), [(TESTS, 5), (RACE, 5), (ISOLATED, 0)])
def test_graders_way_of_running_also_counts_alone(check, points):
    assert estimated((TESTS, "passed"), (check, "failure")).points == points


def test_test_without_a_trial_has_no_points_yet():
    assert estimated() == Estimate(0, 10, (TEST,), has_lost=False, lacks_hunt=False)


def test_failed_written_scenario_costs_what_a_walk_does():
    results = Results("version", 1, parts={"2A": PartResults(tried={"a late vote": Tries(1, has_failed=True)})})
    results.tally(TESTS).verdicts[TEST] = {0: "passed"}
    assert estimate(POLICY, results, "2A", [TEST]).points == 7.5


def test_hunt_is_missed_only_if_it_can_cost_points():
    assert graded_tests(POLICY) == {TEST, "TestHunt2A"}
    assert estimated((TESTS, "passed")).lacks_hunt
    assert not estimated((TESTS, "passed"), hunt_cost=0).lacks_hunt
    assert not estimated((TESTS, "passed"), (HUNT, "passed")).lacks_hunt
