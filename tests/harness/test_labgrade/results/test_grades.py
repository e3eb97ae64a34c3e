"""Tests of a submission's score, given the records of its trials."""

from collections import defaultdict
from dataclasses import replace
from pathlib import Path

import pytest

from labgrade.base.delay import ON_TIME, UNKNOWN_DELAY
from labgrade.base.policy import Grading
from labgrade.results.grades import (
    Failure,
    Grade,
    TestGrade,
    _staff_notes,
    could_not_be_graded,
    grade,
    is_finished,
    is_of_test_student,
    without_secrets,
)
from labgrade.results.texts import sum_rows
from labgrade.store.graded_class import GradedClass
from labgrade.store.trial_results import Graded
from labgrade.students.lateness import Lateness
from labgrade.submissions.submission import Submission
from labrun.record import Record

pytestmark = pytest.mark.quick

TESTS = {"TestX2A": "2A", "TestY2B": "2B"}


def trials(test, *causes, **fields):
    """Return a record for each cause; a trial with the cause "" has passed."""
    passed = Record(nodeid="", test=test, trial=0, seed=0, mode="virtual", outcome="passed", **fields)
    return [passed.changed(trial=k, cause=c, outcome="failed" if c else "passed") for k, c in enumerate(causes)]


X, Y = trials("TestX2A", "", ""), trials("TestY2B", "", "")
FOUND = trials("TestHunt2A", "lab", story="a scenario")
HUNTS = {"hunt": 10, "hunt_cost": 0.25}


ANN = Submission(Path("ann.py"), "ann")


def graded(records, hunts=(), late=False, state=None, out_of_time=False, **policy):
    known = defaultdict(dict)

    class InMemory(Graded):
        def records(self):
            return known

    ann = InMemory(ANN, Path("out/ann"), **state or {})
    for stage, own in (("trials", records), ("hunt", hunts)):
        for record in own:
            ann.add(stage, record)
            if record.cause != "load":
                known[stage][record.key] = record
    grading = Grading(trials=2, points={"TestY2B": 20}, **policy)
    graded_class = GradedClass(Path("out"), grading, TESTS, [])
    graded_class.out_of_time = out_of_time
    return grade(graded_class, ann, Lateness(UNKNOWN_DELAY if late else ON_TIME))


@pytest.mark.parametrize(
    ("records", "settings", "score"),
    [
        (X + Y, {}, 30),
        (X + trials("TestY2B", "", "lab"), {}, 10),
        (X + trials("TestY2B", "", "lab"), {"rule": "share"}, 20),
        (X + trials("TestY2B", "", "", "lab"), {}, 10),  # a trial more than the policy asks for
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
        (X + trials("TestY2B", "", "load"), {}, "unfinished"),
        (trials("TestX2A", "exit", "exit") + trials("TestY2B", "exit"), {}, "unfinished"),
        (trials("TestX2A", "not_run", "not_run") + trials("TestY2B", "not_run", "not_run"), {}, "final"),
        (trials("TestX2A", "exit", "") + trials("TestY2B", "exit", "exit"), {}, "final"),
        (X + trials("TestY2B", "timeout", "not_run"), {}, "final"),  # the grader has given up
        (X + trials("TestY2B", "exit", "exit"), {}, "final"),
        (trials("TestX2A", "exit", "lab") + trials("TestY2B", "exit", "exit"), {}, "final"),
        (trials("TestX2A", "exit", "not_run") + trials("TestY2B", "exit", "exit"), {}, "cannot run"),
        (trials("TestX2A", "exit", "import") + trials("TestY2B", "forbidden", "unsupported"), {}, "cannot run"),
        ([], {"state": {"trouble": "no solution"}}, "cannot run"),
        ([], {"state": {"trouble": "an error in the grader", "not_judged": True}}, "unfinished"),
    ],
)
def test_causes_tell_whether_a_score_is_final(records, settings, status):
    found = graded(records, **settings)
    assert (is_finished(found), could_not_be_graded(found)) == (status != "unfinished", status == "cannot run")


LOSES_Y = X + trials("TestY2B", "", "lab")
PASSED_HUNTS = trials("TestHunt2A", "") + trials("TestHunt2B", "")


@pytest.mark.parametrize(
    ("last", "out_of_time", "cause", "why"),
    [
        ([], False, "not_run", "to run them, rerun `grade`"),
        (["load"], False, "load", "the machine was too busy"),
        (["load"], True, "not_run", "there was no time"),
    ],
)
def test_missing_trials_are_explained(last, out_of_time, cause, why):
    (failure,) = graded(X + trials("TestY2B", "", *last), out_of_time=out_of_time).tests[1].failures
    assert failure.cause == cause
    assert why in failure.message


def test_grade_of_a_test_counts_the_warnings_of_passed_trials():
    passed, failed = trials("TestY2B", "", "lab")
    records = [passed.changed(warnings=("slow",)), failed.changed(warnings=("leak",), broken=("a rule",))]
    first, second = graded(X + records).tests
    assert (first.failures, first.broken) == ([], 0)
    assert ([each.cause for each in second.failures], second.warnings, second.broken) == (["lab"], {"slow": 1}, 1)


def test_hunt_costs_a_share_of_its_own_part_and_a_passed_hunt_is_not_listed():
    found = graded(X + Y, hunts=FOUND + PASSED_HUNTS[1:], **HUNTS)
    assert [(each.part, each.cost) for each in found.hunted] == [("2A", 2.5)]


def test_costs_add_up_in_the_labs_points_and_only_the_total_is_scaled():
    found = graded(LOSES_Y, hunts=FOUND, late=True, late_penalty=0.2, **HUNTS)
    shown = replace(found, max_in_class_list=60, final_score=found.score)
    assert (shown.scaled_score, shown.scaled_max_score) == (12, 60)
    assert [(test.score, test.max_score) for test in shown.tests] == [(10, 10), (0, 20)]
    assert sum_rows(shown) == [
        ("failed scenario of part 2A", "\N{MINUS SIGN}2.5"),
        ("late penalty", "\N{MINUS SIGN}1.5"),
        ("the lab's score", "6 of 30"),
        ("scaled to the gradebook's 60 points", "12 of 60"),
    ]


@pytest.mark.parametrize(
    ("withheld", "shown"),
    [
        ("TestY2B reads `log`", "the staff must answer a question about a hidden test"),
        ("a hidden test reads `log`", "the staff must answer a question about a hidden test"),
        ("trials are missing", "trials are missing"),
    ],
)
def test_reason_for_a_withheld_score_does_not_quote_a_hidden_test(withheld, shown):
    tests = [TestGrade("TestY2B", 0, 1, 0, 10, [], is_hidden=True)]
    assert without_secrets(Grade("ada", "raft.py", 0, 10, tests=tests, withheld=withheld)).withheld == shown


@pytest.mark.parametrize(
    ("platform", "student", "names", "expected"),
    [("canvas", "studenttest", "", True), ("canvas", "studenttest", "Ann", False), ("canvas", "ann", "", False), ("", "Student, Test", "", False)],
)  # fmt: skip
def test_test_student_is_a_platforms_and_is_assigned_to_nobody(platform, student, names, expected):
    assert is_of_test_student(Grade("s", "", 0, 0, student, platform=platform, names=names)) is expected


def test_remark_on_many_tests_names_some_of_them() -> None:
    (note,) = _staff_notes([TestGrade(f"Test{k}", 1, 1, 1.0, 1.0, [], warnings={"a leak": 1}) for k in range(12)])
    assert note.endswith(", Test8, Test9 and 2 more: a leak (in 12 trials that passed)")


def test_students_see_only_the_numbers_of_a_hidden_test():
    def failed(test, is_hidden):
        failure = Failure(f"message of {test}", [7], f"pytest -k {test}", cause="lab")
        return TestGrade(test, 1, 2, 5, 10, [failure], warnings={f"warning of {test}": 1}, is_hidden=is_hidden)

    tests = [failed("TestX2A", False), failed("TestY2B", True)]
    public, hidden = without_secrets(Grade("ada", "raft.py", 10, 20, tests=tests)).tests
    assert public == tests[0]
    assert (hidden.passed, hidden.score, hidden.failures[0].seeds) == (1, 5, [])
    assert "TestY2B" not in repr([hidden.failures, hidden.warnings])
