"""Tests of resubmissions: the attempt that a student or a team handed in last is graded, or the grader asks."""

import re
from pathlib import Path

import pytest

from conftest import REPOSITORY
from support.course.late_course import answer, corrected_upload
from support.course.small_course import FAILS, PASSES, SmallCourse
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

ADA = "Ada Bos_12_assignsubmission_file"
TEAM = "Name,ID,Group\nAda Bos,101,Team 1\nBen Eng,102,Team 1\n"
GROUP_WORK = "--roster=class.csv", "--column=Group=Group"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("in/bosada_12_9001_raft.py", "in/bosada_12_9002_raft-1.py"),
        ("in/bosada_12_9001_lab.zip", "in/bosada_LATE_12_9002_lab-1.zip"),
        ("in/bosada_12_9001_raft.py", "in2/bosada_12_9002_my_raft.py"),
    ],
)
def test_newer_file_is_graded_and_named(course: SmallCourse, old: str, new: str) -> None:
    course.write(old, FAILS)
    course.write(new, PASSES)
    printed = course.grade(files="in*/*")
    is_one_download = old.startswith("in/") and new.startswith("in/")
    note = " counts, because it came after " if is_one_download else "left out, because newer files count"
    assert note in Path("out/index.html").read_text() + printed
    (grade,) = course.grades().values()
    assert (grade["score"], grade["withheld"]) == (5 if "LATE" in new else 10, "")


@pytest.mark.parametrize(
    ("first", "second", "choice"),
    [
        ("in/bosada_12_9001_raft.py", "in/bosada_12_9002_final.py", "final.py"),
        ("in/bosada_12_9001_raft.py", "in/bosada_12_9500_raft.zip", "raft.zip"),
        ("in/bosada_12_9002_raft-1.py", "in/bosada_12_9001_raft-2.py", "raft-2.py"),
        ("in/bosada_12_9001_raft.py", "in/bosada_12_9500_raft-20261201.py", "raft-20261201.py"),
        ("in/bosada_12_9001_lab.zip", "in/bosada_12_9500_mine.py", "in/bosada_12_9500_mine.py"),
        (f"in/{ADA}_raft.py", f"in/{ADA}_final.py", "final.py"),
        (f"in/{ADA}/raft.py", f"in/{ADA}/final.py", "final.py"),
        (f"in/{ADA}/raft.py", f"in/{ADA}/final.zip", f"in/{ADA}/final.zip"),
        (f"in/{ADA}/raft.py", f"in2/{ADA}/raft.py", "in2"),
    ],
)
def test_person_chooses_if_nothing_tells_the_order(course: SmallCourse, first: str, second: str, choice: str) -> None:
    course.write(first, FAILS)
    course.write(second, PASSES)
    assert re.search(r"`labgrade regrade out \S+ --file FILE`", course.grade(files="in*/*"))
    assert (list(course.scores().values()), list(Path("out/feedback").iterdir())) == ([None], [])
    assert "has no such candidate" in course.run("regrade", "out", "12", "--file", "other.py", status=2)
    course.run("regrade", "out", "12", "--file", choice)
    assert "questions" not in course.grade(files="in*/*")  # the decision is kept
    assert list(course.scores().values()) == [10]
    assert len(course.feedback_zip()) == 1


def test_raft_that_was_ruled_out_counts_if_it_is_handed_in_again(course: SmallCourse) -> None:
    course.write("in/bosada_12_9001_raft.py", FAILS)
    course.write("in/bosada_12_9002_final.py", PASSES)
    course.grade()
    course.run("regrade", "out", "12", "--file", "raft.py")
    assert course.scores() == {"bosada_12": 0}
    course.write("in/bosada_12_9500_raft-1.py", PASSES)
    course.grade()
    assert course.scores() == {"bosada_12": 10}


@pytest.mark.parametrize(
    "files",
    [
        {"raft.py": PASSES, "backup.zip": PASSES},
        {"raft.py": f"import base\n{PASSES}", "base.py": FAILS},
        {"raft.py": PASSES, "test_raft.py": FAILS},
        {"raft.py": PASSES, "debug.py": "from raft import Make\n"},
    ],
    ids=["copy", "imported", "test", "importing"],
)
def test_other_files_of_an_attempt_are_no_rivals(course: SmallCourse, files: dict[str, str]) -> None:
    for number, (name, text) in enumerate(files.items()):
        course.write(f"in/bosada_12_{9001 + 500 * number}_{name}", text)
    course.grade()
    assert course.scores() == {"bosada_12": 10}


@pytest.mark.parametrize("is_damaged", [True, False], ids=["damaged", "syntax error"])
@pytest.mark.parametrize(
    ("old", "new"),
    [("in/bosada_12_9001_lab.zip", "in/bosada_LATE_12_9500_lab-1.zip"), (f"in/{ADA}/raft.py", f"in2/{ADA}/lab.zip")],
)
def test_older_attempt_is_not_graded_for_one_that_cannot_be(
    course: SmallCourse, old: str, new: str, is_damaged: bool
) -> None:
    course.write(old, PASSES)
    course.grade()
    course.write(new, "def Make(:")
    if is_damaged:
        Path(new).write_bytes(Path(new).read_bytes()[:40])
    assert "Your submission could not be graded: " in course.grade(files="in*/*")
    assert list(course.scores().values()) == [None]


def test_grader_asks_if_only_a_report_came_late(course: SmallCourse) -> None:
    course.write("in/bosada_12_9001_raft.py", PASSES)
    course.write("in/bosada_LATE_12_9500_plots.zip", "print('no Raft')")
    assert "has no score yet: the graded files arrived on time, but a further file was late" in course.grade()


def test_grader_asks_about_lateness_after_going_back_to_a_punctual_attempt(course: SmallCourse) -> None:
    course.write("in/bosada_12_9001_raft.py", PASSES)
    course.write("in/bosada_LATE_12_9500_raft-1.py", FAILS)
    assert "questions" not in course.grade()
    assert "return out --on-time bosada_12`" in course.run("regrade", "out", "12", "--file", "raft.py")
    assert "questions" not in course.run("return", "out", "--on-time", "12")
    assert course.scores() == {"bosada_12": 10}


def test_regrade_does_not_grade_another_file_than_the_one_that_it_is_given(course: SmallCourse) -> None:
    course.write("in/bosada_12_9001_raft.py", FAILS)
    course.write("in/bosada_12_9002_final.py", (REPOSITORY / "raft/raft.py").read_text())
    course.grade()
    said = course.run("regrade", "out", "12", "--file", "in/bosada_12_9002_final.py", status=2)
    assert "has no Raft of the student's own" in said


def test_file_of_a_renamed_student_counts_once(course: SmallCourse) -> None:
    course.write("class.csv", 'Student,ID,Section,Raft (1)\nPoints Possible,,,10\n"Neu, Ada",12,A,\n')
    course.write("in/bosada_12_9001_raft.py", PASSES)
    course.write("in/neuada_12_9001_raft.py", PASSES)
    course.grade("--roster", "class.csv")
    assert len(course.grades()) == len(course.feedback_zip()) == 1


def test_file_that_canvas_exports_again_after_an_extension_is_in_time(course: SmallCourse) -> None:
    course.write("in/bosada_LATE_12_9001_raft.py", PASSES)
    course.grade()
    assert course.scores() == {"bosada_12": 5}
    course.write("in/bosada_12_9001_raft.py", PASSES)
    assert "bosada_12 has changed" not in course.grade()
    assert course.scores() == {"bosada_12": 10}


def test_older_download_from_canvas_does_not_replace_a_newer_one(course: SmallCourse) -> None:
    course.write("first/bosada_12_9001_raft.py", FAILS)
    course.write("second/bosada_12_9002_raft-1.py", PASSES)
    course.grade(files="second/*")
    assert "left out, because newer files count" in course.grade(files="first/*")
    assert list(course.scores().values()) == [10]
    course.run("regrade", "out", "12", "--file", "first/bosada_12_9001_raft.py")
    course.grade(files="second/*")
    assert list(course.scores().values()) == [0]


def test_download_without_numbers_counts_in_the_order_of_the_commands(course: SmallCourse) -> None:
    course.write(f"in2/{ADA}/raft.py", FAILS)
    course.write(f"in/{ADA}/raft.py", PASSES)
    for files, score in ("in2/*", 0), ("in/*", 10), ("in2/*", None):
        course.grade(files=files)
        assert list(course.scores().values()) == [score]
    answer(course, "If the student has gone back to the earlier files")
    assert list(course.scores().values()) == [0]
    assert "has the later files again" in course.grade()
    answer(course, "To stay with the chosen files")
    assert "questions" not in course.grade()
    assert list(course.scores().values()) == [0]


@pytest.mark.parametrize(
    ("file", "score"), [("bosada_LATE_12_9001_raft.py", "5"), (f"{ADA}/raft.py", "10"), ("ada_bos.py", "10")]
)
def test_file_from_elsewhere_replaces_a_submission(course: SmallCourse, file: str, score: str) -> None:
    course.write("class.csv", "Name\nAda Bos\n")
    course.write(f"in/{file}", FAILS)
    course.write("mail/fixed.py", PASSES)
    course.grade("--roster", "class.csv")
    for command in (["regrade", "out", "ada", "--file", "mail/fixed.py"], ["regrade", "out", "ada"]):
        course.run(*command)
        assert course.upload() == {"Ada Bos": score}
    course.grade()
    assert course.upload() == {"Ada Bos": score}


def test_student_whose_name_has_changed_is_not_uploaded_twice(course: SmallCourse) -> None:
    course.write("in/bosada_12_9001_raft.py", FAILS)
    course.write("in/engada_12_9500_raft.py", PASSES)
    assert "have no score yet: they have the same ID, 12" in course.grade()
    assert list(course.scores().values()) == [None, None]
    course.run("remove", "out", "bosada")
    assert course.scores() == {"engada_12": 10}


def test_file_that_has_been_replaced_does_not_come_back(course: SmallCourse) -> None:
    course.write("class.csv", "Name\nAda Bos\n")
    course.write("in/ada_bos.py", FAILS)
    course.write("mail/ada_bos_v2.py", PASSES)
    for files, score in ("in/*", "0"), ("mail/*", "10"):
        course.grade("--roster", "class.csv", files=files)
        assert course.upload() == {"Ada Bos": score}
    assert "in has earlier files again" in course.grade()
    assert "questions" not in answer(course, "If it is an old download")
    assert corrected_upload(course) == {"Ada Bos": "10"}


def test_renamed_files_keep_their_students(course: SmallCourse) -> None:
    course.write("class.csv", "Name,ID\nAda Bos,1001\nBen Eng,1002\n")
    for file in ("1/ada_bos", "1/Participant_12_assignsubmission_file_raft"):
        course.write(f"{file}.py", FAILS)
    for file in ("2/1001-v2", "2/Ben Eng_12_assignsubmission_file_raft"):
        course.write(f"{file}.py", PASSES)
    for files in ("1/*", "2/*"):
        course.grade("--roster", "class.csv", files=files)
    assert {name: g["student"] for name, g in course.grades().items()} == {
        "ada_bos": "Ada Bos",
        "Participant_12": "Ben Eng",
    }


@pytest.mark.parametrize("together", [False, True])
def test_newer_file_of_a_group_in_canvas_counts_for_all_members(course: SmallCourse, together: bool) -> None:
    """The number in its name is a member's, and not always the same one's."""
    course.write("class.csv", TEAM)
    course.write("in/team1_101_9001_raft.py", FAILS)
    if not together:
        course.grade(*GROUP_WORK)
    course.write("in/team1_102_9005_raft.py", PASSES)
    assert "newer files count: team1_101" in course.grade(*GROUP_WORK)
    assert (course.upload(), list(course.scores())) == ({"Ada Bos": "10", "Ben Eng": "10"}, ["team1_102"])


@pytest.mark.parametrize(("command", "adas_score"), [("accept out ada ben", "0"), ("remove out ada", "10")])
def test_staff_decides_between_the_files_of_two_members(course: SmallCourse, command: str, adas_score: str) -> None:
    course.write("class.csv", TEAM)
    course.write("in/ada_bos.py", FAILS)
    course.write("in/ben_eng.py", PASSES)
    assert "ada_bos, ben_eng have no score yet: all are from the group 'Team 1'" in course.grade(*GROUP_WORK)
    assert course.upload() == {}
    course.follow(command)
    assert course.upload() == {"Ada Bos": adas_score, "Ben Eng": "10"}


def test_gone_file_without_a_successor_still_counts(course: SmallCourse) -> None:
    course.write("in/ada.py", PASSES)
    course.write("in/ben.py", PASSES)
    course.grade()
    Path("in/ada.py").unlink()
    assert "questions" not in course.grade()
    assert course.scores() == {"ada": 10, "ben": 10}
