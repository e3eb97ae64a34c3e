"""The rule for a grade in the gradebook that differs from the lab's score, and the answers `accept` and `keep`."""

import re
from pathlib import Path

import pytest

from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

UPLOAD = "in/bosada_LATE_11_5001_raft.py"
ROW = {"Bos, Ada": "5"}


def write_grade(course, grade):
    head = "Student,ID,SIS Login ID,Section,Raft (47)\nPoints Possible,,,,10"
    course.write("class.csv", f'{head}\n"Bos, Ada",11,abos,A,{grade}\n"Eng, Ben",12,beng,A,')


def pass_grade(course, grade):
    """Pass a gradebook in which Ada has this grade. Return the output."""
    write_grade(course, grade)
    return course.run("return", "out", "--roster=class.csv")


@pytest.fixture
def graded(course):
    """Ada's score 5 has been offered in canvas.csv, without a class list."""
    course.write(UPLOAD, PASSES)
    course.grade()
    return course


@pytest.mark.parametrize("grade", ["7.25", "0", "A-"])
def test_other_grade_has_no_row_until_accept(graded, grade):
    pass_grade(graded, "5.00")
    for printed in (pass_grade(graded, grade), graded.grade(), graded.run("accept", "out", "--all")):
        assert f"Bos, Ada has no row in the upload: the gradebook has {grade}, and the lab 5" in printed
        assert "no score now" not in printed
        assert "nothing is left" not in printed
        assert graded.upload() == {}
    assert "questions" not in graded.follow(re.search("lab's score: `(.*)`", printed)[1])
    assert graded.upload() == ROW
    pass_grade(graded, "5")
    assert "questions" in pass_grade(graded, grade)  # entered anew
    assert graded.upload() == {}


@pytest.mark.parametrize("grade", ["", "-", "5.00", "10"])
def test_upload_fills_an_empty_grade_and_raises_the_previous_score(graded, grade):
    graded.run("return", "out", "--on-time=bosada")
    assert "questions" not in pass_grade(graded, grade)
    assert graded.upload() == {"Bos, Ada": "10"}


def test_upload_lowers_no_grade_unasked(graded):
    pass_grade(graded, "5")
    graded.write("second/bosada_LATE_11_6001_raft-1.py", FAILS)
    printed = graded.grade(files="second/*")
    assert "the gradebook has 5, and the lab 0" in printed
    assert "Bos, Ada: 5 before, 0 now" in printed
    assert graded.upload() == {}


def test_higher_grade_after_an_accepted_lowering_may_have_been_restored(graded):
    pass_grade(graded, "7")
    assert "Bos, Ada: 7 by 5" in graded.run("accept", "out", "abos")
    assert "Bos, Ada: 7 by 5" in graded.run("return", "out")
    assert "Somebody may have restored a grade since your last answer" in pass_grade(graded, "7")
    assert graded.upload() == {}
    assert not Path("out/feedback.zip").exists()


def test_same_gradebook_again_gets_a_reminder(graded):
    reminder = "if a grade has changed on Canvas, first pass a new gradebook"
    assert reminder not in pass_grade(graded, "")
    assert reminder in pass_grade(graded, "")


def test_zero_that_was_there_first_causes_a_question(course):
    write_grade(course, "0.00")
    course.write(UPLOAD, PASSES)
    assert "the gradebook has 0, and the lab 5" in course.grade("--roster=class.csv")


@pytest.mark.parametrize("command", ["keep", "remove"])
def test_answer_holds_until_one_of_the_numbers_changes(graded, command):
    assert "remove" not in pass_grade(graded, "7")
    assert "questions" not in graded.run(command, "out", "bosada_11") + pass_grade(graded, "7.00")
    assert (graded.upload(), len(graded.feedback_zip())) == ({}, 1)
    assert "the gradebook has 7, and the lab 10" in graded.run("return", "out", "--on-time=abos")
    graded.run("keep", "out", "--listed")
    assert "the gradebook has 8, and the lab 10" in pass_grade(graded, "8")


@pytest.mark.parametrize("old_grade", ["", "5"])
def test_older_gradebook_undoes_no_answer(graded, old_grade):
    pass_grade(graded, "5")
    pass_grade(graded, "7")
    graded.run("keep", "out", "abos")
    assert "(another download had 7)" in pass_grade(graded, old_grade)
    assert graded.upload() == {}
    assert "questions" not in pass_grade(graded, "7")
    assert graded.upload() == {}


def test_pages_name_the_grade_that_counts(graded):
    pass_grade(graded, "7")
    graded.run("keep", "out", "abos")
    texts = [Path("out/bosada_11", name).read_text() for name in ("feedback.html", "feedback.txt")]
    for text in (*texts, graded.run("explain", "out", "abos")):
        assert "The gradebook has 7, and the lab 5. The grade in the gradebook counts." in text
    assert "kept: 7" in Path("out/index.html").read_text()
    graded.undo("Bos, Ada")
    assert graded.upload() == ROW
    assert "gradebook" not in Path("out/bosada_11/feedback.txt").read_text()


def test_members_of_a_group_share_a_question_and_have_their_own_answers(course):
    course.write("class.csv", "Name,Group,Score\nAda Bos,red,3.25\nBen Eng,red,4\nCy Fox,red,\n")
    course.write("in/red.py", PASSES)
    assert "answer 1 question above" in course.grade("--roster=class.csv")
    assert course.upload() == {"Cy Fox": "10"}
    course.run("accept", "out", "Ben Eng")
    assert "questions" not in course.run("keep", "out", "--listed")
    assert course.upload() == {"Ben Eng": "10", "Cy Fox": "10"}
    assert "3.25" not in Path("out/red/feedback.txt").read_text()  # the others read this page, too


def test_keep_needs_a_differing_grade(graded):
    pass_grade(graded, "5")
    assert "has no other grade than the lab for Bos, Ada" in graded.run("keep", "out", "abos", status=2)


def test_command_ends_with_four_lines_and_status_has_the_standing_notes(graded):
    pass_grade(graded, "5")
    graded.write("mail/Ben Eng.py", PASSES)
    note = "Ben_Eng counts as on time, because its file has no time"
    assert note in graded.grade(files="mail/*")
    printed = graded.run("return", "out")
    assert note not in printed
    assert len(printed.strip().rpartition("\n\n")[2].splitlines()) == 4
    assert note in graded.follow(re.search("`(.* status out)`", printed)[1])


def test_score_that_moodle_has_rounded_does_not_differ(course):
    course.write("in/Ada Bos_12_assignsubmission_file/raft.py", PASSES)
    for grade, is_uploaded in (("", True), ("2.3", True), ("2.30", False)):
        row = f"Participant 12,Ada Bos,Submitted for grading - 2 hours late,{grade},4.5"
        course.write("class.csv", f"Identifier,Full name,Status,Grade,Maximum grade\n{row}\n")
        course.grade("--roster=class.csv")
        assert list(course.upload().values()) == (["2.25"] if is_uploaded else [])


def test_folder_without_a_history_asks_about_a_grade_that_its_last_upload_lacks(graded):
    pass_grade(graded, "EX")
    Path("class.csv").replace("out/scores.csv")  # an early release's upload had all rows
    Path("out/uploads.json").unlink()
    assert "the gradebook has 7, and the lab 5" in pass_grade(graded, "7")
    assert graded.upload() == {}
