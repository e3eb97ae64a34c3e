"""Tests of the points that --check expects, given the verdicts of its trials."""

from dataclasses import replace

import pytest

from labrun.check.checks import HUNT, ISOLATED, RACE, REAL, TESTS
from labrun.check.entries import entries_of
from labrun.check.estimate import Estimate, cost_of, estimate
from labrun.check.results import Results
from labrun.check.worker.exchange import WorkerOutcome
from labrun.report.scoring import Policy, Scoring
from labrun.session.result_store import ResultStore
from labrun.stored_finding import warning_of
from test_labrun.check.fake_check import PARTS, record_of

pytestmark = pytest.mark.quick

TEST = "TestX2A"
POLICY = Policy("sim", "fail", Scoring(20, rule="share", warning_cost=0.1), {TEST: 10}, 0.25, parts={TEST: "2A"})


def estimated(*trials, **policy):
    """Each trial is a check and a verdict."""
    results = Results(ResultStore(None), {}, {})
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
    assert [each.points for each in found] == [10, points]


@pytest.mark.parametrize(("check", "points"), [(TESTS, 5), (RACE, 5), (ISOLATED, 0)])
def test_graders_way_of_running_also_counts_alone(check, points):
    assert estimated((TESTS, "passed"), (check, "failure")).points == points


def test_test_without_a_trial_has_no_points_yet():
    assert estimated() == Estimate(0, 10, (TEST,))


WARNED = {"all_findings": (warning_of("needless election", "an election"),), "warnings": ("an election",)}
RULE = {"cause": "paper", "broken_rules": ("two votes",)}
FREE_WARNINGS = {"scoring": Scoring(20)}


@pytest.mark.parametrize(
    ("check", "test", "fields", "policy", "cost"),
    [
        (TESTS, TEST, {"cause": "lab"}, {}, "costs points"),
        (TESTS, "TestNotGraded2A", {"cause": "lab"}, {}, "may cost points"),
        (REAL, TEST, {"cause": "lab"}, {}, "may cost points"),
        (REAL, TEST, {"cause": "lab"}, {"mode": "real"}, "costs points"),
        (HUNT, "TestHunt2A", {"cause": "lab"}, {}, "costs points"),
        (HUNT, "TestHunt2A", {"cause": "lab"}, {"hunt_cost": 0}, "may cost points"),
        (RACE, TEST, {"cause": "race"}, {"mode": "race"}, "costs points"),
        (RACE, TEST, {"cause": "race"}, {}, "costs no points"),
        (RACE, TEST, {"cause": "race"}, {"mode": "real"}, "may cost points"),
        (TESTS, TEST, RULE, {}, "costs points"),
        (TESTS, TEST, RULE, {"paper": "warn"}, "costs points"),
        (TESTS, TEST, RULE, {"paper": "warn"} | FREE_WARNINGS, "may cost points"),
        (TESTS, TEST, WARNED, {}, "costs points"),
        (TESTS, TEST, WARNED, {"paper": "off"}, "costs no points"),
        (TESTS, TEST, WARNED, FREE_WARNINGS, "costs no points"),
    ],
)
def test_policy_decides_what_a_mistake_costs(check, test, fields, policy, cost):
    entries = entries_of(WorkerOutcome(record_of(test, **fields)), PARTS[0], check, 0)
    assert cost_of(replace(POLICY, **policy), entries, {}) == cost
