"""Tests of Moodle's statuses: lateness stays with the graded file, and unknown words are asked about."""

import csv
import io
from datetime import datetime
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.platforms.moodle_statuses import LANGUAGES
from labgrade.students.roster import Roster
from support.course.late_course import answer, corrected_upload
from support.course.small_course import PASSES, POLICY, SmallCourse
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

ENGLISH = "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
JAPANESE = "ID,フルネーム,ステータス,評点,最大評点,最終更新日時 (提出),最終更新日時 (評定)"
FINNISH = "Tunniste,Koko nimi,Tila,Arvosana,Enimmäisarvosana,Muokattu (palautus),Muokattu (arvosana)"
IN_TIME, LATE = "Submitted for grading", "Submitted for grading - 2 days late"
EXTENSION = "Extension granted until: Monday, 21 December 2026, 11:59 PM"
FILE = "in/Ada Bos_70_assignsubmission_file/raft.py"


def worksheet(status: str, day: int = 18, header: str = ENGLISH, name: str = "Ada Bos") -> str:
    time = f"{day}. joulukuuta 2026, 9.15" if header == FINNISH else f"{day} December 2026, 9:15 AM"
    text = io.StringIO()
    csv.writer(text).writerow(["Participant 70", name, status, "", "10", time, "-"])
    return f"{header}\n{text.getvalue()}"


def grade(course: SmallCourse, table: str, *options: str, code: str = PASSES) -> str:
    course.write(FILE, code)
    course.write("class.csv", table)
    return course.grade("--roster", "class.csv", *options)


def pass_list(course: SmallCourse, table: str) -> str:
    course.write("class.csv", table)
    return course.run("return", "out", "--roster", "class.csv")


def set_day(course: SmallCourse, day: int) -> None:
    course.now = datetime(2026, 12, day, 18).timestamp()


def score(course: SmallCourse) -> str | None:
    return course.upload(score=2).get("Participant 70")


# -- lateness --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("cell", "status", "late"),
    [
        ("Submitted for grading - Graded - resubmitted -  -  - ", "submitted", False),
        ("Submitted for grading - 1 sec late - Submission changes not allowed - Graded", "submitted", True),
        (f"Submitted for grading - 1 year 3 days late - In review - {EXTENSION}", "submitted", True),
        (f"Submitted for grading - {EXTENSION}", "submitted", False),
        ("Submitted for grading - Extension granted until: 21/12/26 - 23:59", "submitted", False),
        ("Draft (not submitted) - 5 mins late", "draft", True),
        ("Reopened - 6 days late - Graded", "reopened", None),
        ("Reopened - Graded", "reopened", None),
        ("No submission - Assignment is overdue by: 2 days", "no submission", None),
        (EXTENSION, "", None),  # of an assignment that takes no files
        ("Palautettu - 2 päivää myöhässä", "unknown", None),
    ],
)
def test_status_and_lateness_are_read(cell: str, status: str, late: bool | None) -> None:
    (student,) = Roster(worksheet(cell).encode(), "class.csv").students
    assert (student.status, student.delay and student.delay.is_late) == (status, late)


def test_state_of_a_marking_workflow_is_no_status() -> None:
    table = "Identifier,Full name,Status,Grade,Marking workflow state\nParticipant 70,Ada Bos,In review,,In review\n"
    assert Roster(table.encode(), "class.csv").students[0].status == ""


def labs_score(course: SmallCourse) -> str | None:
    """Ada's score, even if her attempt gets no row in the upload."""
    g = course.grades()["Ada_Bos_70"]
    return None if g["withheld"] else f"{g['score']:g}"


@pytest.mark.parametrize(("first", "points"), [(IN_TIME, "10"), (LATE, "5")])
def test_file_keeps_its_lateness_whatever_follows(course: SmallCourse, first: str, points: str) -> None:
    grade(course, worksheet(first))
    for later in ("Reopened - Graded", "Reopened - 6 days late"):
        for printed in (pass_list(course, worksheet(later, 24)), course.grade(), course.run("regrade", "out", "ada")):
            assert ("questions" in printed, labs_score(course)) == (False, points)
    for later in ("Draft (not submitted) - 6 days late", "No submission - Assignment is overdue by: 6 days"):
        pass_list(course, worksheet(later, 24))
        assert ("questions" in course.run("accept", "out", "ada"), labs_score(course)) == (False, points)
    pass_list(course, "Name,Email\nAda Bos,ada@x.example\n")
    assert course.upload() == {"Ada Bos": points}


@pytest.mark.parametrize("header", [ENGLISH, FINNISH], ids=["known language", "unreadable times"])
def test_late_attempt_counts_only_once_its_file_is_graded(course: SmallCourse, header: str) -> None:
    set_day(course, 18)
    grade(
        course,
        worksheet(IN_TIME, 18, header),
        *["--column=Tila=Status", "--column=Koko nimi=Name"] * (header == FINNISH),
    )
    set_day(course, 24)
    assert "an attempt that is newer than the files" in pass_list(course, worksheet(LATE, 24, header))
    assert labs_score(course) is None
    set_day(course, 25)
    assert "questions" not in grade(course, worksheet(LATE, 25, header), code=f"{PASSES}# better\n")
    assert labs_score(course) == "5"


def test_extension_and_its_withdrawal_change_the_lateness(course: SmallCourse) -> None:
    grade(course, worksheet(LATE))
    assert "questions" not in pass_list(course, worksheet(f"{IN_TIME} - {EXTENSION}"))
    assert labs_score(course) == "10"
    assert "the folder already has this list" in pass_list(course, worksheet(LATE))
    assert labs_score(course) == "10"
    answer(course, "If it is current, run")
    assert "questions" not in pass_list(course, worksheet(LATE))
    assert labs_score(course) == "5"
    assert "questions" not in pass_list(course, worksheet(f"Reopened - {EXTENSION}", 19))
    assert labs_score(course) == "10"


def test_draft_is_late_if_it_is_submitted_late(course: SmallCourse) -> None:
    grade(course, worksheet("Draft (not submitted)"))
    assert "If the student has handed in the same files again" in pass_list(course, worksheet(LATE, 24))
    assert ("questions" in course.run("accept", "out", "ada"), labs_score(course)) == (False, "5")


def test_list_from_before_a_new_file_does_not_settle_its_lateness(course: SmallCourse) -> None:
    set_day(course, 18)
    grade(course, worksheet(IN_TIME))
    set_day(course, 24)
    course.write(FILE, f"{PASSES}# better\n")
    assert "the worksheet shows no new attempt" in course.grade("--roster", "class.csv")
    assert labs_score(course) is None
    assert ("questions" in pass_list(course, worksheet(LATE, 24)), labs_score(course)) == (False, "5")


def test_lateness_from_the_row_of_another_student_is_dropped(course: SmallCourse) -> None:
    course.write("in/ada_bos.py", PASSES)
    course.write("class.csv", "Name,Due,Submitted\nAda Bos,2026-12-20,2026-12-21\nBen Eng,2026-12-20,2026-12-20\n")
    course.grade("--roster", "class.csv")
    course.run("assign", "out", "ada", "Ben Eng")
    assert corrected_upload(course) == {"Ben Eng": "10"}


def test_reopened_attempt_of_unknown_lateness_has_no_score(course: SmallCourse) -> None:
    assert "has no score yet: no class list shows when" in grade(course, worksheet("Reopened - Graded"))
    assert labs_score(course) is None
    assert ("questions" in course.run("return", "out", "--late", "ada"), labs_score(course)) == (False, "5")


@pytest.mark.parametrize(
    ("option", "points", "later", "later_points"), [("--on-time", "10", LATE, "5"), ("--late", "5", IN_TIME, "10")]
)
def test_decision_about_a_reopened_attempt_ends_with_the_next_file(
    course: SmallCourse, option: str, points: str, later: str, later_points: str
) -> None:
    printed = grade(course, worksheet(f"Reopened - {EXTENSION}"), option, "ada")
    assert ("questions" in printed, labs_score(course)) == (False, points)
    printed = grade(course, worksheet(later, 24), code=f"{PASSES}# better\n")
    assert ("questions" in printed, labs_score(course)) == (False, later_points)


def test_reopened_attempt_needs_no_answer_without_a_penalty(course: SmallCourse) -> None:
    course.write("policy.toml", POLICY.replace("0.5", "0"))
    assert ("questions" in grade(course, worksheet("Reopened - 6 days late")), labs_score(course)) == (False, "10")


# -- languages -------------------------------------------------------------------------------------------------------


def test_manual_lists_the_languages() -> None:
    *others, last = LANGUAGES
    page = " ".join((REPOSITORY / "docs/class-lists.md").read_text().split())
    assert f"{', '.join(others)} and {last}" in page


def test_japanese_worksheet_is_read(course: SmallCourse) -> None:
    printed = grade(course, worksheet("下書き (未提出) - 2 時間 遅く提出", header=JAPANESE))
    assert "the status in Moodle's grading worksheet is 'draft'" in printed
    course.run("accept", "out", "ada")
    assert score(course) == "5"
    assert Path("out/scores.csv").read_text().splitlines()[0].endswith("最終更新日時 (評定)")


def test_worksheet_in_an_unknown_language_gives_no_upload_until_it_is_explained(course: SmallCourse) -> None:
    printed = grade(course, worksheet("Palautettu - 2 päivää myöhässä", header=FINNISH))
    assert "no column was recognised as 'Status'. It may be 'Koko nimi', 'Tila'" in printed
    assert (course.upload(), list(Path("out/feedback").iterdir())) == ({}, [])
    assert "recognised as 'Name'. It may be 'Koko nimi'" in course.run("return", "out", "--column", "tila=status")
    assert "has unknown statuses: 'Palautettu'" in course.run("return", "out", "--column", "Koko nimi=Name")
    assert score(course) is None
    course.run("return", "out", "--status", "Palautettu=submitted")
    assert score(course) == "5"
    printed = grade(course, worksheet("Palautettu", header=FINNISH))  # the folder keeps the meanings
    assert ("questions" in printed, score(course)) == (False, "10")


@pytest.mark.parametrize(
    "table",
    [
        "Identifier,Full name,Grade,Maximum grade,Grade can be changed\nParticipant 70,Ada Bos,,10,Yes\n",
        "Name,Seat,Remarks\nAda Bos,Seat 70,sits in front\n",
        "Name,Term,Number,Phone\nAda Bos,Fall 2026,2026-0123,555-20-2026x\n",
        "Name,Enrolled\nAda Bos,2026-10-01\n",
    ],
)
def test_harmless_columns_raise_no_question(course: SmallCourse, table: str) -> None:
    assert "questions" not in grade(course, table)


@pytest.mark.parametrize(("meaning", "points"), [("Extension", "10"), ("ignore", "5")])
def test_unknown_column_with_dates_holds_back_the_scores(course: SmallCourse, meaning: str, points: str) -> None:
    printed = grade(course, "Name,Due,Submitted,Grace until\nAda Bos,2026-12-20,2026-12-21,2026-12-22\n")
    assert ("class.csv has dates in 'Grace until'" in printed, course.upload()) == (True, {})
    assert "questions" not in course.run("return", "out", "--column", f"Grace until={meaning}")
    assert course.upload() == {"Ada Bos": points}


@pytest.mark.parametrize("date", ["21 Dec 2026", "December 21, 2026 9:15 PM", "21/12/26", "2026年12月21日"])
def test_dates_under_unknown_titles_are_noticed_in_any_form(course: SmallCourse, date: str) -> None:
    assert "has dates in 'Until', 'Came'" in grade(course, f'Name,Until,Came\nAda Bos,"{date}","{date}"\n')


def test_unknown_titles_of_the_scores_and_the_groups_can_be_explained(course: SmallCourse) -> None:
    rows = "Zorb 70,Ada Bos,Submitted,Red,,10\nZorb 71,Ben Eng,Submitted,Red,,10\n"
    course.write("class.csv", f"Ux,Name,Vosk,Grel,Tarn,Tarn mo\n{rows}")
    course.write("in/Red_70_assignsubmission_file/raft.py", PASSES)
    printed = course.grade("--roster", "class.csv")
    assert ("has no student for" in printed, "without a submission" in printed) == (False, False)
    assert "add --column 'TITLE=Score'" in course.run("return", "out", "--column=Vosk=Status", status=2)
    assert "--column 'TITLE=Group'" in course.run("return", "out", "--column=Vosk=Status", "--column=Tarn=Score")
    assert "questions" not in course.run("return", "out", "--column=Grel=Group")
    assert course.upload() == {"Zorb 70": "10", "Zorb 71": "10"}


def test_list_without_a_known_title_can_be_explained(course: SmallCourse) -> None:
    grade(course, "姓名,得分\nAda Bos,\n", "--column", "姓名=Name", "--column", "得分=Score", "--late", "ada")
    assert Path("out/scores.csv").read_text() == "姓名,得分\nAda Bos,5\n"


@pytest.mark.parametrize(
    ("option", "complaint"),
    [
        ("--column=Status", "expected TEXT=MEANING, where TEXT is from the class list and MEANING is one of: Name,"),
        ("--column=Tila=Status", "there is no column titled 'tila'; the titles are Identifier, Full name"),
        ("--status=Palautettu=late", "one of: submitted, draft, reopened, no submission"),
    ],
)
def test_wrong_explanation_is_rejected(course: SmallCourse, option: str, complaint: str) -> None:
    grade(course, worksheet(IN_TIME))
    assert complaint in course.run("return", "out", option, status=2)
    assert not Path("out/decisions.toml").exists()


# -- names -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ["Ada Bos, Jr.", "Bos, Ada", "Bos, Ada, PhD"])
def test_name_appears_as_the_list_has_it(course: SmallCourse, name: str) -> None:
    course.write(f"in/{name}_70_assignsubmission_file/raft.py", PASSES)
    course.write("class.csv", worksheet(IN_TIME, name=name))
    assert f"  {name}  " in course.grade("--roster", "class.csv")
    assert f"({name}): 10 of 10" in course.run("explain", "out", "ada")


def test_file_that_replaces_another_keeps_a_student_with_a_comma(course: SmallCourse) -> None:
    course.write("in/ada_bos.py", "")
    course.write("mail/fixed.py", PASSES)
    course.write("class.csv", 'Name\n"Bos, Ada"\n"Bos, Ben"\n')
    course.grade("--roster", "class.csv")
    course.run("regrade", "out", "ada", "--file", "mail/fixed.py")
    assert course.upload() == {"Bos, Ada": "10"}
