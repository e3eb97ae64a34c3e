"""Tests of a submission's score, given the records of its trials."""

from collections import defaultdict
from pathlib import Path

import pytest

from labgrade.base.policy import Grading
from labgrade.results.grades import could_not_be_graded, grade, has_score, is_finished
from labgrade.store.graded_class import GradedClass
from labgrade.store.trial_results import Graded
from labgrade.submissions.submission import Submission
from labrun.record import Record

TESTS = {"TestX2A": "2A", "TestY2B": "2B"}


def trials(test, *causes, **fields):
    """Return a record for each cause; a trial with the cause "" has passed."""
    passed = Record(nodeid="", test=test, trial=0, seed=0, mode="virtual", outcome="passed", **fields)
    return [passed.changed(trial=k, cause=c, outcome="failed" if c else "passed") for k, c in enumerate(causes)]


X, Y = trials("TestX2A", "", ""), trials("TestY2B", "", "")
FOUND = trials("TestHunt2A", "lab", story="a scenario")
HUNTS = {"hunt": 10, "hunt_cost": 0.25}


def graded(records, hunts=(), late=False, state=None, **policy):
    known = defaultdict(dict)

    class InMemory(Graded):
        def records(self):
            return known

    ann = InMemory(Submission(Path("ann.py"), "ann", late=late), Path("out/ann"), **state or {})
    for stage, own in (("trials", records), ("hunt", hunts)):
        for record in own:
            ann.add(stage, record)
            known[stage][record.key] = record
    grading = Grading(trials=2, points={"TestY2B": 20}, **policy)
    return grade(GradedClass(Path("out"), grading, TESTS, {"ann": ann}), ann)


@pytest.mark.parametrize(
    ("records", "settings", "score"),
    [
        (X + Y, {}, 30),
        (X + trials("TestY2B", "", "lab"), {}, 10),
        (X + trials("TestY2B", "", "lab"), {"rule": "share"}, 20),
        (X + trials("TestY2B", "", "", "lab"), {}, 30),  # a trial more than the policy asks for
        (X + trials("TestY2B", "", "", warnings=("leak",)), {"warning_cost": 0.1}, 28),
        (X + Y, {"late_penalty": 0.2}, 30),
        (X + Y, {"late_penalty": 0.2, "late": True}, 24),
        (X + Y, {**HUNTS, "hunts": FOUND}, 27.5),
        (X + Y, {**HUNTS, "hunts": FOUND, "hunt": 0}, 30),
        (X + Y, {**HUNTS, "hunts": trials("TestHunt2A", "timeout")}, 30),  # it has found no scenario
        (X + Y, {**HUNTS, "hunts": FOUND, "late_penalty": 0.2, "late": True}, 22),
        (X + Y, {"state": {"trouble": "no solution"}}, 0),
    ],
)
def test_score_follows_the_policy(records, settings, score):
    found = graded(records, **settings)
    assert (found.score, found.max_score) == (score, 30)


@pytest.mark.parametrize(
    ("records", "settings", "status"),
    [
        (X + Y, {}, "final"),
        (X + Y[:1], {}, "unfinished"),
        (X + trials("TestY2B", "timeout", "not_run"), {}, "final"),  # the grader has given up
        (X + trials("TestY2B", "exit", "exit"), {}, "final"),
        (trials("TestX2A", "exit", "lab") + trials("TestY2B", "exit", "exit"), {}, "final"),
        (trials("TestX2A", "exit", "not_run") + trials("TestY2B", "exit", "exit"), {}, "cannot run"),
        (trials("TestX2A", "exit", "import") + trials("TestY2B", "forbidden", "unsupported"), {}, "cannot run"),
        ([], {"state": {"trouble": "no solution"}}, "cannot run"),
        ([], {"state": {"trouble": "an error in the grader", "not_judged": True}}, "unfinished"),
        (X + Y, {"state": {"outdated": "a test has changed"}}, "withheld"),
        (X + Y, {**HUNTS, "hunts": FOUND}, "withheld"),
        (X + Y, {**HUNTS, "hunts": FOUND + trials("TestHunt2B", "")}, "final"),
        (X + Y, {"hunt": 10, "hunt_cost": 0}, "final"),
    ],
)
def test_only_a_final_score_counts(records, settings, status):
    found = graded(records, **settings)
    statuses = {
        "final": has_score(found),
        "unfinished": not is_finished(found),
        "cannot run": could_not_be_graded(found),
        "withheld": found.withheld,
    }
    assert [name for name, applies in statuses.items() if applies] == [status]
