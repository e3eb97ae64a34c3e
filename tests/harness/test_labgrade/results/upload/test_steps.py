"""Which commands write an upload, what a further upload repeats, and which files look ready to upload."""

import zipfile
from pathlib import Path

import pytest

from support.course.canvas_class import canvas as canvas
from support.course.canvas_class import gradebook, id_of
from support.course.late_course import answer
from support.course.small_course import PASSES, POLICY, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

BOTH = {"Bos, Ada": "0", "Eng, Ben": "10"}


def pages():
    """The students in the zip at the top of the folder."""
    if not Path("out/feedback.zip").exists():
        return []
    with zipfile.ZipFile("out/feedback.zip") as archive:
        return [name.partition("_")[0] for name in archive.namelist()]


def kept_uploads():
    return {file: file.read_bytes() for file in Path("out/uploads").glob("*/*")}


def test_grade_with_a_class_list_writes_the_upload(canvas):
    assert (read_scores(), pages()) == (BOTH, ["bosada", "engben"])
    assert "\nupload out/scores.csv: the scores of 2 students" in canvas.transcript[-1]


def test_grade_writes_no_upload_while_a_question_is_open(course):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.write("in/engben_12_5002_raft.py", PASSES)
    course.grade(gradebook(course, ada="3"))
    assert (read_scores(), pages(), kept_uploads()) == ({}, [], {})
    answer(course, "to write the upload without the withheld scores")
    assert (read_scores(), pages()) == ({"Eng, Ben": "10"}, ["engben"])


def test_answers_write_one_upload_after_the_last_question(course):
    course.write("policy.toml", POLICY.replace("0.5", "[0.1, 0.5]"))
    course.write("in/bosada_LATE_11_5001_raft.py", PASSES)
    course.write("in/engben_LATE_12_5002_raft.py", PASSES)
    course.grade(gradebook(course))
    course.run("return", "out", "--late=ada=2")
    assert not kept_uploads()
    course.run("return", "out", "--late=ben=30")
    assert read_scores() == {"Bos, Ada": "9", "Eng, Ben": "5"}


def test_return_without_news_keeps_the_files_and_adds_no_upload(canvas):
    before = kept_uploads()
    assert "unless you have done so, upload out/scores.csv" in canvas.run("return", "out", gradebook(canvas))
    assert (read_scores(), pages(), kept_uploads()) == (BOTH, ["bosada", "engben"], before)


@pytest.mark.parametrize("command", ["regrade out ada --file repaired.py", "remove out ben"])
def test_command_that_changes_a_score_removes_the_files_but_not_the_upload(canvas, command):
    before = kept_uploads()
    canvas.follow(command)
    assert (read_scores(), pages(), kept_uploads()) == ({}, [], before)


def test_second_upload_from_one_list_repeats_nothing_and_names_the_first(canvas):
    (first,) = Path("out/uploads").iterdir()
    canvas.follow("regrade out ada --file repaired.py")
    assert f"import the earlier upload {first} first, unless you have done so" in canvas.run("return", "out")
    assert (read_scores(), pages()) == ({"Bos, Ada": "10"}, ["bosada"])


def test_upload_that_is_taken_back_goes_into_the_next_one(canvas):
    canvas.follow("regrade out ada --file repaired.py")
    answer(canvas, "take it back")
    assert "earlier upload" not in canvas.run("return", "out")
    assert (read_scores(), pages()) == ({"Bos, Ada": "10", "Eng, Ben": "10"}, ["bosada", "engben"])


def test_upload_with_a_withdrawn_score_is_not_recommended(canvas):
    printed = canvas.follow("remove out ben")
    assert "has outdated scores of Eng, Ben" in printed
    assert "import the earlier" not in printed


@pytest.mark.parametrize(
    ("grades", "rows", "students"),
    [(("0", "10"), {}, []), (("0", ""), {"Eng, Ben": "10"}, ["engben"])],
    ids=["arrived", "one has not arrived"],
)
def test_newer_list_brings_back_only_what_has_not_arrived(canvas, grades, rows, students):
    assert "earlier upload" not in canvas.run("return", "out", gradebook(canvas, *grades))
    assert (read_scores(), pages()) == (rows, students)


def test_regrade_is_not_lost_if_the_list_comes_before_its_upload(canvas):
    canvas.follow("regrade out ada --file repaired.py")
    assert "questions" not in canvas.run("return", "out", gradebook(canvas, "0", "10"))
    assert (read_scores(), pages()) == ({"Bos, Ada": "10"}, ["bosada"])


def test_kept_grade_gets_a_new_page_without_a_row(canvas):
    canvas.run("return", "out", gradebook(canvas, "4", "10"))
    canvas.run("keep", "out", "ada")
    canvas.run("return", "out")
    assert (read_scores(), pages()) == ({}, ["bosada"])


@pytest.mark.parametrize(("grade", "may_pay_twice"), [("4", True), ("6", False)])
def test_question_says_if_the_grade_may_have_a_second_penalty(canvas, grade, may_pay_twice):
    canvas.run("return", "out", "--late=ben")
    printed = canvas.run("return", "out", gradebook(canvas, "0", grade))
    assert f"the gradebook has {grade}, and the lab's score is 5" in printed
    assert ("Eng, Ben may pay twice" in printed) == may_pay_twice


def test_return_applies_a_policy_and_keeps_the_folders_options(course):
    course.write("in/bosada_LATE_11_5001_raft.py", PASSES)
    course.grade("--points=TestInitialElection2A=20")
    course.write("policy.toml", POLICY.replace("0.5", "0.1"))
    assert "late_penalty = 0.1, not 0.5" in course.run("return", "out", "--policy=policy.toml", gradebook(course))
    assert (course.scores(), read_scores()) == ({"bosada_11": 18}, {"Bos, Ada": "9"})


def test_upload_from_a_list_that_is_taken_back_overwrites_no_grade(canvas):
    canvas.follow("regrade out ada --file repaired.py")
    canvas.run("return", "out", gradebook(canvas, "7", "10", "new.csv"))
    canvas.run("return", "out", gradebook(canvas, "0", "10", "old.csv"))
    canvas.run("accept", "out", "ada")
    canvas.run("return", "out")
    assert read_scores() == {"Bos, Ada": "10"}
    printed = canvas.run("undo", "out", id_of(canvas, "old.csv"))
    assert "the gradebook has 7" in printed
    assert "has outdated scores of Bos, Ada" in printed
    assert read_scores() == {}


def test_imported_score_that_no_longer_counts_is_named(canvas):
    assert "no longer count" not in canvas.run("return", "out", gradebook(canvas, "0", "10"))
    assert "still has the uploaded scores of Eng, Ben" in canvas.run("remove", "out", "ben")
    assert "no longer count" not in canvas.run("return", "out", gradebook(canvas, "0", ""))


def test_page_without_a_row_returns_if_its_upload_was_skipped(course):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.write("in/engben_12_5002_raft.py", PASSES)
    course.grade(gradebook(course, ada="3"))
    course.run("keep", "out", "ada")
    course.run("return", "out")
    course.run("return", "out", gradebook(course, ada="3.00"))
    assert pages() == ["bosada", "engben"]


def test_page_from_before_the_first_class_list_is_not_repeated(course):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.grade()
    assert "pass a class list" in course.run("return", "out")
    assert (read_scores(), pages()) == ({}, ["bosada"])
    course.run("return", "out", gradebook(course))
    assert (read_scores(), pages()) == ({"Bos, Ada": "10"}, [])


def test_gradebook_of_another_assignment_is_a_question(canvas):
    canvas.write("other.csv", Path("class.csv").read_text().replace("Raft (47)", "Lab 3 (48)"))
    assert "earlier uploads were for another assignment" in canvas.run("return", "out", "--roster=other.csv")
    assert read_scores() == {}
    answer(canvas, "If the scores belong there")
    assert read_scores() == BOTH
