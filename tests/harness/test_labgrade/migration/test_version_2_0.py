"""A folder of version 2.0 is converted in its place. test_project/test_released_folders.py compares the scores."""

import itertools
import json
import shutil
from pathlib import Path

import pytest

from labgrade.migration import convert_folder
from labgrade.store.decisions import Extension

from .old_folders import contents, edit, results, withheld
from .test_folder_swap import OUT, convert_until


def test_short_list_becomes_an_extension(released):
    course = released("4c39d745", "terms/gradescope")
    course.run("return", "out")
    (extension,) = results().course.decisions.of_kind(Extension)
    assert "Pia" in extension.student
    assert "extensions.csv" not in course.run("status", "out")


def test_old_files_are_in_the_backup(released):
    course = released("4c39d745", "terms/canvas")
    before = contents(OUT)
    assert "out/before-2.1" in course.run("return", "out")
    backup = contents(OUT / "before-2.1")
    assert backup.items() <= before.items()
    assert {"grading.json", "inputs.json", "decisions.toml", "offered.csv"} <= backup.keys()
    assert not {"inputs.json", "offered.csv"} & contents(OUT).keys()


@pytest.mark.parametrize(
    ("fields", "question"),
    [({"score": 7}, "gave 7 points"), ({"withheld": "its files may be old"}, "2.0 has asked: its files may be old")],
)
def test_other_score_or_lost_question_is_withheld(released, fields, question):
    course = released("4c39d745", grading="finished")
    grades = json.loads(Path("out/grades.json").read_text())["submissions"]
    edit("grades.json", submissions=[g | fields for g in grades])
    course.run("return", "out")
    assert question in withheld()["ann"]
    course.run("accept", "out", "ann")
    assert "ann" not in withheld()


@pytest.mark.parametrize("every", [7, pytest.param(1, marks=pytest.mark.release)])
def test_killed_conversion_is_completed_with_the_same_inputs(released, monkeypatch, every):
    def inputs():
        return {name: data for name, data in contents(OUT).items() if name not in ("inputs.json", "offered.csv")}

    released("4c39d745", "terms/gradescope")
    shutil.copytree(OUT, "original")
    convert_folder(OUT.absolute())
    expected = inputs()
    for step in itertools.count(0, every):
        shutil.rmtree(OUT)
        shutil.copytree("original", OUT)
        if convert_until(step, monkeypatch):
            break
        convert_folder(OUT.absolute())
        assert inputs() == expected, step
    assert step > 20
