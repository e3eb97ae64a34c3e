"""Tests of how the grader counts a submission's trials, and handles errors during its grading."""

import errno
from pathlib import Path

import msgspec
import pytest

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.store.trial_results import Block, Graded, TrialCounts, Unjudged
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import Submission
from labgrade.worker.run_folder import RunPlan
from labrun.record import Record, to_line
from labrun.report.files import RECORDS
from labrun.trial_id import TrialKey

pytestmark = pytest.mark.quick

TEST = "TestX2A"


def record(trial, cause="", **fields):
    outcome = "failed" if cause else "passed"
    return Record(nodeid="", test=TEST, trial=trial, seed=0, mode="virtual", outcome=outcome, cause=cause, **fields)


@pytest.fixture
def graded(tmp_path):
    return Graded(Submission(Path("ann.py"), "ann"), tmp_path)


def test_only_the_first_verdict_of_a_trial_counts_and_names_the_lab(graded):
    records = [record(0, "load", lab="a"), record(0, "lab", lab="b"), record(0, lab="c"), record(1, lab="d")]
    assert [graded.add("trials", each) for each in records] == [True, True, False, True]
    assert (graded.lab, graded.loads(TEST), graded.count_trials(TEST, Grading(trials=2)).passed) == ("b", 1, 1)


@pytest.mark.parametrize(
    ("causes", "in_a_row"),
    [
        (["timeout", "spin"], 2),
        (["timeout", "slow"], 2),
        (["timeout", "load", "not_run", "memory"], 2),
        (["timeout", "lab"], 0),
        (["timeout", "", "timeout"], 1),
    ],
)
def test_costly_failures_count_until_a_trial_ends_otherwise(graded, causes, in_a_row):
    for trial, cause in enumerate(causes):
        graded.add("trials", record(trial, "lab", costly=True) if cause == "slow" else record(trial, cause))
    assert graded.costly[TEST].number == in_a_row


def test_trials_are_counted(graded):
    for trial, cause in enumerate(["", "", "lab", "", "lab", ""]):
        graded.add("trials", record(trial, cause))
    counts = graded.count_trials(TEST, Grading(trials=8, rule="share", not_run="fail"))
    assert counts == TrialCounts(wanted=8, missing=2, passed=4, share=0.5)


def write_run(graded, name, *records, has_plan=True):
    report = graded.runs / name / "box" / "report"
    report.mkdir(parents=True)
    (report / RECORDS).write_bytes(b"".join(to_line(each) + b"\n" for each in records))
    if has_plan:
        plan = RunPlan("trials", "virtual", 0, "", "", "", todo=[each.key for each in records])
        (graded.runs / name / "plan.json").write_bytes(msgspec.json.encode(plan))


def test_stored_verdict_gets_the_failures_that_were_excused_before_it(graded):
    write_run(graded, "1", record(0, "lab"), has_plan=False)
    write_run(graded, "2", record(0, "load", excused=("first",)), record(1, excused=("its own",)))
    write_run(graded, "3", record(0, "load", excused=("second",)), record(0), record(1, "lab"))
    verdicts = graded.records()["trials"]
    assert [(each.passed, each.excused) for _, each in sorted(verdicts.items())] == [
        (True, ("first", "second")),
        (True, ("its own",)),
    ]
    graded.read_runs()
    assert graded.count_trials(TEST, Grading(trials=2)).passed == 2


@pytest.mark.parametrize(
    ("error", "trouble", "not_judged"),
    [
        (Refused("it is empty"), "it is empty", False),
        (Unjudged("a test is skipped"), "a test is skipped", True),
        (KeyError(7), "an error in the grader, not in the submission: KeyError: 7", True),
        (OSError("odd"), "an error in the grader, not in the submission: OSError: odd", True),
    ],
)
def test_first_error_becomes_the_trouble_and_only_a_refusal_is_the_submissions_fault(
    graded, error, trouble, not_judged
):
    for each in (error, Refused("a later error")):
        with graded.errors_as_trouble():
            raise each
    assert (graded.trouble, graded.not_judged) == (trouble, not_judged)
    assert "a later error" in (graded.folder / "trouble.log").read_text()


@pytest.mark.parametrize("error", [GradingError("no policy"), OSError(errno.ENOSPC, "the disk is full")])
def test_error_of_the_grading_or_the_machine_is_blamed_on_no_submission(graded, error):
    with pytest.raises(type(error)), graded.errors_as_trouble():
        raise error
    assert not graded.trouble


def test_block_has_the_trials_left_that_are_neither_judged_nor_put_off(graded):
    graded.add("trials", record(0))
    keys = [TrialKey(TEST, trial) for trial in range(3)]
    assert Block(graded, "trials", keys, busy={keys[1]}).left == keys[2:]
