"""Tests of what a grading returns: the files to upload, the feedback pages, and the things left for the staff to do."""

import re
from pathlib import Path

import pytest

from support.course.small_course import FAILS, PASSES, SmallCourse
from support.course.small_course import course as course
from support.paths import SOLUTIONS

pytestmark = pytest.mark.quick

WORKSHEET = """Identifier,Full name,Username,Email address,Status,Group,Grade,Maximum Grade
Participant 70,Ada Bos,abos72,ada@x.example,Submitted,Team A,,100.00
Participant 71,Ben Eng,beng70,ben@x.example,Submitted,Team A,,100.00
Participant 72,Chloé Ng,cng71,chloe@x.example,Submitted,Team B,,100.00
Participant 73,Dan Roe,droe74,dan@x.example,No submission,Team C,,100.00
Participant 74,Eve Sim,esim75,eve@x.example,Submitted,Default group,,100.00
"""
GRADEBOOK = """Student,ID,SIS User ID,SIS Login ID,Section,Raft (4711)
    Points Possible,,,,,25.00
"Bos, Ada",70,U0,ada@x.example,1,
"Eng, Ben",71,U1,ben@x.example,1,
"Ng, Chloé",72,U2,chloe@x.example,1,
"""


@pytest.fixture
def moodle(course: SmallCourse) -> SmallCourse:
    """Three groups have handed in. The number of Team B is also Ada's."""
    course.write("in/Team A_5_assignsubmission_file/raft.py", PASSES)
    course.write("in/Team B_70_assignsubmission_file/raft.py", "")
    course.write("in/Default group_assignsubmission_file/raft.py", FAILS)
    course.write("class.csv", WORKSHEET)
    return course


def test_groups_from_moodle_get_their_scores_and_feedback(moodle: SmallCourse) -> None:
    moodle.grade()
    assert "pass a class list" in moodle.transcript[-1]
    for again in ("--roster", "class.csv"), ():  # the class list is kept
        told = moodle.run("return", "out", *again)
        assert moodle.upload(key=1) == {"Ada Bos": "100", "Ben Eng": "100", "Eve Sim": "0"}
        assert moodle.feedback_zip() == [
            f"{who}_assignfeedback_file_feedback.html" for who in ("Team A_5", "Team B_70")
        ]
        assert "1 student without a submission:\n  Dan Roe dan@x.example\n" in told
        assert (
            "  Chloé Ng chloe@x.example: Your submission could not be graded: raft.py in the submission is empty"
            in told
        )
        assert told.splitlines()[-1].removeprefix("unless you have done so, ") == (
            "upload out/scores.csv: the scores of 3 students in 'Grade', scaled from 10 to 100 points; "
            "then out/feedback.zip: the feedback pages of 2 submissions"
        )
        assert "do not import a score of 0: enter it by hand for Eve Sim (Participant 74)" in told
        assert "the zip lacks Default_group: send the pages in out/feedback yourself" in told
    index = Path("out/index.html").read_text()
    assert 'href="mailto:chloe@x.example?subject=Your%20Raft&amp;body=Your%20submission' in index
    assert 'href="mailto:dan@x.example?subject=Your%20Raft&amp;body=We%20have%20not' in index
    assert "Chloé" not in "".join(page.read_text() for page in Path("out/anonymous").iterdir())


def test_group_from_canvas_gets_scores_and_pages_with_names_on_one_scale(course: SmallCourse) -> None:
    course.write("in/team_1_LATE_71_9001_raft.py", PASSES)
    course.write("in/ngchloé_72_9002_raft.py", PASSES)
    course.write("class.csv", GRADEBOOK)
    course.write("teams.csv", 'name,canvas_user_id,group_name\n"Bos, Ada",70,Team 1\n"Eng, Ben",71,Team 1\n')
    assert "team_1_71: the file is not named after the student" in course.grade("--roster", "class.csv")
    course.run("return", "out", "--groups", "teams.csv")
    assert "questions" not in course.grade()  # the groups are kept
    assert course.upload(key=1) == {"70": "12.5", "71": "12.5", "72": "25"}
    names = ("ngchloe_72_9002", "team1_71_9001")  # one for a group; no other number may stand before the user's
    assert course.feedback_zip() == [f"{name}_feedback.html" for name in names]
    words = re.sub(r"<style>.*</style>|<[^>]*>", " ", Path("out/feedback/team_1_71.html").read_text(), flags=re.DOTALL)
    expected = (
        r"Bos, Ada; Eng, Ben.*late: 5 of the lab&#39;s points are lost.*12.5\s+of 25 points.*10 of 10.*12.5 of 25"
    )
    assert re.search(expected, words, re.DOTALL)
    assert "team_1_71 (Bos, Ada; Eng, Ben): 12.5 of 25 points" in course.run("explain", "out", "ada")
    assert "<td>Ng, Chloé</td>" in Path("out/index.html").read_text()


def test_pages_keep_their_platforms_names_beside_a_list_of_another_kind(course: SmallCourse) -> None:
    """Moodle would give the page to the participant with the number of Ada's seat."""
    course.write("in/Ada Bos_70_assignsubmission_file_raft.py", PASSES)
    course.write("in/Team A_12_assignsubmission_file_raft.py", PASSES)
    course.write("seats.csv", "Name,Seat,Group\nAda Bos,Seat 12,\nBen Eng,Seat 13,Team A\n")
    course.grade("--roster", "seats.csv")
    assert course.feedback_zip()[0] == "Ada Bos_70_assignfeedback_file_feedback.html"


def test_student_in_two_groups_is_named_once(moodle: SmallCourse) -> None:
    """The class list has a row for each group that the student is in."""
    rows = WORKSHEET.splitlines()
    moodle.write(
        "class.csv", "\n".join([*rows, rows[3].replace("Team B", "Team D"), rows[4].replace("Team C", "Team D")])
    )
    told = moodle.grade("--roster", "class.csv")
    assert "1 student without a submission:\n  Dan Roe dan@x.example\n" in told
    assert "  Chloé Ng chloe@x.example: Your" in told


def test_submission_without_a_student_is_named(moodle: SmallCourse) -> None:
    moodle.write("other.csv", "Name,ID\nAda Bos,1001\n")
    told = moodle.grade("--roster", "other.csv")
    assert "Default_group, Team_A_5, Team_B_70 have no score yet: other.csv has no such student" in told
    assert not list(Path("out/feedback").iterdir())


def test_members_of_a_team_may_hand_in_the_same_code(course: SmallCourse) -> None:
    for name in ("ada_bos", "ben_eng"):
        course.write(f"in/{name}.py", (SOLUTIONS / "styles/ticker.py").read_text())
    course.grade()
    for group in (8, 7):
        course.write("class.csv", f"Name,Group\nAda Bos,7\nBen Eng,{group}\n")
        told = course.run("return", "out", "--roster", "class.csv", "--column=Group=Group")
        assert ("  ada_bos, ben_eng\n" in told, "questions" in told) == (group == 8, False)


def test_scores_with_missing_trials_are_not_uploaded(course: SmallCourse) -> None:
    for file in ("bosada_70_9001_raft.py", "engben_71_9002_raft.py", "Chloé Ng_72_assignsubmission_file_raft.py"):
        course.write(f"in/{file}", PASSES)
    course.write("class.csv", GRADEBOOK)
    course.grade()
    told = course.grade("--trials", "2", "--only", "bosada", "--roster=class.csv")
    assert "Chloé_Ng_72, engben_71 have no score yet: trials are missing" in told
    assert course.upload() == {"Bos, Ada": "25"}
    assert course.feedback_zip() == ["bosada_70_9001_feedback.html"]
    assert [page.name for page in Path("out/feedback").iterdir()] == ["bosada_70.html"]


def test_raft_that_cannot_be_imported_has_no_score(course: SmallCourse) -> None:
    course.write("in/bosada_70_9001_raft.py", FAILS)
    course.grade()
    assert course.scores() == {"bosada_70": 0}
    course.write("class.csv", GRADEBOOK)
    (records,) = Path("out").glob("trials/*/*/runs/*/box/report/records.jsonl")
    records.write_text(records.read_text().replace('"cause":"lab"', '"cause":"import"'))
    assert "write to these students, who have no score:\n  Bos, Ada" in course.run(
        "return", "out", "--roster=class.csv"
    )
    assert not Path("out/scores.csv").exists()
