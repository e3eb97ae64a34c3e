"""A grades folder keeps what the staff has said, wherever a command stops."""

import contextlib
import itertools
import shutil
import tempfile
from pathlib import Path

import pytest

from labgrade.commands import settings
from labgrade.store.grades_folder import read_settings
from labgrade.submissions.safe_copy import SubmissionCopy
from support.course.failing_writes import Killed, from_write, kill
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course
from support.course.submissions import folder

pytestmark = pytest.mark.quick


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("is_first", [True, False])
def test_grading_goes_on_after_a_kill_at_each_write(course, is_first, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(folder(tmp_path / "tmp", {})))
    Path("out").mkdir()
    if not is_first:
        course.write("in/ada.py", FAILS)
        course.grade()
    Path("out").rename("before")
    course.write("in/ada.py", PASSES)
    for number in itertools.count():
        shutil.copytree("before", "out")
        with contextlib.suppress(Killed), from_write(number, kill):
            course.grade("--late=ada")
            break
        if not is_first and course.scores() == {"ada": 0} and len(list(Path("out/trials/ada").iterdir())) > 1:
            assert "the results are not up to date" in course.run("status", "out")
        course.grade("--late=ada")
        assert course.scores() == {"ada": 5}
        assert "not up to date" not in course.run("status", "out")
        shutil.rmtree("out")
    assert number > 20


def test_policy_goes_on_and_its_changes_are_announced(course):
    course.write("in/ada.py", PASSES)
    course.grade("--late=ada", "--points=TestInitialElection2A=40", "--sandbox=none")
    course.run("grade", "in/ada.py", "--out=out")
    assert course.scores() == {"ada": 20}
    assert read_settings(Path("out")).policy.sandbox == "auto"
    assert "new policy for the whole class: points = {}, not {'TestInitialElection2A': 40.0}" in course.grade()


def test_one_part_does_not_take_the_place_of_another(course, monkeypatch):
    course.write("in/ada.py", PASSES)
    course.grade()
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestBasicAgree2B": "2B"})
    assert "with -m '2A or 2B'" in course.run("grade", "in/ada.py", "--out=out", "--policy=2B", status=2)


def test_own_test_is_found_after_the_course_has_moved(course):
    folder(Path("old"), {"in/ada.py": PASSES, "tests/test_mine.py": ""})
    course.run("grade", "old/in/ada.py", "--out=old/out", "--trials=1", "--with=old/tests/test_mine.py")
    Path("old").rename("new")
    assert read_settings(Path("new/out")).policy.tests == [str(Path("new/tests/test_mine.py").absolute())]


def test_known_files_are_not_unpacked_again(course, monkeypatch):
    folder(Path("in/ada"), {"raft.py": FAILS, "final.py": PASSES})
    course.write("in/ben.zip", PASSES)
    course.grade()
    copied, add_file = set(), SubmissionCopy.add_file
    monkeypatch.setattr(
        SubmissionCopy, "add_file", lambda copy, path, name: copied.add(name) or add_file(copy, path, name)
    )
    course.run("return", "out", "--late=ada")
    course.run("accept", "out", "ada")
    course.run("regrade", "out", "ada", "--file=final.py")
    course.grade()
    assert (copied, course.scores()) == (set(), {"ada": 5, "ben": 10})


def test_other_users_cannot_list_a_new_folder(course):
    course.write("in/ada.py", PASSES)
    course.grade()
    assert not Path("out").stat().st_mode & 0o006


def test_folder_needs_neither_the_download_nor_its_outputs(course):
    course.write("in/ada.zip", PASSES)
    course.write("class.csv", "Name\nAda\n")
    course.grade("--roster=class.csv", "--late=ada")
    for name in ("in", "out/ada", "out/feedback"):
        shutil.rmtree(name)
    for name in ("class.csv", "policy.toml", "out/grades.json", "out/scores.csv", "out/roster.csv"):
        Path(name).unlink()
    course.run("regrade", "out", "ada")
    course.run("grade", "--out=out", "--trials=2")
    assert (course.upload(), course.grades()["ada"]["tests"][0]["passed"]) == ({"Ada": "5"}, 2)


def test_failed_trials_keep_counting_with_fewer_trials(course):
    course.write("in/ada.py", PASSES)
    course.grade("--trials=2")
    (file,) = Path("out/trials").glob("ada/*/runs/*/box/report/records.jsonl")
    first, second = file.read_text().splitlines()
    file.write_text(f"{first}\n{second.replace('passed', 'failed')}\n")
    course.grade("--trials=1")
    assert course.scores() == {"ada": 0}


def contents_of_grades():
    return {file: file.read_bytes() for file in Path("out").rglob("*") if file.is_file()}


@pytest.mark.parametrize(
    "command", ["grade in/ada.py in/ben.py --out=out", "return out --late=ada", "regrade out ada", "status out"]
)
def test_mistake_in_the_decisions_changes_nothing(course, command):
    course.write("in/ada.py", PASSES)
    course.grade("--on-time=ada")
    course.write("in/ben.py", FAILS)
    course.write("out/decisions.toml", Path("out/decisions.toml").read_text().replace('"ada"', '"adda"'))
    before = contents_of_grades()
    assert "out/decisions.toml, line 4: there is no submission adda" in course.run(*command.split(), status=2)
    assert contents_of_grades() == before


def test_deleting_a_decision_undoes_it(course):
    course.write("in/ada.py", PASSES)
    course.grade("--late=ada")
    assert "has changed" not in course.run("status", "out")
    course.undo("ada")
    assert (course.scores(), course.decisions()) == ({"ada": 10}, [])


@pytest.mark.parametrize("name", ["grading.json", "inputs/*.json"])
@pytest.mark.parametrize("text", ["", "[]", '{"format": 2, "policy": 1, "submissions": 1}'])
def test_damaged_input_is_reported(course, name, text):
    course.write("in/ada.py", PASSES)
    course.grade()
    (file,) = Path("out").glob(name)
    file.write_text(text)
    assert f"{file.name} is damaged" in course.run("return", "out", status=2)
