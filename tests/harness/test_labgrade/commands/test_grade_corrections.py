"""Tests of a first grading and of the staff's corrections. test_grade_term_corrections.py combines them at random."""

from pathlib import Path

import pytest

from labrun.record import from_line, to_line
from support.course.grading import GOOD
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

GRADEBOOK = """Student,ID,SIS Login ID,Section,Raft (47)
    Points Possible,,,,10
"Bos, Ada",11,abos,A,
"Student, Test",99,0a1b,A,
"""
UPLOAD = "in/bosada_11_5001_raft.py"


@pytest.fixture
def canvas(course):
    course.write("class.csv", GRADEBOOK)
    course.write(UPLOAD, PASSES)
    return course


def test_canvas_test_student_causes_no_question(canvas):
    canvas.write("in/studenttest_99_5002_raft.py", FAILS)
    assert "questions" not in canvas.grade("--roster=class.csv")
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_canvas_test_student_counts_neither_in_the_statistics_nor_as_a_copy(canvas):
    canvas.write(UPLOAD, GOOD)
    canvas.write("in/studenttest_99_5002_raft.py", GOOD)
    assert "the same code" not in canvas.grade("--roster=class.csv")
    assert "to 10 points: 1<" in Path("out/index.html").read_text()
    assert len(list(Path("out/anonymous").glob("submission-*"))) == 1
    canvas.write("in/chenwei_12_5003_raft.py", GOOD)
    assert "layout:\n  bosada_11, chenwei_12\n" in canvas.grade()


def test_column_chooses_among_several_assignments(canvas):
    canvas.write("class.csv", GRADEBOOK.replace("(47)", "(47),Quiz (48)").replace(",10", ",10,50"))
    assert "add --column 'TITLE=Score'" in canvas.run("grade", UPLOAD, "--out=out", "--roster=class.csv", status=2)
    canvas.grade("--roster=class.csv", "--column=Quiz (48)=Score")
    assert canvas.upload() == {"Bos, Ada": "50"}
    canvas.run("return", "out", "--column=Raft (47)=Score")
    assert canvas.upload() == {"Bos, Ada": "10"}


@pytest.mark.parametrize(("grade", "is_listed"), [("7.25", True), ("0", True), ("10.00", False), ("-", False)])
def test_advice_to_upload_lists_each_grade_that_would_change(canvas, grade, is_listed):
    canvas.write("class.csv", GRADEBOOK.replace("abos,A,", f"abos,A,{grade}"))
    line = f"Bos, Ada: {grade} in the class list, 10 in the upload"
    assert (line in canvas.grade("--roster=class.csv")) == is_listed


def test_download_that_overwrites_a_repair_causes_a_question(canvas):
    for text in (FAILS, PASSES, FAILS):
        canvas.write(UPLOAD, text)
        printed = canvas.grade("--roster=class.csv")
    assert "If that undid a repair" in printed
    assert canvas.upload() == {}
    canvas.run("regrade", "out", "abos")
    assert canvas.upload() == {"Bos, Ada": "0"}


def test_replaced_upload_in_the_same_folder_gives_no_points_unasked(canvas):
    canvas.grade("--roster=class.csv")
    canvas.write("in/bosada_11_9001_final.py", FAILS)
    assert "a later download has added files" in canvas.grade()
    assert canvas.upload() == {}
    canvas.run("regrade", "out", "abos", "--file=final.py")
    assert canvas.upload() == {"Bos, Ada": "0"}


def test_classroom_folders_find_their_students_and_teams(course):
    course.write("class.csv", "id,github_username,name,group\n1,eng,Ben Eng,\n2,cf7,,team-red\n3,dr8,,team-red\n")
    course.write("in/raft-election-eng/raft.py", PASSES)
    course.write("in/raft-election-team-red/raft.py", FAILS)
    assert "questions" not in course.grade("--roster=class.csv")
    assert course.upload() == {"1": "10", "2": "0", "3": "0"}


@pytest.mark.parametrize(
    ("due", "points"),
    [
        ("2026-12-20 23:59", None),
        ("2026-12-18 23:59", "5"),
        ("2026-12-20 23:59 -05:00", "10"),
        ("2026-12-21 12:30 AM UTC", "5"),
        ("2026-12-21 12:30 PM UTC", "10"),
    ],
)
def test_time_in_utc_needs_the_zone_of_a_near_deadline(course, due, points):
    course.write("class.csv", f"Name,Due,Submitted\nAda Bos,{due},2026-12-21 02:00:00 UTC\n")
    course.write("in/ada_bos.py", PASSES)
    assert ("with their time zone" in course.grade("--roster=class.csv")) == (points is None)
    assert course.upload().get("Ada Bos") == points


def test_warning_of_the_labs_test_is_shown_and_costs_nothing(canvas):
    canvas.write("policy.toml", Path("policy.toml").read_text() + "warning_cost = 1\n")
    canvas.grade("--roster=class.csv")
    (records,) = Path("out").glob("*/runs/*/box/report/*.jsonl")
    record = from_line(records.read_bytes()).changed(
        lines=("warning: term changed even though there were no failures",)
    )
    records.write_bytes(to_line(record) + b"\n")
    assert "term changed" in canvas.run("return", "out")
    for name in ("index.html", "*/feedback.html", "*/feedback.txt", "*/results.json"):
        assert "term changed" in next(Path("out").glob(name)).read_text()
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_repair_before_the_first_grading_lasts(canvas):
    Path(UPLOAD).write_text(PASSES)
    canvas.grade("--roster=class.csv")
    canvas.write(UPLOAD.replace("in/", "second/"), FAILS)
    assert "looks like a repair" in canvas.grade(files="second/*")
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_repair_in_a_second_download_counts(canvas):
    for folder, text in (("in", FAILS), ("second", PASSES)):
        canvas.write(file := UPLOAD.replace("in/", f"{folder}/"), "")
        Path(file).write_text(text)
        canvas.grade("--roster=class.csv", files=file)
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_repair_on_moodle_is_not_overwritten_unasked(course):
    file = "in/Ada Bos_11_assignsubmission_file/raft.py"
    course.write("class.csv", "Name,Due,Submitted\nAda Bos,2026-12-20,2026-12-19\n")
    course.write(file, FAILS)
    course.grade("--roster=class.csv")
    Path(file).write_text(PASSES)
    course.grade()
    course.write(file, FAILS)
    assert "If that undid a repair" in course.grade()
