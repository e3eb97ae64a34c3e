"""Tests of the share of its points that a test earns."""

import pytest

from labgrade.base.policy import Grading
from labrun.record import Record
from labrun.scoring import Counted, Scoring, cost_of_hunt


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
    ("scoring", "trials", "isolated", "share"),
    [
        (Scoring(2, 1), records(True, True), records(True), 1),
        (Scoring(2, 1), records(True, False), records(True), 0),
        (Scoring(2, 1), records(True, True), records(False), 0),
        (Scoring(2, 1), records(True, True), [], 0),
        (Scoring(2, 0), records(True, True), [], 1),
        (Scoring(4, 0, "share"), records(True, True, True, False), [], 0.75),
        (Scoring(4, 2, "share"), records(True, True, True, False), records(True, False), 0.5),
        (Scoring(4, 0, "share"), records(True), [], 0.25),
        (Scoring(4, 2, "share", not_run="leave out"), records(True), records(True), 1),
        (Scoring(4, 2, not_run="leave out"), records(True), records(True), 1),
        (Scoring(4, 2, not_run="leave out"), records(True, False), records(True), 0),
        (Scoring(4, 2, not_run="leave out"), records(True), [], 0),
        (Grading(trials=4).scoring, records(True), [], 0),  # a slow submission gains nothing
        (Grading(trials=1, confirm=1).scoring, records(True, True), [], 1),
        (Scoring(1, 1, warning_cost=0.3), records(True, warnings=("leak",)), records(True), 0.7),
        (Scoring(1, 1, warning_cost=0.3), records(False, warnings=("leak",)), [], 0),
    ],
)
def test_share_of_points_is_computed_from_records(
    scoring: Scoring, trials: list[Record], isolated: list[Record], share: float
) -> None:
    assert scoring.share(Counted.of(trials), Counted.of(isolated)) == pytest.approx(share)


@pytest.mark.parametrize("trials", [1, 20, 10_000])
def test_one_failed_or_missing_trial_costs_all_points_or_its_share(trials):
    assert Scoring(trials).share(Counted(trials, trials)) == 1
    for known in (trials, trials - 1):
        assert Scoring(trials).share(Counted(known, trials - 1)) == 0
        assert Scoring(trials, rule="share").share(Counted(known, trials - 1)) == (trials - 1) / trials


@pytest.mark.parametrize(
    ("first", "isolated", "share"), [(False, False, 1), (True, False, 0.75), (False, True, 0.75), (True, True, 0.75)]
)
def test_warnings_cost_their_share_once(first, isolated, share):
    assert Scoring(1, 1, warning_cost=0.25).share(Counted(1, 1, first), Counted(1, 1, isolated)) == share


def test_warning_of_a_failed_trial_does_not_count():
    assert Counted.of(records(True) + records(False, warnings=("leak",))) == Counted(2, 1, False)


def test_counts_add_up():
    assert Counted.sum([]) == Counted(0, 0, False)
    assert Counted.sum([Counted(3, 1), Counted(4, 4, True)]) == Counted(7, 5, True)


def test_hunt_costs_a_rounded_share_of_the_earned_points():
    assert cost_of_hunt(20, 1 / 3) == 6.67
