"""Tests of each trial's verdict, and of how verdicts are counted."""

import pytest

from labrun.record import Record
from labrun.report.scoring import Counted
from labrun.report.tally import Tally, verdict_of

pytestmark = pytest.mark.quick

PASSED = Record(nodeid="", test="TestX2A", trial=0, seed=0, mode="virtual", outcome="passed")
FAILED = PASSED.changed(outcome="failed", cause="lab")


def test_violation_of_safety_has_a_verdict_of_its_own():
    assert verdict_of(FAILED.changed(cause="paper")) == "rule"
    assert verdict_of(FAILED.changed(cause="paper", breaks_safety=True)) == "unsafe"


@pytest.mark.parametrize(("cause", "verdict"), [("race", "race"), ("duty", "duty"), ("lab", "failure")])
def test_failed_trial_counts_as_failed(cause, verdict):
    assert verdict_of(FAILED.changed(cause=cause)) == verdict
    assert Tally.of([PASSED, FAILED.changed(cause=cause)]).count_all() == Counted(2, 1, False)


def test_first_verdict_of_a_trial_stays():
    tally = Tally()
    assert [tally.add(FAILED), tally.add(PASSED)] == [True, False]
    assert tally.count("TestX2A") == Counted(1, 0)


def test_trial_on_a_busy_machine_has_no_verdict():
    tally = Tally()
    assert tally.add(FAILED.changed(cause="load"))
    assert tally.add(PASSED)
    assert (tally.count("TestX2A"), tally.unjudged) == (Counted(1, 1), {"TestX2A": 1})


def test_only_the_given_trials_and_verdicts_count():
    tally = Tally.of([PASSED, FAILED.changed(cause="race"), PASSED.changed(warnings=("text",))])
    assert tally.count("TestX2A") == Counted(3, 2, True)
    assert tally.count("TestX2A", [0, 1, 7]) == Counted(2, 1, False)
    assert tally.count("TestX2A", failures=["failure"], warnings=[]) == Counted(3, 3, False)
