"""A conversion keeps the old folder whole, and may be killed at any point."""

import itertools
import os
import shutil
from pathlib import Path

import pytest

from labgrade.migration import convert_folder
from support.released import BEFORE_2_0

from .old_folders import contents, edit, scores, withheld

OUT, BACKUP = Path("out"), Path("out/before-2.0")


class Killed(BaseException):
    pass


def convert_until(step: int, monkeypatch: pytest.MonkeyPatch) -> bool:
    """Kill a conversion before one of its changes in `out`. Return whether it was complete before that."""
    steps, out = itertools.count(), str(OUT.absolute())

    def killing(function):
        def call(path, *arguments, **options):
            changes = function.__name__ != "open" or set(options.get("mode", "".join(arguments[:1]))) & set("wxa")
            if changes and str(path).startswith(out) and next(steps) >= step:
                raise Killed
            return function(path, *arguments, **options)

        return call

    with monkeypatch.context() as patch:
        for name in ("open", "mkdir", "rename", "replace", "unlink", "rmdir"):
            patch.setattr(Path, name, killing(getattr(Path, name)))
        try:
            convert_folder(OUT.absolute())
        except Killed:
            return False
    return True


def check_kills(monkeypatch: pytest.MonkeyPatch, every: int = 1) -> None:
    shutil.copytree(OUT, "original")
    notes = convert_folder(OUT.absolute())
    expected = contents(OUT)
    for step in itertools.count(0, every):
        shutil.rmtree(OUT)
        shutil.copytree("original", OUT)
        if convert_until(step, monkeypatch):
            break
        if not convert_until(2, monkeypatch):  # the next command is killed, too
            assert convert_folder(OUT.absolute()) == notes, step
        assert contents(OUT) == expected, step
        assert {path.name for path in OUT.glob(".*")} == {".gitattributes", ".gitignore"}
    assert step > 20


@pytest.mark.parametrize(
    "release", [BEFORE_2_0[0], BEFORE_2_0[-1], *(pytest.param(x, marks=pytest.mark.slow) for x in BEFORE_2_0[1:-1])]
)
def test_killed_conversion_is_completed_with_the_same_result(released, monkeypatch, release):
    released(release, grading="finished")
    check_kills(monkeypatch)


@pytest.mark.slow
@pytest.mark.parametrize(("archive", "folder", "every"), [("15d286b2", "parts", 1), ("ec43f416", "terms/moodle", 23)])
def test_killed_conversion_of_a_term_is_completed(released, monkeypatch, archive, folder, every):
    released(archive, folder)
    check_kills(monkeypatch, every)


def test_backup_is_the_old_folder_and_stays_unchanged(released):
    course = released("ec43f416", "terms/canvas")
    before = contents(OUT)
    Path("out/notes.txt").write_text("the staff's own")
    assert "out/before-2.0" in course.run("return", "out")
    assert "before-2.0" not in course.grade("--trials=2", files="one/*")
    course.run("regrade", "out", "ada")
    assert {name: data for name, data in contents(BACKUP).items() if name not in ("lock", ".conversion")} == before
    assert not BACKUP.stat().st_mode & 0o007
    assert Path("out/notes.txt").exists()
    assert not {"uploads.json", "sources.json"} & set(os.listdir(OUT))
    assert convert_folder(OUT) == []


@pytest.mark.parametrize("name", ["trials", "files", "before-2.0"])
def test_submission_with_a_name_that_is_reserved_now_gets_another(released, name):
    course = released("ec43f416", grading="finished")
    Path("out/ann").rename(OUT / name)
    assert f"{name} is now {name}-2" in course.run("return", "out")
    assert scores() == {f"{name}-2": 30, "bob": 0}
    assert (BACKUP / name / "submission.json").exists()


@pytest.mark.parametrize("file", ["uploads.json", "sources.json", "grading.json"])
def test_damaged_folder_is_left_as_it_is(released, file):
    course = released("ec43f416", "terms/canvas")
    (OUT / file).write_text("[")
    before = contents(OUT)
    assert f"{file} is damaged" in course.run("return", "out", status=2)
    assert contents(OUT) | {"lock": b""} == before | {"lock": b""}


def test_damaged_submission_is_named(released):
    course = released("ec43f416", grading="finished")
    Path("out/bob/submission.json").write_text("{")
    assert "submission.json is damaged: bob" in course.run("return", "out")
    assert scores() == {"ann": 30}


def test_folder_that_waits_for_an_answer_about_a_part_keeps_its_way_back(released):
    course = released("15d286b2", "parts")
    assert "out/before-2.0/before-further-parts" in course.run("return", "out")
    assert "part 2B, which may belong to another assignment" in withheld()["bosada_101"]
    OUT.rename("both")
    Path("both/before-2.0/before-further-parts").rename(OUT)
    course.run("return", "out")
    assert (scores(), withheld()) == ({"bosada_101": 30}, {})


def test_stopped_way_back_is_completed(released):
    course = released("15d286b2", "parts")
    shutil.rmtree("out/bosada_101")
    Path("out/uploads.json").write_text("{")
    Path("out/lock").write_text("A command has changed this folder, and has not written the results yet.\n")
    assert "from before that part" in course.run("return", "out")
    assert (scores(), withheld()) == ({"bosada_101": 30}, {})


def test_folder_whose_own_file_yielded_to_a_submission_keeps_its_class_list(released):
    course = released("ec43f416", "terms/canvas")
    Path("out/roster.csv").rename("out/labgrade-roster.csv")
    Path("out/mystery").rename("out/roster.csv")
    edit("roster.csv/submission.json", name="roster.csv")
    course.run("return", "out")
    assert course.grades()["roster.csv-2"]["names"] == "Fry, Lu"
