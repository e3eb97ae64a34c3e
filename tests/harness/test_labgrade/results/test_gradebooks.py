"""The CSV files that the grader writes for upload, and its notes and questions about them."""

from pathlib import Path

import pytest

from support.course.late_course import answer, corrected_upload, grade_with
from support.course.small_course import FAILS, PASSES, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

ADA, BEN = "bosada_11_5001_raft.py", "engben_12_5002_raft.py"
MOODLE_ADA = "Ada Bos_11_assignsubmission_file/raft.py"
GRADEBOOK = 'Student,ID,Raft (1)\nPoints Possible,,{}\n"Bos, Ada",11,\n"Eng, Ben",12,'
WORKSHEET = (
    "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed,Last modified (grade)\n"
    'Participant 11,Ada Bos,Submitted for grading,,10,{},"{}"'
)


def grade(course, *files, class_list="", code=PASSES):
    for file in files:
        course.write(f"in/{file}", code)
    return grade_with(course, class_list)


def rows():
    file = Path("out/scores.csv")
    return file.read_text().splitlines()[1:] if file.exists() else None


def test_scores_need_a_class_list(course):
    grade(course, ADA, MOODLE_ADA, "mailed.py")
    assert "to upload the scores, pass a class list" in course.run("return", "out")
    assert [file.name for file in Path("out").rglob("*.csv")] == ["grades.csv"]


def test_file_with_an_outdated_score_is_deleted(course):
    grade(course, ADA, "mailed.py", class_list="Name\nAda Bos\nmailed")
    assert rows() == ["Ada Bos,10", "mailed,10"]
    course.grade("--trials=2", "--only=mailed")
    assert rows() is None


def test_number_of_an_assigned_submission_is_not_used(course):
    grade(course, ADA, class_list=GRADEBOOK.format(10))
    course.run("assign", "out", "bosada", "Ben Eng")
    assert corrected_upload(course, key=1) == {"12": "10"}


def test_number_in_two_submissions_is_a_question(course):
    printed = grade(course, MOODLE_ADA, "Red_11_assignsubmission_file/raft.py")
    assert "they have the same ID, 11" in printed
    assert list(course.scores().values()) == [None, None]
    answer(course, "To leave out", NAME="Red_11")
    assert course.scores() == {"Ada_Bos_11": 10}


def test_groups_number_does_not_collide_with_a_students(course):
    groups = "Name,Group\nAda Bos,\nBen Eng,Red\nCy Fox,Blue"
    grade(course, MOODLE_ADA, "Red_11_assignsubmission_file/raft.py", "blue_13_5001_raft.py", class_list=groups)
    assert rows() == ["Ada Bos,10", "Ben Eng,10", "Cy Fox,10"]


@pytest.mark.parametrize(
    ("class_list", "words", "score"),
    [
        ("Name,Score\nAda Bos,\nBen Eng,", "'Score', out of 10 points (for another maximum, add a column Max", "10"),
        (GRADEBOOK.format(10), "'Raft (1)'; then", "10"),
        (GRADEBOOK.format(20), "'Raft (1)', scaled from 10 to 20 points", "20"),
    ],
)
def test_grader_names_the_scale_of_the_scores(course, class_list, words, score):
    assert f"scores.csv: the scores of 2 students in {words}" in grade(course, ADA, BEN, class_list=class_list)
    assert list(course.upload().values()) == [score, score]


@pytest.mark.parametrize(
    ("class_list", "words"),
    [
        ("Name,Score\nAda Bos,EX", "excuses them"),
        ("Name,Max points\nAda Bos,ten", "not a valid maximum"),
        (GRADEBOOK.format(""), "lacks the assignment's maximum"),
    ],
)
def test_list_without_a_row_gives_no_upload_and_the_grader_says_why(course, class_list, words):
    printed = grade(course, "ada_bos.py", class_list=class_list)
    assert course.upload() == {}
    assert words in printed
    assert "there is nothing new to upload" in printed


@pytest.mark.parametrize(
    ("can_change", "time", "code", "cells", "note"),
    [
        ("No", "-", PASSES, "10,-", "their grades are locked"),
        ("Yes", "-", FAILS, "0,-", "do not import a score of 0"),
    ],
)
def test_rows_that_moodle_will_skip_get_a_note(course, can_change, time, code, cells, note):
    printed = grade(course, MOODLE_ADA, class_list=WORKSHEET.format(can_change, time), code=code)
    assert rows() == [f"Participant 11,Ada Bos,{cells}"]
    assert note in printed
    assert ("notes:" in printed) == bool(note)


def test_score_that_is_in_question_is_not_recorded_as_uploaded(course):
    grade(course, ADA, BEN, class_list="Name,Score\nAda Bos,7\nBen Eng,")
    course.run("return", "out")
    assert read_scores() == {"Ben Eng": "10"}
    course.run("accept", "out", "ada")
    course.run("return", "out")
    assert read_scores() == {"Ada Bos": "10"}
