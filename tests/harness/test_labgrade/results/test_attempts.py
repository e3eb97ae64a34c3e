"""Moodle's attempts, drafts and reopenings: a score goes only to the attempt whose files have earned it."""

import pytest

from support.course.late_course import (
    DUE,
    MOODLE_FILE,
    WORKSHEET,
    answer,
    assert_outcome,
    outcome,
    set_clock,
    set_policy,
)
from support.course.late_course import daily as daily
from support.course.small_course import FAILS, PASSES, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

BETTER = f"{PASSES}# better"
SUBMITTED, DRAFT, REOPENED = "Submitted for grading", "Draft (not submitted)", "Reopened"
NEWER_ATTEMPT = "an attempt that is newer than the files"
NO_NEW_ATTEMPT = "the files have changed, but the worksheet shows no new attempt"
OLD_LIST = "the files are newer than the class list"


class Moodle:
    """Ada's assignment in December. The deadline is at the end of day 4, and she acts at 11:59."""

    def __init__(self, course):
        self.course = course

    def on(self, day, clock="20:00"):
        """Let the staff begin its work on a day, usually in the evening."""
        set_clock(self.course, f"2026-12-{day:02} {clock}")
        return self

    def download(self, code):
        folder = f"download{self.course.now}"
        self.course.write(f"{folder}/{MOODLE_FILE}", code)
        return f"{folder}/*"

    def bens_file(self, code=BETTER):
        """Put a file into the next download."""
        self.course.write(f"download{self.course.now}/Ben Eng_12_assignsubmission_file/raft.py", code)

    def worksheet(self, day, status=SUBMITTED, grade="", graded=None, more=""):
        """`day` is her last change, and `graded` the day of the grade's last change."""
        times = [f'"{each} December 2026, 11:59 AM"' if each else "-" for each in (day, graded)]
        if day and day > 4:
            status += f" - {day - 5} days 12 hours late".replace(" 0 days", "")
        file = f"class{self.course.now}.csv"
        self.course.write(file, f"{WORKSHEET}\nParticipant 11,Ada Bos,{status},{grade},10.00,{','.join(times)}\n{more}")
        return file

    def worksheet_with(self, status, modified):
        """A worksheet with Ada's cells as they are given."""
        file = f"class{self.course.now}.csv"
        self.course.write(file, f'{WORKSHEET}\nParticipant 11,Ada Bos,"{status}",,10.00,"{modified}",-')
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


def assert_outcome_of_ada(course, expected):
    course.run("remove", "out", "Ben_Eng_12")
    assert_outcome(course, expected)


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
        assert course.feedback_zip() == []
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


def test_last_download_again_does_not_show_the_files_of_a_new_attempt(moodle, course):
    files = moodle.on(1).download(PASSES)
    course.grade(f"--roster={moodle.worksheet(1)}", files=files)
    assert NEWER_ATTEMPT in course.grade(f"--roster={moodle.on(6).worksheet(6)}", files=files)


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
    assert read_scores() == {}
    assert "questions" not in moodle.pass_list(6)
    assert moodle.row == "7"


def test_old_download_with_its_worksheet_is_a_question(moodle, course):
    old = moodle.on(1).download(FAILS), moodle.worksheet(1)
    moodle.on(6).grade(PASSES, 6)
    assert "show that it is an old download" in course.grade(f"--roster={old[1]}", files=old[0])
    assert outcome(course) == NO_NEW_ATTEMPT
    assert "questions" not in answer(course, "If it is an old download")
    assert moodle.row == "7"


@pytest.mark.parametrize(
    ("first", "second", "grade", "row"),
    [
        (PASSES, FAILS, "10.00", None),
        (PASSES, BETTER, "7.00", None),
        (FAILS, PASSES, "7.00", None),
        (FAILS, PASSES, "0.00", "10"),
    ],
    ids=["lower", "same score", "a colleague's grade", "higher than the lab's own"],
)
def test_edit_after_grading_only_raises_the_labs_own_score_unasked(moodle, first, second, grade, row):
    moodle.on(1).grade(first, 1)
    moodle.on(2).pass_list(1, grade=grade, graded=2)
    assert ("questions" in moodle.on(3).grade(second, 3, grade=grade, graded=2)) == (not row)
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
    moodle.bens_file()
    moodle.grade(PASSES, 1, more=ben.format(""))
    assert ("may have cleared" in moodle.on(3).pass_list(1, graded=graded, more=ben.format("10.00"))) == (not row)
    assert moodle.row == row


@pytest.mark.parametrize(
    ("first", "second", "is_new"),
    [
        ("1 December 2026, 11:59 AM", "Dienstag, 1. Dezember 2026, 11:59", False),
        ("1. joulukuuta 2026, 11.59", "3. joulukuuta 2026, 11.59", True),
        ("1. joulukuuta 2026, 11.59", "1. joulukuuta 2026, 11.59", False),
        ("1. joulukuuta 2026, 11.59", "3 December 2026, 11:59 AM", True),
        ("1 December 2026, 11:59 AM", "3. joulukuuta 2026, 11.59", True),
    ],
)
def test_attempts_are_told_apart_in_any_language(moodle, course, first, second, is_new):
    files = moodle.on(1).download(PASSES)
    for day, cell in (1, first), (3, second):
        printed = course.grade(f"--roster={moodle.on(day).worksheet_with(SUBMITTED, cell)}", files=files)
    assert (NEWER_ATTEMPT in printed) == is_new


# --- files and worksheets from different moments ---


@pytest.mark.parametrize(
    ("downloaded", "modified", "due", "zone", "expected"),
    [
        ("01:00", "2:00 AM", DUE, "", NEWER_ATTEMPT),
        ("01:00", "2:00 AM", "", "America/New_York", NEWER_ATTEMPT),
        ("01:00", "8:00 AM", DUE, "Europe/Oslo", NEWER_ATTEMPT),
        ("01:55", "2:00 AM", DUE, "", 9),
        ("05:00", "8:00 AM", DUE, "", NEWER_ATTEMPT),
        ("05:00", "8:00 AM", "", "", NEWER_ATTEMPT),
        ("19:55", "8:00 AM", "", "", 9),
    ],
    ids=["due's zone", "named zone", "eastern zone", "time of upload", "unknown zone", "no due", "one session"],
)
def test_late_attempt_is_compared_with_the_files_in_the_worksheets_zone(
    moodle, course, downloaded, modified, due, zone, expected
):
    """Ada hands in at 02:00 on the clock of the deadline."""
    set_policy(course, due, zone)
    moodle.on(5, downloaded).grade_without_list(PASSES)
    worksheet = moodle.on(5).worksheet_with(f"{SUBMITTED} - 2 hours 1 min late", f"5 December 2026, {modified}")
    course.run("return", "out", f"--roster={worksheet}")
    assert_outcome(course, expected)


@pytest.mark.parametrize(("day", "expected"), [(2, 10), (4, NEWER_ATTEMPT)])
def test_punctual_attempt_is_newer_than_the_files_only_if_no_zone_explains_the_gap(moodle, course, day, expected):
    moodle.on(2, "08:00").grade_without_list(PASSES)
    moodle.on(4).pass_list(day)
    assert_outcome(course, expected)


@pytest.mark.parametrize(("clock", "expected"), [("10:30", NEWER_ATTEMPT), ("13:00", 10)])
def test_files_from_the_session_of_an_earlier_worksheet_belong_to_its_attempt(moodle, course, clock, expected):
    moodle.on(2, "10:00").bens_file()
    course.grade(f"--roster={moodle.worksheet(1)}", files=f"download{course.now}/*")
    moodle.on(2, clock).grade_without_list(PASSES)
    moodle.on(2).pass_list(2)
    assert_outcome_of_ada(course, expected)


def test_files_that_change_right_after_a_worksheet_wait_only_for_the_next_one(moodle, course):
    moodle.on(1).grade(FAILS, 1)
    moodle.on(2, "11:30").pass_list(1)
    assert NO_NEW_ATTEMPT in moodle.on(2, "12:00").grade_without_list(PASSES)
    moodle.on(2).pass_list(2)
    assert moodle.row == "10"


@pytest.mark.parametrize(
    ("has_earlier_files", "day", "clock", "expected"),
    [(True, 3, "20:30", 10), (True, 3, "23:00", OLD_LIST), (False, 4, "20:00", 10), (False, 6, "20:00", OLD_LIST)],
)
def test_worksheet_describes_only_files_that_follow_it_soon(moodle, course, has_earlier_files, day, clock, expected):
    if has_earlier_files:
        moodle.on(1).grade(FAILS, 1)
    moodle.on(3).bens_file()
    course.grade(f"--roster={moodle.worksheet(3)}", files=f"download{course.now}/*")
    moodle.on(day, clock).grade_without_list(PASSES)
    assert_outcome_of_ada(course, expected)


@pytest.mark.parametrize(("day", "expected"), [(3, 10), (6, "no class list shows when")])
def test_earlier_files_without_a_worksheet_are_at_most_as_late_as_the_last_attempt(moodle, course, day, expected):
    first = moodle.on(1).download(PASSES)
    course.grade(files=first)
    moodle.on(day).grade(FAILS, day)
    course.follow(f"regrade out ada --file {first}")
    assert_outcome(course, expected)


def test_same_files_are_on_time_if_moodle_takes_their_next_attempt_as_on_time(moodle, course):
    """The staff has postponed the deadline in Moodle, and the worksheet does not show the new one."""
    moodle.on(6).grade(PASSES, 6)
    worksheet = moodle.on(8).worksheet_with(SUBMITTED, "8 December 2026, 11:59 AM")
    course.grade(f"--roster={worksheet}", files=moodle.download(PASSES))
    assert moodle.row == "10"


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


@pytest.mark.parametrize(
    ("submitted", "reopened", "score"),
    [
        (" - Extension granted until: 7 December 2026, 9:00 AM", "", 7),
        ("", " - Extension granted until: 9 December 2026, 9:00 AM", 10),
    ],
    ids=["before", "after"],
)
def test_extension_counts_for_an_attempt_before_and_after_its_reopening(moodle, course, submitted, reopened, score):
    """Without a deadline, "1 day late" would be a question."""
    set_policy(course, due="")
    worksheet = moodle.on(8).worksheet_with(f"{SUBMITTED} - 1 day late{submitted}", "8 December 2026, 9:05 AM")
    course.grade(f"--roster={worksheet}", files=moodle.download(PASSES))
    worksheet = moodle.on(9).worksheet_with(REOPENED + reopened, "9 December 2026, 8:00 AM")
    course.run("return", "out", f"--roster={worksheet}")
    assert outcome(course) == score


# --- drafts ---


@pytest.mark.parametrize(("purpose", "row"), [("To count these files", "9"), ("To leave them out", None)])
def test_draft_waits_for_an_answer_or_for_its_submission(moodle, course, purpose, row):
    moodle.on(5)
    moodle.bens_file()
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


def test_repaired_files_count_in_place_of_a_later_draft(moodle, course):
    moodle.on(1).grade(FAILS, 1)
    course.write("repaired.py", PASSES)
    course.run("regrade", "out", "ada", "--file=repaired.py")
    moodle.on(6).grade(f"{FAILS}# draft", 6, DRAFT)
    answer(course, "To count the earlier files")
    assert outcome(course) == 10


@pytest.mark.parametrize("was_draft", [False, True])
def test_earlier_files_that_the_staff_chooses_keep_their_time(moodle, course, was_draft):
    first = moodle.on(1).download(PASSES)
    if was_draft:
        course.grade(f"--roster={moodle.worksheet(1, DRAFT)}", files=first)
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
