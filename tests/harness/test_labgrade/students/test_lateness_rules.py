"""Unit tests of the rules by which the grader decides whether a submission is late."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from labgrade.platforms.common import HandedInFile
from labgrade.platforms.gradescope import Receipt
from labgrade.students.autograder_timing import timing_on_gradescope
from labgrade.students.lateness import (
    questions_about_lateness,
    why_lateness_is_open,
    with_decision,
    with_lateness,
)
from labgrade.students.matches import Match, Matches
from labgrade.students.student import Student
from labgrade.submissions.export_names import parse_name
from labgrade.submissions.submission import Timing, unexamined

DUE = datetime(2026, 12, 1, 23, 59)  # without a zone
DAY_BEFORE, SAME_DAY, TWO_DAYS_LATER = (datetime(2026, 12, day, 9, 0, tzinfo=UTC) for day in (1, 2, 3))


def submission(file):
    return unexamined("ada", [HandedInFile(Path(file), parse_name(file))])


def from_gradescope(time=None):
    return replace(submission("submission_7"), receipt=Receipt("7", (), time))


MAILED = submission("ada.py")
MOODLE = submission("Ada Bos_12_assignsubmission_file_raft.py")
CANVAS = submission("bosada_11_5001_raft.py")
CANVAS_LATE = submission("bosada_LATE_11_5001_raft.py")


def row(late=None, name="Ada Bos", **fields):
    return Student(0, name, (), "", "", late, **fields)


def timed(s, late, time="Monday", students=("ada bos",), is_decided=False):
    """Return a submission that keeps a timing from an earlier class list."""
    return replace(s, late=late, known_timing=Timing(late, time, students, is_decided))


def late(s):
    return replace(s, late=True)


@pytest.mark.parametrize(
    ("s", "rows", "is_late"),
    [
        # the staff's decision, then the class list, then Canvas's mark
        (MAILED, [row()], False),
        (CANVAS_LATE, [row()], True),
        (CANVAS_LATE, [row(False)], False),
        (CANVAS, [row(True)], True),
        (CANVAS_LATE.deciding(late=False), [row(True)], False),
        (MAILED.deciding(late=True), [row(False)], True),
        # a later attempt does not make the graded files late, but an extension makes them punctual
        (timed(MAILED, False), [row(True, time="Friday")], False),
        (timed(MAILED, False, time=""), [row(True)], False),
        (timed(MAILED, False), [row(True, time="Monday")], True),
        (timed(MAILED, True), [row(False, time="Friday")], False),
        (timed(MAILED, True), [row()], True),
        # a timing belongs to its students
        (timed(MAILED, True), [row(name="Bos, Ada")], True),
        (timed(MAILED, True), [row(name="Ben Eng")], False),
        (timed(MAILED, True, students=("bos",)), [row(name_cell="Bos")], True),
        # Gradescope's time counts before the row's, and a row about another attempt does not count
        (from_gradescope(TWO_DAYS_LATER), [row(False, deadlines=(DUE,))], True),
        (from_gradescope(DAY_BEFORE), [row(True, deadlines=(DUE,))], False),
        (from_gradescope(DAY_BEFORE), [row(True)], True),
        (from_gradescope(), [row(True, deadlines=(DUE,), submission="7")], True),
        (from_gradescope(), [row(True, submission="8")], False),
        (MAILED, [row(True, submission="8")], True),
    ],
)
def test_lateness_comes_from_the_most_reliable_source(s, rows, is_late):
    assert with_lateness(s, rows).late is is_late


@pytest.mark.parametrize(
    ("s", "student", "kept"),
    [
        (MAILED, row(True, time="Friday"), (True, "Friday")),
        (MAILED, row(), None),
        (MAILED, row(True, status="draft"), None),
        (MAILED.deciding(answered_status="draft"), row(True, status="draft"), (True, "")),
        (replace(MAILED, is_newer_than_list=True), row(False), None),
        (timed(MAILED, True), row(True, time="Friday"), (True, "Friday")),
        (timed(MAILED, False), row(False, time="Friday"), (False, "Friday")),
    ],
)
def test_timing_is_kept_only_if_it_cannot_change(s, student, kept):
    assert with_lateness(s, [student]).known_timing == (kept and Timing(*kept, ("ada bos",)))


@pytest.mark.parametrize(
    ("before", "student", "is_late", "decision"),
    [
        (None, row(True), True, True),
        (None, row(True), False, False),
        (False, row(True), True, None),  # it ends the earlier decision
        (True, row(True), False, False),
        (True, row(status="reopened"), False, False),  # the class list does not agree: it does not tell
        (None, row(), True, True),
        (None, row(False, status="reopened"), True, True),
    ],
)
def test_staffs_decision_is_stored_unless_it_only_undoes_another(before, student, is_late, decision):
    decided = with_decision(MAILED.deciding(late=before), [student], is_late)
    assert (decided.late, decided.decisions.late) == (is_late, decision)


@pytest.mark.parametrize("is_late", [False, True])
def test_decision_about_a_reopened_attempt_holds_only_for_the_present_files(is_late):
    decided = with_decision(MOODLE, [row(status="reopened")], is_late)
    assert (decided.late, decided.decisions.late) == (is_late, None)
    assert decided.known_timing == Timing(is_late, "", ("ada bos",), is_decided=True)


UNREAD_DUE = {"unread_deadlines": ("'Friday' under Due",)}
UNREAD_TIME = {"unread_times": ("'noon' under Submitted",)}
WITHOUT_ZONE = {"deadlines": (DUE,), "has_due_date": True}


@pytest.mark.parametrize(
    ("s", "student", "question"),
    [
        (MAILED, row(), ""),
        # an unread cell matters only if it can change the lateness
        (MAILED, row(**UNREAD_DUE), ""),
        (MAILED, row(**UNREAD_TIME), ""),
        (MAILED, row(time="noon", **UNREAD_DUE), "'Friday' under Due. Write a date like 2026-12-31 23:59 or"),
        (MAILED, row(**UNREAD_DUE, **UNREAD_TIME), "'Friday' under Due, 'noon' under Submitted"),
        (MAILED, row(deadlines=(DUE,), **UNREAD_TIME), "'noon' under Submitted"),
        (from_gradescope(), row(**UNREAD_DUE), "Write a date like 2026-12-31 23:59 -05:00"),
        (MAILED, row(False, time="noon", **UNREAD_DUE), ""),
        (late(MAILED), row(True, **UNREAD_DUE), "'Friday' under Due"),
        (timed(MAILED, True), row(**UNREAD_DUE), "'Friday' under Due"),
        (CANVAS, row(time="noon", **UNREAD_DUE), ""),
        (CANVAS_LATE, row(**UNREAD_DUE), "'Friday' under Due"),
        (CANVAS_LATE.deciding(late=True), row(**UNREAD_DUE), ""),
        (timed(CANVAS_LATE, True, is_decided=True), row(**UNREAD_DUE), ""),
        # the row is about other files
        (MOODLE, row(status="reopened"), "the attempt was reopened"),
        (timed(MOODLE, False), row(status="reopened"), ""),
        (from_gradescope(), row(True, submission="8"), "the class list describes a different attempt"),
        (from_gradescope(), row(True, submission="7"), ""),
        (from_gradescope(), row(), ""),
        (MAILED, row(submission="8"), ""),
        # the deadline's zone decides
        (from_gradescope(SAME_DAY), row(**WITHOUT_ZONE), "with their time zone"),
        (from_gradescope(TWO_DAYS_LATER), row(**WITHOUT_ZONE), ""),
        (from_gradescope(SAME_DAY), row(), ""),
        (from_gradescope(), row(**WITHOUT_ZONE), ""),
        (MAILED, row(time="2026-12-02 09:00Z", **WITHOUT_ZONE), "with their time zone"),
        (MAILED, row(**WITHOUT_ZONE), ""),
    ],
)
def test_score_is_held_back_only_if_its_lateness_is_open(s, student, question):
    asked = why_lateness_is_open(s, [student], "out")
    assert question in asked
    assert bool(asked) == bool(question)


@pytest.mark.parametrize(
    ("student", "needs_zone"),
    [
        (row(time="2026-12-02 09:00Z", deadlines=(DUE,)), True),
        (row(True, time="2026-12-02 09:00Z", deadlines=(DUE,)), False),
        (row(time="2026-12-02 09:00Z"), False),
        (row(time="noon", deadlines=(DUE,)), False),
    ],
)
def test_row_needs_a_zone_if_it_has_both_times_and_no_verdict(student, needs_zone):
    assert student.needs_zone is needs_zone


CHOSEN = {"overruled": ("another attempt",)}


@pytest.mark.parametrize(
    ("s", "rows", "question"),
    [
        # a late submission may have been in time
        (late(MOODLE), [row(True)], ""),
        (replace(CANVAS_LATE, has_punctual_solution=True), [row()], "that is graded arrived on time"),
        (replace(CANVAS, has_punctual_solution=True), [row()], ""),
        (replace(CANVAS_LATE, has_punctual_solution=True).deciding(late=True), [row()], ""),
        (late(MOODLE).deciding(rejected=("a version",)), [row(True)], "the staff has chosen one of its attempts"),
        (late(MOODLE).deciding(**CHOSEN), [row(True)], "the staff has chosen one of its attempts"),
        (replace(late(MOODLE), path=Path("mailed.py")).deciding(**CHOSEN), [row(True)], ""),
        (late(MOODLE).deciding(assigned="Ada"), [row(True)], "it was assigned to its student"),
        (CANVAS_LATE.deciding(assigned="Ada", rejected=("a version",)), [row()], ""),
        (late(MAILED), [row(True), row(False, "Ben Eng")], "the class list says that Ben Eng was on time"),
        (CANVAS_LATE, [row(has_extension=True)], "Ada Bos has an extension"),
        (CANVAS_LATE, [row(True, has_extension=True)], ""),
        (timed(CANVAS_LATE, True), [row(has_extension=True)], "Ada Bos has an extension"),
        (timed(CANVAS_LATE, True, is_decided=True), [row(has_extension=True)], ""),
        # a punctual submission may have been late
        (replace(MOODLE, is_newer_than_list=True), [row(False)], "is newer than the class list"),
        (replace(MOODLE, is_newer_than_list=True), [row()], ""),
        (timed(MOODLE, False), [row(True, time="Friday")], "the class list has a late attempt now"),
        (timed(MOODLE, False), [row(True, time="Friday", status="draft")], ""),
        (timed(MOODLE, False).deciding(**CHOSEN), [row(True, time="Friday")], ""),
        (MAILED, [row(has_due_date=True)], "has no time of submission"),
        (MAILED, [row(status="no submission")], "has no time of submission"),
        (MAILED, [row(False, has_due_date=True)], ""),
        (timed(MAILED, False), [row(has_due_date=True)], ""),
        (CANVAS, [row(has_due_date=True)], ""),
        (MAILED, [row()], ""),
        (from_gradescope(SAME_DAY), [row()], "Gradescope's export has no due date"),
    ],
)
def test_staff_is_asked_if_a_lateness_may_be_wrong(s, rows, question):
    asked = list(questions_about_lateness([s], Matches({"ada": Match("team", rows, rows)}), 0.5, "out"))
    assert [question in text for text in asked] == ([True] if question else [])


@pytest.mark.parametrize(
    ("extensions", "is_late"), [([], True), ([None], True), ([2], True), ([4, None], False), ([2, 5], False)]
)
def test_autograder_uses_the_latest_deadline_of_a_group(tmp_path, extensions, is_late):
    users = [{"assignment": {"due_date": day and f"2026-12-0{day}T12:00Z"}} for day in extensions]
    metadata = {"created_at": "2026-12-03T12:00Z", "assignment": {"due_date": "2026-12-01T12:00Z"}, "users": users}
    (tmp_path / "metadata.json").write_text(json.dumps(metadata))
    assert timing_on_gradescope(tmp_path / "metadata.json").delay.is_late is is_late


def test_submission_without_dates_is_on_time_in_the_autograder(tmp_path):
    assert timing_on_gradescope(tmp_path / "missing.json").delay.is_late is False
