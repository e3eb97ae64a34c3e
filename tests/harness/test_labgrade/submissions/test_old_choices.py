"""An upgrade changes no score and no chosen file.

`released/layouts.tar.xz` has a class with awkward submissions that three releases have graded. The staff has chosen files
for `decided` and `back`, has graded mailed files for four students, and has removed one submission.
"""

import shutil
from pathlib import Path

import pytest

from labgrade.running import batch
from support.course.small_course import PASSES, SmallCourse
from support.released import unpack

TESTS = dict.fromkeys(["TestInitialElection2A", "TestReElection2A", "TestManyElections2A"], "2A")
pytestmark = pytest.mark.slow


@pytest.fixture(params=["3e1d70c", "4856d3b", "f1393c3"])
def course(request, tmp_path, monkeypatch, capsys):
    course = SmallCourse(tmp_path, monkeypatch, capsys)
    monkeypatch.setattr(batch, "collect", lambda grading: TESTS)
    unpack("layouts", tmp_path, request.param)
    monkeypatch.chdir(request.param)
    return course


def results(course):
    return {name: (g["score"], g["withheld"], g["solution"]) for name, g in course.grades().items()}


@pytest.mark.parametrize("begins_with_return", [False, True])
def test_scores_and_files_stay_with_more_trials_and_a_second_download(course, begins_with_return):
    before = results(course)
    if begins_with_return:
        course.run("return", "out")
        assert results(course) == before
    printed = course.grade("--trials=2")
    shutil.copytree("in", "second", copy_function=shutil.copyfile)
    printed += course.grade("--trials=3", files="second/*")
    assert results(course) == before
    assert "earlier results" not in printed


def test_old_choice_that_cost_points_is_asked_about_and_its_correction_is_announced(course):
    asked = [line.split()[0] for line in course.run("return", "out").splitlines() if "keeps the score" in line]
    assert asked == ["backup_1", "lost"]
    assert "backup_1: 0 before, 30 now" in course.run("regrade", "out", "backup", "--file=raft.py")
    course.run("accept", "out", "lost")
    assert "questions" not in course.grade()


def test_regrade_keeps_the_staffs_choices(course):
    before = course.scores()
    course.run("regrade", "out", "decided", "back_7", "sent", "Mailed", "Posted", "plain")
    course.grade()
    assert course.scores() == before


def test_new_upload_ends_the_old_choice(course):
    course.write("in/backup_1_9000_raft-1.py", PASSES)
    assert "backup_1 has no score yet: its files have changed" in course.run("return", "out")
    course.grade()
    assert course.scores()["backup_1"] == 30


@pytest.mark.parametrize("course", ["4856d3b"], indirect=True)
def test_later_piece_is_not_searched_again(course, monkeypatch):
    monkeypatch.chdir("lab4")
    monkeypatch.setattr(batch, "collect", lambda grading: dict.fromkeys(["TestBasic", "TestMulti"], "4A"))
    course.run("grade", "ada", "--out=out", "--trials=2")
    assert "ada: 20 of 20 points" in Path("out/ada/feedback.txt").read_text()
    assert "the controller: ctrl/server.py" in course.grades()["ada"]["solution"]
