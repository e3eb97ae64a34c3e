"""The CSV files that the grader writes for upload, and its notes and questions about them."""

from pathlib import Path

import pytest

from support.course.late_course import answer, grade_with
from support.course.small_course import FAILS, PASSES, POLICY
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


def rows(name):
    file = Path("out", name)
    return file.read_text().splitlines()[1:] if file.exists() else None


def test_each_platform_gets_its_own_scores_and_an_outdated_file_is_deleted(course):
    grade(course, ADA, MOODLE_ADA, "mailed.py")
    assert rows("canvas.csv") == ["    Points Possible,,,,,10", "bosada,11,,,,10"]
    assert rows("moodle.csv") == ["Participant 11,Ada Bos,10,-"]
    course.grade("--trials=2", "--only=mailed")
    assert (rows("canvas.csv"), rows("moodle.csv")) == (None, None)


@pytest.mark.parametrize(("assignment", "title"), [("Elections", "Elections"), ("", "2A")])
def test_file_for_canvas_has_the_assignment_and_the_scale_of_the_class_list(course, assignment, title):
    course.write("policy.toml", f'{POLICY}parts = "2A"\nassignment = "{assignment}"')
    grade(course, ADA, class_list="Name,Max points\nAda Bos,40")
    assert Path("out/canvas.csv").read_text().splitlines()[0].endswith(title)
    assert rows("canvas.csv") == ["    Points Possible,,,,,40", "bosada,11,,,,40"]


@pytest.mark.parametrize(
    ("file", "class_list"),
    [
        ("Red_11_assignsubmission_file/raft.py", "Name,Group\nAda Bos,Red"),
        ("Ada Bos_assignsubmission_file/raft.py", ""),
        (ADA, GRADEBOOK.format(10)),
        (ADA, "Name,Score\nAda Bos,7"),  # the grade is in question
        (ADA, "Name\nBen Eng"),
    ],
)
def test_number_in_a_files_name_is_used_only_if_it_identifies_the_student(course, file, class_list):
    grade(course, file, class_list=class_list)
    assert (rows("canvas.csv"), rows("moodle.csv")) == (None, None)


def test_number_of_an_assigned_submission_is_not_used(course):
    grade(course, ADA, class_list="Name\nBen Eng")
    course.run("assign", "out", "bosada", "Ben Eng")
    assert (rows("canvas.csv"), rows("scores.csv")) == (None, ["Ben Eng,10"])


def test_number_in_two_submissions_is_a_question(course):
    printed = grade(course, MOODLE_ADA, "Red_11_assignsubmission_file/raft.py")
    assert "they have the same ID, 11" in printed
    assert rows("moodle.csv") is None
    answer(course, "To leave out", NAME="Red_11")
    assert rows("moodle.csv") == ["Participant 11,Ada Bos,10,-"]


def test_groups_number_is_a_members_on_canvas_and_does_not_collide_with_a_students_on_moodle(course):
    groups = "Name,Group\nAda Bos,\nBen Eng,Red\nCy Fox,Blue"
    grade(course, MOODLE_ADA, "Red_11_assignsubmission_file/raft.py", "blue_13_5001_raft.py", class_list=groups)
    assert (rows("moodle.csv"), rows("canvas.csv")[1:]) == (["Participant 11,Ada Bos,10,-"], ["blue,13,,,,10"])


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
def test_list_without_a_row_is_not_offered_and_the_grader_says_why(course, class_list, words):
    printed = grade(course, "ada_bos.py", class_list=class_list)
    assert course.upload() == {}
    assert words in printed
    assert "there is nothing to upload" in printed


@pytest.mark.parametrize(
    ("can_change", "time", "code", "cells", "note"),
    [
        ("No", "-", PASSES, "10,-", "their grades are locked"),
        ("Yes", "-", FAILS, "0,-", "do not import a score of 0"),
    ],
)
def test_rows_that_moodle_will_skip_get_a_note(course, can_change, time, code, cells, note):
    printed = grade(course, MOODLE_ADA, class_list=WORKSHEET.format(can_change, time), code=code)
    assert rows("scores.csv") == [f"Participant 11,Ada Bos,{cells}"]
    assert note in printed
    assert ("notes:" in printed) == bool(note)


def test_scores_that_a_platforms_file_cannot_bring_get_a_note(course):
    notes = grade(course, MOODLE_ADA, "anon_Ab3xY_5001_raft.py", code=FAILS).partition("notes:")[2]
    assert "\n  Moodle 5.2" in notes
    assert "\n  Canvas" in notes


def test_score_that_is_in_question_is_not_noted_as_offered(course):
    grade(course, ADA, BEN, class_list="Name,Score\nAda Bos,7\nBen Eng,")
    assert list(course.upload("offered.csv", key=1)) == ["Ben Eng"]
