"""Inputs count in the order of the commands, `status` lists them, and `undo` takes one back."""

import os
import shutil
from pathlib import Path

import pytest

from support.course.canvas_class import canvas as canvas
from support.course.canvas_class import gradebook, id_of
from support.course.late_course import answer
from support.course.small_course import FAILS, PASSES, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick


def test_download_of_another_assignment_is_taken_back_by_the_printed_command(canvas):
    canvas.write("other/bosada_11_7001_raft.py", PASSES)
    canvas.write("other/foxcy_13_7002_raft.py", PASSES)
    canvas.grade(files="other/*")
    assert "left out, because newer files count: bosada_11" in canvas.grade()
    assert "took back the download other, with 2 submissions" in answer(canvas, "take it back")
    assert canvas.scores() == {"bosada_11": 0, "engben_12": 10}
    assert not Path("out/foxcy_13").exists()
    assert read_scores() == {"Bos, Ada": "0", "Eng, Ben": "10"}

    canvas.undo("all")  # deletes the decision
    assert canvas.scores()["bosada_11"] == 10


def test_copy_of_a_download_is_taken_back_with_it(canvas):
    canvas.write("other/bosada_11_7001_raft.py", PASSES)
    shutil.copytree("other", "copy")
    for folder in "other", "copy":
        canvas.grade(files=f"{folder}/*")
    canvas.grade()
    answer(canvas, "take it back")
    assert canvas.scores()["bosada_11"] == 0
    canvas.grade(files="other/*")
    assert canvas.scores()["bosada_11"] == 10


def test_class_list_is_taken_back(canvas):
    assert "questions" in canvas.run("return", "out", gradebook(canvas, "3", "4", "wrong.csv"))
    assert "questions" not in canvas.run("undo", "out", id_of(canvas, "wrong.csv"))
    assert "wrong.csv" not in canvas.run("status", "out").partition("decisions")[0]


def test_known_class_list_keeps_its_place_until_it_is_taken_back(canvas):
    canvas.run("return", "out", gradebook(canvas, "0", "10", "second.csv"))
    shutil.copyfile("class.csv", "copy.csv")
    assert "the later second.csv still counts" in canvas.run("return", "out", "--roster=copy.csv")
    assert read_scores() == {}
    answer(canvas, "If it is current")
    assert "may have cleared" in canvas.run("return", "out", "--roster=copy.csv")


@pytest.mark.parametrize(("id", "error"), [("0123abcd", "there is no input or upload"), ("", "no submission would")])
def test_mistake_changes_nothing(canvas, id, error):
    assert error in canvas.run("undo", "out", id or id_of(canvas, "the download"), status=2)
    assert not Path("out/decisions.toml").exists()
    assert read_scores()


@pytest.fixture
def returned(course):
    """Two students have repaired their files. Then the staff passes the first download again."""
    for age, (folder, code) in enumerate([("one", FAILS), ("two", PASSES)]):
        for name in "Ada Bos_11", "Ben Eng_12":
            file = f"{folder}/{name}_assignsubmission_file/raft.py"
            course.write(file, code)
            os.utime(file, (2e9 - 1e9 * age,) * 2)  # the later files look older
        course.grade(files=f"{folder}/*")
    assert set(course.scores().values()) == {10}
    assert "answer 1 question above" in course.grade(files="one/*")
    assert set(course.scores().values()) == {None}
    return course


@pytest.mark.parametrize(
    ("purpose", "score"), [("If it is an old download", 10), ("To keep the later files", 10), ("was a mistake", 0)]
)
def test_earlier_files_that_return_raise_one_question(returned, purpose, score):
    assert "questions" not in answer(returned, purpose)
    assert set(returned.scores().values()) == {score}


def test_one_student_has_gone_back_to_her_earlier_files(returned):
    answer(returned, "If the student has gone back", NAME="ada")
    assert returned.scores() == {"Ada_Bos_11": 0, "Ben_Eng_12": None}


def test_files_that_return_once_more_are_a_question_again(returned):
    answer(returned, "If the student has gone back", NAME="ada")
    assert "Ada_Bos_11 has no score yet" in returned.grade(files="two/*")
    answer(returned, "To grade them")
    assert returned.scores() == {"Ada_Bos_11": 10, "Ben_Eng_12": 10}


def test_answer_about_one_download_does_not_cover_the_next(returned):
    answer(returned, "To keep the later files")
    shutil.copytree("one", "three")
    assert "three has earlier files again" in returned.grade(files="three/*")


def test_correction_does_not_let_an_old_export_win(course):
    for folder, number, day in ("one", 7, 1), ("two", 8, 2), ("one", 7, 1):
        entry = f"submission_{number}:\n  :submitters:\n  - :name: Ada Bos\n  :created_at: 2026-12-0{day} 10:00 Z\n"
        course.write(f"{folder}/submission_metadata.yml", entry)
        course.write(f"{folder}/submission_{number}/raft.py", f"{FAILS}# {number}")
        printed = course.grade(files=f"{folder}/*")
        if not Path("repaired.py").exists():
            course.write("repaired.py", PASSES)
            course.run("regrade", "out", "ada", "--file=repaired.py")
    assert "goes back to other attempts" in printed
    assert list(course.scores().values()) == [None]


def test_all_downloads_on_one_command_line_change_nothing(returned):
    returned.grade(files="two/*")
    for files in "one/* two/*", "two/* one/*":
        assert "questions" not in returned.grade(files=files)
        assert set(returned.scores().values()) == {10}


def test_edited_copy_of_a_class_list_is_refused(canvas):
    (kept,) = Path("out/class-lists").iterdir()
    kept.write_text(kept.read_text().replace("A,\n", "A,3\n"))
    assert "is edited" in canvas.run("return", "out", status=2)


def test_questions_after_a_new_input_name_its_way_back(canvas):
    canvas.write("other/engben_12_7001_raft.py", FAILS)
    assert "questions" in canvas.grade(files="other/*")
    assert "questions" not in answer(canvas, "if it was a mistake to pass the download")
    assert canvas.scores()["engben_12"] == 10
