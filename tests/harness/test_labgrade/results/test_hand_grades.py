"""Grades that the staff has entered on the platform by hand stay, and the grader's own scores do not count as such."""

from pathlib import Path

import pytest

from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

UPLOAD = "in/bosada_LATE_11_5001_raft.py"


def pass_grade(course, grade):
    """Pass a gradebook in which Ada has this grade. Return the output."""
    course.write(
        "class.csv", f'Student,ID,SIS Login ID,Section,Raft (47)\nPoints Possible,,,,10\n"Bos, Ada",11,abos,A,{grade}'
    )
    return course.run("return", "out", "--roster=class.csv")


@pytest.fixture
def graded(course):
    """Ada's score 5 has been offered in canvas.csv, without a class list."""
    course.write(UPLOAD, PASSES)
    course.grade()
    return course


@pytest.mark.parametrize("grade", ["7.25", "0", "A-"])
def test_grade_that_was_never_offered_stays_until_accept(graded, grade):
    pass_grade(graded, "5.00")
    for printed in (pass_grade(graded, grade), graded.grade()):
        assert f"Bos, Ada: {grade} stays, and the lab's score is 5" in printed
        assert "questions" not in printed
        assert "no score now" not in printed
        assert graded.upload() == {}
    graded.run("accept", "out", "--all")
    assert graded.upload() == {}
    assert f"Bos, Ada: {grade} in the class list, 5 in the upload" in graded.undo("Bos, Ada")
    assert graded.upload() == {"Bos, Ada": "5"}
    pass_grade(graded, "5")
    pass_grade(graded, grade)  # entered anew
    assert graded.upload() == {}


@pytest.mark.parametrize("grade", ["", "-", "5.00", "10"])
def test_offered_score_is_replaced(graded, grade):
    graded.run("return", "out", "--on-time=bosada")
    pass_grade(graded, grade)
    assert graded.upload() == {"Bos, Ada": "10"}


def test_changed_score_causes_a_question_until_another_grade_is_entered(graded):
    pass_grade(graded, "7")
    graded.write("second/bosada_LATE_11_6001_raft-1.py", FAILS)
    for printed in (graded.grade(files="second/*"), pass_grade(graded, "7")):
        assert "Bos, Ada has the grade 7, which was entered by hand, and since then the lab's score" in printed
    assert "questions" not in pass_grade(graded, "6")
    assert graded.upload() == {}


def test_remove_keeps_the_grade_in_question_and_the_submission(graded):
    pass_grade(graded, "7")
    assert "keep it with `remove out bosada_11`" in graded.run("return", "out", "--on-time=abos")
    assert "questions" not in graded.run("remove", "out", "bosada_11")
    assert (graded.upload(), len(graded.feedback_zip())) == ({}, 1)
    assert "has the grade 7" in graded.run("return", "out", "--late=abos")


def test_first_score_after_a_grade_for_missing_work_causes_a_question(course):
    course.write("class.csv", "Name,Score\nAda Bos,0\nBen Eng,\n")
    course.write("in/Ben Eng.py", PASSES)
    course.grade("--roster=class.csv")
    course.write("in/Ada Bos.py", PASSES)
    assert "Ada Bos has the grade 0" in course.grade()


def test_accept_replaces_the_grade_of_one_member(course):
    course.write("class.csv", "Name,Group,Score\nAda Bos,red,3\nBen Eng,red,4\nCy Fox,red,\n")
    course.write("in/red.py", PASSES)
    assert "questions" not in course.grade("--roster=class.csv")
    assert course.upload() == {"Cy Fox": "10"}
    course.undo("Ben Eng")
    assert course.upload() == {"Ben Eng": "10", "Cy Fox": "10"}
    assert "questions" not in course.run("return", "out")


def test_score_that_moodle_has_rounded_is_no_hand_grade(course):
    course.write("in/Ada Bos_12_assignsubmission_file/raft.py", PASSES)
    for grade, is_uploaded in (("", True), ("2.3", True), ("2.30", False)):
        row = f"Participant 12,Ada Bos,Submitted for grading - 2 hours late,{grade},4.5"
        course.write("class.csv", f"Identifier,Full name,Status,Grade,Maximum grade\n{row}\n")
        course.grade("--roster=class.csv")
        assert list(course.upload().values()) == (["2.25"] if is_uploaded else [])


def test_folder_of_an_earlier_release_keeps_only_later_grades(graded):
    pass_grade(graded, "EX")
    Path("class.csv").replace("out/scores.csv")  # an early release's upload had all rows
    Path("out/uploads.json").unlink()
    for _ in range(2):
        assert "Bos, Ada: 7 in the class list, 5 in the upload" in pass_grade(graded, "7")
    pass_grade(graded, "8")
    assert graded.upload() == {}
