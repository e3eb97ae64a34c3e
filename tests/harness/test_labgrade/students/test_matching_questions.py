"""Tests that the grader believes the platform, asks where it does not know, and that each answer works."""

import re
import shutil
from pathlib import Path

import pytest

from labgrade.students.no_group import means_no_group
from labgrade.submissions.submission import look, take
from support.course.late_course import corrected_upload
from support.course.small_course import FAILS, PASSES, SmallCourse
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

GRADEBOOK = """Student,ID,SIS User ID,SIS Login ID,Section,Raft (4711)
    Points Possible,,,,,100.00
"Bos, Ada",20101,s1,abos,A,
"Eng, Ben",20102,s2,beng,A,
"Fox, Cy",12,s3,cfox,A,
"""
LISTS = ("--roster", "class.csv", "--groups", "teams.csv")


def write_canvas(course: SmallCourse, group: str, cys_group: str = "") -> None:
    """Write a gradebook, and a list of groups in which Ada and Ben are partners."""
    course.write("class.csv", GRADEBOOK)
    rows = f'"Bos, Ada",20101,{group}\n"Eng, Ben",20102,{group}\n"Fox, Cy",12,{cys_group}\n'
    course.write("teams.csv", f"name,canvas_user_id,group_name\n{rows}")


# -- names in Canvas's files -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("group", "start", "score"),
    [
        ("7", "7_LATE", "50"),
        ("7", "7", "100"),
        ("Team_12", "team_12", "100"),
        ("12_3456", "12_3456_LATE", "50"),
        ("🚀", "", "100"),
        ("Solo", "solo", "100"),
    ],
)
def test_group_gets_its_score_and_one_page(course: SmallCourse, group: str, start: str, score: str) -> None:
    write_canvas(course, group)
    course.write(f"in/{start}_20101_880001_raft.py", f"import util\n{PASSES}")
    course.write(f"in/{start}_20101_880002_util.py", "")
    printed = course.grade(*LISTS)
    assert course.upload(key=1) == {"20101": score, "20102": score}
    assert "questions" not in printed
    assert f"\n  Eng, Ben: from Bos, Ada of the group {group!r} (" in printed
    (page,) = course.feedback_zip()
    assert [part for part in page.split("_") if part.isdigit()] == ["20101", "880002"]


@pytest.mark.parametrize(
    "answer", [("return", "out", *LISTS), ("assign", "out", "team_12", "20101")], ids=lambda x: x[0]
)
def test_name_with_two_readings_has_no_score_until_one_is_chosen(course: SmallCourse, answer: tuple[str, ...]) -> None:
    write_canvas(course, "Team_12")
    course.write("in/team_12_20101_880001_raft.py", PASSES)
    printed = course.grade()
    assert "may be from Canvas's user 12 ('team') or from Canvas's user 20101 ('team_12')" in printed
    assert list(course.scores().values()) == [None]
    assert "is from the user 12 or 20101: specify one" in course.run("assign", "out", "team_12", "880001", status=2)
    for printed in (course.run(*answer), course.grade()):
        assert "questions" not in printed
        assert course.upload(key=1) == ({"20101": "100", "20102": "100"} if "return" in answer else {})
        assert course.feedback_zip() == ["team12_20101_880001_feedback.html"]
    assert len(list(Path("out").glob("trials/*/*/*/0*"))) == 1  # no trial ran again


def test_staff_may_correct_its_choice_of_a_reading(course: SmallCourse) -> None:
    course.write("in/team_12_20101_880001_raft.py", PASSES)
    course.grade()
    for user in ("20101", "12"):
        course.run("assign", "out", "team_12", user)
        assert [(g["id"], g["score"]) for g in course.grades().values()] == [(user, 10)]


def test_readings_with_the_same_number_are_chosen_by_their_names(course: SmallCourse) -> None:
    course.write("in/team_2026_2026_880001_raft.py", PASSES)
    assert "with team_2026 or team_2026_2026 as USER" in course.grade()
    course.run("assign", "out", "team_2026", "2026", status=2)
    course.run("assign", "out", "team_2026", "team_2026_2026")
    assert course.feedback_zip() == ["team2026_2026_880001_feedback.html"]


def test_assign_answers_the_second_question_about_a_name_too(course: SmallCourse) -> None:
    course.write("class.csv", GRADEBOOK)
    course.write("in/team_12_20101_880001_raft.py", PASSES)
    assert "may be from" in course.grade("--roster", "class.csv")
    assert "team_12: no score\n" in course.run("explain", "out", "team_12")
    assert "the file is not named after the student" in course.run("assign", "out", "team_12", "Ada Bos")
    assert "questions" not in course.run("assign", "out", "team_12", "Ada Bos")
    assert course.upload(key=1) == {"20101": "100"}


@pytest.mark.parametrize("number", [880000, 880002])
def test_files_become_one_submission_when_the_class_list_reads_them(course: SmallCourse, number: int) -> None:
    write_canvas(course, "7")
    course.write("in/7_20101_880001_raft.py", f"import util\n{PASSES}")
    course.write(f"in/7_20101_{number}_util.py", "")
    course.grade()
    assert "has changed which files belong together" in course.run("return", "out", *LISTS)
    assert course.upload() == {}
    for printed in (course.grade(), course.run("return", "out")):
        assert "questions" not in printed
        assert course.upload(key=1) == {"20101": "100", "20102": "100"}


def test_file_that_fits_two_real_groups_goes_to_the_one_that_the_staff_names(course: SmallCourse) -> None:
    """Cy's own file lies beside it, and keeps its score."""
    write_canvas(course, "Team_12", "Team")
    course.write("in/team_12_20101_880001_raft.py", PASSES)
    course.write("in/team_12_870001_raft.py", FAILS)
    assert "may be from" in course.grade(*LISTS)
    assert course.upload() == {}
    assert "has changed which files belong together" in course.run("assign", "out", "team_12", "Ada Bos")
    for printed in (course.grade(), course.run("return", "out")):
        assert "questions" not in printed
        assert course.upload(key=1) == {"20101": "100", "20102": "100", "12": "0"}
    assert "questions" not in course.run("assign", "out", "team_12_20101", "Ben Eng")  # the reading stays decided


@pytest.mark.parametrize(
    "ending", ["7", "3b241101-e2bb-4255-8caf-4136c566a962", "12345678-1234-4234-8234-123456789012"]
)
def test_modules_get_their_names_back_after_many_uploads(course: SmallCourse, ending: str) -> None:
    course.write(f"in/bosada_20101_880001_raft-{ending}.py", f"import messages\n{PASSES}")
    course.write(f"in/bosada_20101_880002_messages-{ending}.py", "")
    (submission,) = look(Path("in").iterdir())
    Path("copy").mkdir()
    take(submission, Path("copy"))
    assert sorted(file.name for file in Path("copy").rglob("*.py")) == ["messages.py", "raft.py"]


def test_date_in_a_name_is_no_user_of_canvas(course: SmallCourse) -> None:
    course.write("class.csv", GRADEBOOK)
    course.write("in/2026_12_2501_ada_bos.py", PASSES)
    assert "may be from elsewhere or from Canvas's user 12" in course.grade("--roster", "class.csv")
    assert course.upload() == {}
    assert "questions" not in course.run("assign", "out", "2026", "Ada Bos")
    assert course.upload(key=1) == {"20101": "100"}


@pytest.mark.parametrize("file", ["mail/fixed.py", "first/bosada_20101_870001_raft.py"])
def test_page_keeps_its_name_after_regrade_with_another_file(course: SmallCourse, file: str) -> None:
    course.write("in/bosada_20101_880001_raft.py", "def Make(:")
    course.write(file, PASSES)
    course.grade()
    before = course.feedback_zip()
    for command in (["regrade", "out", "bosada", "--file", file], ["regrade", "out", "bosada"], ["return", "out"]):
        course.run(*command)
        assert (course.feedback_zip(), course.scores()) == (before, {"bosada_20101": 10})


def test_page_does_not_go_to_the_user_of_a_file_that_was_assigned_to_another(course: SmallCourse) -> None:
    course.write("class.csv", GRADEBOOK)
    course.write("in/bosada_20101_880001_raft.py", PASSES)
    course.grade("--roster", "class.csv")
    assert course.feedback_zip()
    course.run("assign", "out", "bosada", "Cy Fox")
    assert corrected_upload(course) == {"Fox, Cy": "100"}
    assert course.feedback_zip() == []


# -- groups ----------------------------------------------------------------------------------------------------------


def test_words_for_no_group_are_told_from_names() -> None:
    words = ["N/A", "#N/A", "n.a.", "None", "solo", "0", "-1", "No group yet", "works alone", "keine Gruppe", "???"]
    assert all(map(means_no_group, [*words, "Default group", "Not a member of any group"]))
    assert not any(map(means_no_group, ["Team", "Group 1", "A", "N", "Han Solo", "Nonesuch", "10", "Team No. 1"]))


def test_students_without_a_group_share_no_score_and_partners_are_listed(course: SmallCourse) -> None:
    course.write("class.csv", "Name,ID,Group\nAda Bos,1001,N/A\nBen Eng,1002,Red\nCy Fox,1003,Red\nDan Roe,1004,N/A\n")
    course.write("in/1001.py", PASSES)
    course.write("in/1002.py", FAILS)
    printed = course.grade("--roster", "class.csv")
    assert course.upload() == {"Ada Bos": "10", "Ben Eng": "0"}  # the groups may be those of tutorials
    printed = course.follow(re.search("If this is group work: `(.*)`", printed)[1])
    assert course.upload() == {"Ada Bos": "10", "Ben Eng": "0", "Cy Fox": "0"}
    assert "students with 'N/A' in the column Group have no group" in printed
    assert "1 student without a submission:\n  Dan Roe\n" in printed
    assert "scores from a partner or a group:\n  Cy Fox: from Ben Eng of the group 'Red' (1002)\n\n" in printed
    assert "Cy Fox: from Ben Eng of the group" in Path("out/index.html").read_text()


def test_file_that_fits_a_student_and_another_group_is_asked_about(course: SmallCourse) -> None:
    course.write("class.csv", "Name,Group\nAda Bos,\nBen Eng,Ada Bos\nCy Fox,Ada Bos\n")
    course.write("in/Ada Bos_70_assignsubmission_file_raft.py", PASSES)
    assert "Ada_Bos_70 has no score yet" in course.grade("--roster", "class.csv", "--column=Group=Group")
    for student, expected in ("Ada Bos", {"Ada Bos"}), ("Ben Eng", {"Ben Eng", "Cy Fox"}):
        course.run("assign", "out", "Ada_Bos_70", student)
        assert corrected_upload(course).keys() == expected


# -- Moodle's worksheet ----------------------------------------------------------------------------------------------

ENGLISH = "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed,Last modified (submission),Last modified (grade)"
CZECH = (
    "Identifikátor,Name,Status,Hodnocení,Maximum,Lze změnit,Naposledy změněno (odevzdání),Naposledy změněno (známka)"
)
SUBMITTED, DRAFT, NOTHING = "Submitted for grading", "Draft (not submitted) -  -  - ", "No submission"
ADAS_FILE = "in/Ada Bos_70_assignsubmission_file/raft.py"


def write_worksheet(course: SmallCourse, status: str, header: str = ENGLISH, **cells: str) -> None:
    """Write a worksheet with Ada's status. Ben has submitted."""
    time, changeable = cells.get("time", "18 December 2026 9:15"), cells.get("changeable", "Yes")
    adas = f"Participant 70,Ada Bos,{status},,100,{changeable},{time},-"
    course.write("class.csv", f"{header}\n{adas}\nParticipant 71,Ben Eng,{SUBMITTED},,100,Yes,18 May 2026 9:15,-\n")


@pytest.fixture
def moodle(course: SmallCourse) -> SmallCourse:
    """Ada and Ben have submitted, and have been graded."""
    write_worksheet(course, SUBMITTED)
    course.write(ADAS_FILE, PASSES)
    course.write("in/Ben Eng_71_assignsubmission_file/raft.py", PASSES)
    course.grade("--roster", "class.csv")
    return course


def pass_worksheet(course: SmallCourse, status: str, header: str = ENGLISH, **cells: str) -> str:
    write_worksheet(course, status, header, **cells)
    return course.run("return", "out", "--roster", "class.csv")


@pytest.mark.parametrize(
    ("header", "status", "time", "called"),
    [
        (ENGLISH, DRAFT, "18 December 2026 9:15", "draft"),
        (ENGLISH, f"{NOTHING} - Assignment is overdue by: 2 days", "-", "no submission"),
        (CZECH, "Návrh (neodesláno)", "18. prosince 2026 9:15", "draft"),
        (CZECH, "Neodesláno", "-", "no submission"),
    ],
)
def test_submission_that_is_not_handed_in_has_no_score_until_it_is_accepted(
    moodle: SmallCourse, header: str, status: str, time: str, called: str
) -> None:
    shutil.rmtree("out")
    write_worksheet(moodle, status, header, time=time)
    printed = moodle.grade("--roster", "class.csv")
    assert f"Ada_Bos_70 has no score yet: the status in Moodle's grading worksheet is {called!r}" in printed
    assert (len(moodle.feedback_zip()), list(moodle.upload(key=1))) == (1, ["Ben Eng"])
    assert "nothing to accept" in moodle.run("accept", "out", "ben", status=2)
    assert "the status" not in moodle.run("accept", "out", "ada")
    assert "questions" not in moodle.grade(*["--on-time=ada"] * (time == "-"))
    assert moodle.upload(key=1, score=2) == {"Ada Bos": "100", "Ben Eng": "100"}


def test_files_that_become_a_draft_again_keep_their_score_but_get_no_row(moodle: SmallCourse) -> None:
    assert "no row for a reopened attempt" in pass_worksheet(moodle, DRAFT)
    assert (len(moodle.feedback_zip()), list(moodle.upload(key=1))) == (1, ["Ben Eng"])
    assert moodle.scores()["Ada_Bos_70"] == 10
    moodle.run("accept", "out", "ada")
    assert moodle.upload(key=1, score=2) == {"Ada Bos": "100", "Ben Eng": "100"}


def test_accepted_file_that_was_never_listed_has_no_time(course: SmallCourse) -> None:
    write_worksheet(course, NOTHING, time="-")
    course.write(ADAS_FILE, PASSES)
    course.grade("--roster", "class.csv")
    assert "Ada_Bos_70 has no score yet: no class list shows when" in course.run("accept", "out", "ada")
    assert "questions" not in course.grade("--on-time", "ada")


def test_acceptance_ends_with_another_file_or_status(moodle: SmallCourse) -> None:
    pass_worksheet(moodle, DRAFT)
    moodle.run("accept", "out", "ada")
    moodle.write(ADAS_FILE, FAILS)
    assert "is 'draft'" in moodle.grade()
    moodle.run("accept", "out", "ada")
    assert "is 'no submission'" in pass_worksheet(moodle, NOTHING)


@pytest.mark.parametrize("command", ["return", "grade"])
def test_removed_draft_comes_back_when_it_is_submitted(moodle: SmallCourse, command: str) -> None:
    shutil.rmtree("out")
    write_worksheet(moodle, DRAFT)
    moodle.grade("--roster", "class.csv")
    assert "questions" not in moodle.run("remove", "out", "ada")
    moodle.grade()
    assert list(moodle.scores()) == ["Ben_Eng_71"]
    write_worksheet(moodle, SUBMITTED)
    options = ("--roster", "class.csv")
    printed = moodle.grade(*options) if command == "grade" else moodle.run("return", "out", *options)
    assert "questions" not in printed
    assert moodle.upload(key=1, score=2)["Ada Bos"] == "100"
    moodle.run("remove", "out", "ada")
    moodle.grade()
    assert list(moodle.scores()) == ["Ben_Eng_71"]


@pytest.mark.parametrize(("header", "no"), [(ENGLISH, "No"), (CZECH, "Ne")])
def test_locked_grade_is_named(moodle: SmallCourse, header: str, no: str) -> None:
    assert "will skip" not in pass_worksheet(moodle, SUBMITTED, header)
    printed = pass_worksheet(moodle, SUBMITTED, header, changeable=no)
    assert "Moodle will skip the scores of Ada Bos (Participant 70), because" in printed


def test_submission_without_a_score_is_not_in_the_histogram(moodle: SmallCourse) -> None:
    moodle.write(ADAS_FILE, FAILS)
    moodle.write("in/Cy Fox_72_assignsubmission_file/raft.py", "")
    write_worksheet(moodle, DRAFT)
    moodle.grade("--roster", "class.csv")
    for file in ("out/index.html", "out/anonymous/index.html"):
        page = Path(file).read_text()
        assert re.findall(r"<title>(.* points: \d+)</title>", page) == ["90 to 100 points: 1"]
        assert "100 of 100 points (median)" in page
        assert "Not counted: 2 without a final score" in page


# -- Canvas's gradebook ----------------------------------------------------------------------------------------------


def test_excused_students_are_named_and_not_reminded(course: SmallCourse) -> None:
    course.write("class.csv", GRADEBOOK.replace("abos,A,", "abos,A,EX").replace("cfox,A,", "cfox,A,EX"))
    course.write("in/bosada_20101_880001_raft.py", PASSES)
    printed = course.grade("--roster", "class.csv")
    assert "no row and no feedback for Bos, Ada (EX), Fox, Cy (EX): class.csv excuses them" in printed
    assert "1 student without a submission:\n  Eng, Ben\n" in printed


def test_unknown_maximum_is_said_before_the_upload(course: SmallCourse) -> None:
    course.write("in/bosada_20101_880001_raft.py", PASSES)
    assert "to upload the scores, pass a class list" in course.grade()
    course.write("class.csv", re.sub(".*Points Possible.*\n", "", GRADEBOOK))
    printed = course.run("return", "out", "--roster", "class.csv")
    assert "no submission has a score yet: class.csv lacks the assignment's maximum" in printed
    assert "there is nothing new to upload" in printed
    assert not Path("out/scores.csv").exists()
    course.write("class.csv", GRADEBOOK)
    printed = course.run("return", "out", "--roster", "class.csv")
    assert course.upload(key=1) == {"20101": "100"}
    assert "questions" not in printed
