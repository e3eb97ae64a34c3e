"""Moodle's attempts, drafts and reopenings: a score goes only to the attempt whose files have earned it."""

from pathlib import Path

import pytest

from support.course.late_course import MOODLE_FILE, WORKSHEET, answer, assert_outcome, outcome, set_clock
from support.course.late_course import daily as daily
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

BETTER = f"{PASSES}# better"
SUBMITTED, DRAFT, REOPENED = "Submitted for grading", "Draft (not submitted)", "Reopened"
NEWER_ATTEMPT = "an attempt that is newer than the files"


class Moodle:
    """Ada's assignment in December. The deadline is at the end of day 4, and she acts at 11:59."""

    def __init__(self, course):
        self.course = course

    def on(self, day):
        """Let the staff begin its work on the evening of a day."""
        set_clock(self.course, f"2026-12-{day:02} 20:00")
        return self

    def download(self, code):
        folder = f"download{self.course.now}"
        self.course.write(f"{folder}/{MOODLE_FILE}", code)
        return f"{folder}/*"

    def worksheet(self, day, status=SUBMITTED, grade="", graded=None, more=""):
        """`day` is her last change, and `graded` the day of the grade's last change."""
        times = [f'"{each} December 2026, 11:59 AM"' if each else "-" for each in (day, graded)]
        if day and day > 4:
            status += f" - {day - 5} days 12 hours late".replace(" 0 days", "")
        file = f"class{self.course.now}.csv"
        self.course.write(file, f"{WORKSHEET}\nParticipant 11,Ada Bos,{status},{grade},10.00,{','.join(times)}\n{more}")
        return file

    def grade(self, code, *row, **cells):
        return self.course.grade(f"--roster={self.worksheet(*row, **cells)}", files=self.download(code))

    def grade_without_list(self, code):
        return self.course.grade(files=self.download(code))

    def pass_list(self, *row, **cells):
        return self.course.run("return", "out", f"--roster={self.worksheet(*row, **cells)}")

    @property
    def row(self):
        return self.course.upload(score=2).get("Participant 11")


@pytest.fixture
def moodle(daily):
    return Moodle(daily)


@pytest.mark.parametrize(
    "reopening",
    [None, (3, REOPENED), (3, REOPENED, "", 3), (1, DRAFT, "10.00", 2)],
    ids=["unseen", "new attempt", "new attempt with feedback", "reverted to a draft"],
)
def test_only_new_files_get_a_row_after_a_reopening(moodle, course, reopening):
    moodle.on(1).grade(PASSES, 1)
    if reopening:
        assert "questions" not in moodle.on(3).pass_list(*reopening)
        assert moodle.row is None
        assert Path("out/feedback.zip").exists() == (DRAFT in reopening)  # there, the page explains the grade
    cells = reopening[2:] if reopening else ()
    assert NEWER_ATTEMPT in moodle.on(5).pass_list(5, SUBMITTED, *cells)
    assert moodle.row is None
    answer(course, "Download the submissions again", SUBMISSIONS=moodle.download(BETTER))
    if any(cells[:1]):  # the penalty would lower the grade
        assert moodle.row is None
        answer(course, "To upload the lab's score")
    assert moodle.row == "9"


@pytest.mark.parametrize("downloads_again", [False, True])
def test_same_files_in_a_late_attempt_stay_on_time(moodle, course, downloads_again):
    moodle.on(1).grade(PASSES, 1)
    if downloads_again:
        moodle.on(6).grade(PASSES, 6)
    else:
        moodle.on(6).pass_list(6)
        answer(course, "If the student has handed in the same files again")
    assert moodle.row == "10"


def test_correction_does_not_stand_for_the_files_of_a_new_attempt(moodle, course):
    moodle.on(1).grade(FAILS, 1)
    moodle.on(3).pass_list(3)
    course.write("repaired.py", PASSES)
    assert NEWER_ATTEMPT in course.run("regrade", "out", "ada", "--file=repaired.py")


@pytest.mark.parametrize("row", [(1,), (2, REOPENED), (None, "No submission")])
def test_new_files_wait_for_a_worksheet_that_describes_them(moodle, course, row):
    moodle.on(1).grade(FAILS, 1)
    moodle.on(2).pass_list(*row)
    assert "--roster FILE" in moodle.on(6).grade_without_list(PASSES).partition("questions:")[2]
    assert moodle.row is None
    assert "questions" not in moodle.pass_list(6)
    assert moodle.row == "7"


def test_old_downloads_change_nothing(moodle, course):
    old = moodle.on(1).download(FAILS), moodle.worksheet(1)
    moodle.on(6).grade(PASSES, 6)
    assert "questions" not in course.grade(f"--roster={old[1]}", files=old[0])
    assert moodle.row == "7"


@pytest.mark.parametrize(
    ("first", "second", "grade", "is_kept", "row"),
    [
        (PASSES, FAILS, "10.00", False, None),
        (PASSES, BETTER, "7.00", True, None),
        (FAILS, PASSES, "7.00", False, None),
        (FAILS, PASSES, "0.00", False, "10"),
    ],
    ids=["lower", "kept", "a colleague's grade", "higher than the lab's own"],
)
def test_edit_after_grading_only_raises_the_labs_own_score_unasked(moodle, first, second, grade, is_kept, row):
    moodle.on(1).grade(first, 1)
    moodle.on(2).pass_list(1, grade=grade, graded=2)
    assert ("questions" in moodle.on(3).grade(second, 3, grade=grade, graded=2)) == (not (row or is_kept))
    assert moodle.row == row


@pytest.mark.parametrize(
    ("row", "expected"),
    [((3,), 10), ((3, SUBMITTED, "", 4), "the gradebook has no grade")],
    ids=["new attempt", "cleared"],
)
def test_kept_grade_belongs_to_its_attempt(moodle, course, row, expected):
    moodle.on(2).grade(PASSES, 1, grade="7.00", graded=2)
    course.run("keep", "out", "ada")
    moodle.on(4).grade(BETTER, *row)
    assert_outcome(course, expected)
    assert moodle.row == ("10" if expected == 10 else None)


@pytest.mark.parametrize(("graded", "row"), [(2, None), (None, "10")], ids=["cleared", "skipped by the import"])
def test_empty_grade_was_cleared_only_if_it_has_a_time(moodle, course, graded, row):
    ben = 'Participant 12,Ben Eng,Submitted for grading,{},10.00,"1 December 2026, 9:00 AM",-'
    moodle.on(1)
    course.write(f"download{course.now}/Ben Eng_12_assignsubmission_file/raft.py", BETTER)
    moodle.grade(PASSES, 1, more=ben.format(""))
    assert ("may have cleared" in moodle.on(3).pass_list(1, graded=graded, more=ben.format("10.00"))) == (not row)
    assert moodle.row == row


@pytest.mark.parametrize(
    ("first", "second", "is_new"),
    [
        ("1 December 2026, 11:59 AM", "Dienstag, 1. Dezember 2026, 11:59", False),
        ("1. joulukuuta 2026, 11.59", "3. joulukuuta 2026, 11.59", True),
    ],
)
def test_attempts_are_told_apart_in_any_language(moodle, course, first, second, is_new):
    files = moodle.on(1).download(PASSES)
    for day, time in (1, first), (3, second):
        moodle.on(day)
        course.write("class.csv", f'{WORKSHEET}\nParticipant 11,Ada Bos,{SUBMITTED},,10,"{time}",-')
        printed = course.grade("--roster=class.csv", files=files)
    assert (NEWER_ATTEMPT in printed) == is_new


# --- reopened attempts ---


def test_corrected_score_goes_to_a_reopened_attempt_only_by_name_and_only_once(moodle, course):
    note = "has not been in the upload"
    moodle.on(1).grade(PASSES, 1)
    assert note not in moodle.on(2).pass_list(2, REOPENED)
    course.run("accept", "out", "--listed")
    assert f"score of 9 {note}" in course.run("return", "out", "--late=ada=2")
    assert moodle.row is None
    answer(course, "put it on the reopened attempt")
    assert moodle.row == "9"
    assert note not in moodle.on(3).pass_list(3, REOPENED)
    assert moodle.row is None


def test_delay_of_a_reopened_row_is_about_no_file(moodle, course):
    moodle.on(5).grade(PASSES, 5)
    assert "questions" not in moodle.on(9).grade(PASSES, 9, REOPENED)
    assert outcome(course) == 9


def test_reopened_attempt_without_an_earlier_worksheet_has_no_time(moodle, course):
    assert "no class list shows when" in moodle.on(9).grade(PASSES, 9, REOPENED)
    answer(course, "To count the work as on time")
    assert (outcome(course), moodle.row) == (10, None)
    moodle.on(12).grade(BETTER, 12)
    assert moodle.row == "5"


# --- drafts ---


@pytest.mark.parametrize(("purpose", "row"), [("To count these files", "9"), ("To leave them out", None)])
def test_draft_waits_for_an_answer_or_for_its_submission(moodle, course, purpose, row):
    moodle.on(5)
    course.write(f"download{course.now}/Ben Eng_12_assignsubmission_file/raft.py", BETTER)
    ben = 'Participant 12,Ben Eng,Submitted for grading,,10.00,"1 December 2026, 9:00 AM",-'
    assert "is 'draft'" in moodle.grade(PASSES, 5, DRAFT, more=ben)
    assert moodle.row is None
    assert "questions" not in answer(course, purpose)
    assert moodle.row == row
    moodle.on(6).grade(PASSES, 6, more=ben)
    assert course.scores()["Ada_Bos_11"] == (9 if row else 7)  # an accepted draft keeps its time


@pytest.mark.parametrize("downloads_again", [False, True])
@pytest.mark.parametrize(("purpose", "score"), [("To grade it", 5), ("To stay with the earlier files", 0)])
def test_draft_that_earlier_files_have_replaced_is_a_question_once_it_is_submitted(
    moodle, course, downloads_again, purpose, score
):
    moodle.on(1).grade(FAILS, 1)
    moodle.on(6).grade(PASSES, 6, DRAFT)
    assert "questions" not in answer(course, "To count the earlier files")
    assert (outcome(course), moodle.row) == (0, None)

    printed = moodle.on(8).grade(PASSES, 8) if downloads_again else moodle.on(8).pass_list(8)
    assert "a draft, which the student has submitted since" in printed
    assert moodle.row is None
    answer(course, purpose)
    if not downloads_again:  # she may have changed the draft
        answer(course, "If the student has handed in the same files again")
    assert (outcome(course), moodle.row) == (score, str(score))


def test_earlier_files_that_the_staff_chooses_keep_their_time(moodle, course):
    first = moodle.on(1).download(PASSES)
    course.grade(f"--roster={moodle.worksheet(1)}", files=first)
    moodle.on(6).grade(FAILS, 6)
    assert "questions" not in course.follow(f"regrade out ada --file {first}")
    assert moodle.row == "10"


def test_extension_ends_the_staffs_hours(moodle, course):
    moodle.on(6).grade(PASSES, 6)
    course.run("return", "out", "--late=ada=2")
    status = f'"{SUBMITTED} - Extension granted until: 7 December 2026, 9:00 AM"'
    course.write("class.csv", f'{WORKSHEET}\nParticipant 11,Ada Bos,{status},,10.00,"6 December 2026, 11:59 AM",-')
    course.run("return", "out", "--roster=class.csv")
    assert moodle.row == "10"
