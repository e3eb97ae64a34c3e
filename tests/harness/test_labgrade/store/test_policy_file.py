"""The grader says when the file of the policy or of the class list has changed, and applies nothing unasked."""

import os
import re
import shutil
from pathlib import Path

import pytest

from support.course.small_course import PASSES, POLICY
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

CLASS = "Name,Due,Submitted\nAda Bos,2026-12-20,2026-12-22\n"


@pytest.fixture
def graded(course):
    course.write("class.csv", CLASS)
    course.write("in/Ada Bos.py", PASSES)
    course.grade("--roster=class.csv", "--trials=2", "--points=InitialElection2A=20", "--race")
    return course


def advice(printed):
    return re.findall("To apply the change: `(.*)`", printed)


@pytest.mark.parametrize(
    ("file", "text", "score"),
    [("policy.toml", POLICY.replace("0.5", "0.1"), "18"), ("class.csv", CLASS.replace("-20", "-23"), "20")],
)
def test_every_command_names_a_changed_file_and_the_command_that_applies_it(graded, file, text, score):
    graded.write(file, text)
    for command in (
        ["grade", "in/Ada Bos.py", "--out=out"],
        ["return", "out"],
        ["regrade", "out", "ada"],
        ["status", "out"],
    ):
        (apply,) = advice(graded.run(*command))
        assert graded.upload() == {"Ada Bos": "10"}
    assert f"{file} has changed" in Path("out/index.html").read_text()
    assert not advice(graded.follow(apply))
    assert graded.upload() == {"Ada Bos": score}
    assert graded.grades()["Ada_Bos"]["tests"][0]["trials"] == 2


@pytest.mark.parametrize("text", [f"# a comment\n{POLICY}", POLICY.replace("trials = 1", "trials = 7")])
def test_edit_without_an_effect_is_not_named(graded, text):
    graded.write("policy.toml", text)
    assert not advice(graded.run("return", "out"))


def test_change_of_a_fixed_setting_needs_a_new_folder(graded):
    graded.write("policy.toml", f"{POLICY}seed = 3")
    assert "--out NEW_FOLDER" in advice(graded.run("return", "out"))[0]


def test_broken_file_is_named_and_a_deleted_one_is_not(graded):
    graded.write("policy.toml", "[tool")
    Path("class.csv").unlink()
    printed = graded.run("return", "out")
    assert "the scores are based on an earlier version of the policy. " in printed
    assert "class.csv" not in printed


def test_copy_of_a_course_watches_its_own_files(graded, tmp_path_factory):
    graded.write("policy.toml", f"{POLICY}rule = 'share'")
    os.chdir(shutil.copytree(Path.cwd(), tmp_path_factory.mktemp("copy") / "course"))
    graded.write("policy.toml", POLICY)
    assert not advice(graded.run("return", "out"))
