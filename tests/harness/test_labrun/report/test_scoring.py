"""Tests of the share of its points that a test earns."""

import pytest

from labgrade.base.policy import Grading
from labrun.record import Record
from labrun.report.scoring import Counted, Scoring, cost_of_hunt

pytestmark = pytest.mark.quick


def records(*passed: bool, warnings: tuple[str, ...] = ()) -> list[Record]:
    return [
        Record(
            nodeid="",
            test="TestX2A",
            trial=k,
            seed=k,
            mode="virtual",
            outcome="passed" if p else "failed",
            warnings=warnings,
        )
        for k, p in enumerate(passed)
    ]


@pytest.mark.parametrize(
    ("scoring", "trials", "share"),
    [
        (Scoring(2), records(True, True), 1),
        (Scoring(2), records(True, False), 0),
        (Scoring(4, "share"), records(True, True, True, False), 0.75),
        (Scoring(4, "share", not_run="fail"), records(True), 0.25),
        (Scoring(4, not_run="fail"), records(True), 0),
        (Scoring(4, "share"), records(True), 1),
        (Scoring(4), records(True, False), 0),
        (Scoring(4), [], 0),
        (Grading(trials=4).scoring, records(True), 1),
        (Scoring.of({"trials": 1, "confirm": 1, "not_run": "fail"}), records(True), 0),  # as version 1.12 stored it
        (Scoring(2, warning_cost=0.3), records(True, True, warnings=("leak",)), 0.7),
        (Scoring(1, warning_cost=0.3), records(False, warnings=("leak",)), 0),
    ],
)
def test_share_of_points_is_computed_from_records(scoring: Scoring, trials: list[Record], share: float) -> None:
    assert scoring.share(Counted.of(trials)) == pytest.approx(share)


@pytest.mark.parametrize("trials", [1, 20, 10_000])
def test_one_failed_or_missing_trial_costs_all_points_or_its_share(trials):
    assert Scoring(trials).share(Counted(trials, trials)) == 1
    for known in (trials, trials - 1):
        assert Scoring(trials, not_run="fail").share(Counted(known, trials - 1)) == 0
        assert Scoring(trials, rule="share", not_run="fail").share(Counted(known, trials - 1)) == (trials - 1) / trials


def test_warning_of_a_failed_trial_does_not_count():
    assert Counted.of(records(True) + records(False, warnings=("leak",))) == Counted(2, 1, False)


def test_counts_add_up():
    assert Counted.sum([]) == Counted(0, 0, False)
    assert Counted.sum([Counted(3, 1), Counted(4, 4, True)]) == Counted(7, 5, True)


def test_hunt_costs_a_rounded_share_of_the_earned_points():
    assert cost_of_hunt(20, 1 / 3) == 6.67
