"""Two assistants work in their own clones of a course, and git merges their grades folders."""

import shutil
import subprocess
from pathlib import Path

import pytest

from support.course.canvas_class import canvas as canvas
from support.course.canvas_class import gradebook
from support.course.small_course import PASSES, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="needs git")


def git(*arguments):
    settings = ["-c", "user.name=Grace", "-c", "user.email=grace@x.example", "-c", "core.autocrlf=true"]
    subprocess.run(["git", *settings, *arguments], check=True, capture_output=True)


def commit():
    git("add", "-A")
    git("commit", "-m", "grades")


@pytest.mark.parametrize("same_decision", [False, True])
def test_inputs_decisions_and_uploads_of_both_clones_count(canvas, monkeypatch, tmp_path_factory, same_decision):
    git("init")
    commit()
    one, two = tmp_path_factory.mktemp("one"), tmp_path_factory.mktemp("two")
    for clone in one, two:
        git("clone", ".", str(clone))

    monkeypatch.chdir(two)
    monkeypatch.setenv("LOGNAME", "alan")
    if same_decision:
        canvas.run("return", "out", "--late=ben=3")
    canvas.follow("regrade out ada --file repaired.py")
    commit()

    monkeypatch.chdir(one)
    monkeypatch.setenv("LOGNAME", "grace")
    canvas.run("return", "out", "--late=ben=3", gradebook(canvas, "0", "10", "second.csv"))
    canvas.run("accept", "out", "ben")
    canvas.run("return", "out")
    commit()
    git("pull", "--no-rebase", "--no-edit", str(two))

    assert "Before you upload" in canvas.run("status", "out")
    runs = set(Path("out/trials").rglob("records.jsonl"))
    assert "import the earlier upload" in canvas.run("return", "out")
    assert (canvas.scores(), read_scores()) == ({"bosada_11": 10, "engben_12": 5}, {"Bos, Ada": "10"})
    assert len(canvas.decisions()) == 3 + same_decision
    assert set(Path("out/trials").rglob("records.jsonl")) == runs
    assert "Before you upload" not in canvas.run("status", "out")


def test_entries_by_hand_are_merged(canvas, monkeypatch, tmp_path_factory):
    git("init")
    commit()
    clones = {name: tmp_path_factory.mktemp("clone") for name in ("Ada Bos", "Ben Eng")}
    for clone in clones.values():
        git("clone", ".", str(clone))
    for name, clone in clones.items():
        monkeypatch.chdir(clone)
        entries = ['kind = "extension"\nuntil = 2026-12-07', 'kind = "on time"']
        canvas.write("out/decisions.toml", "".join(f'[[decision]]\n{each}\nstudent = "{name}"\n' for each in entries))
        canvas.run("return", "out")
        commit()
    git("pull", "--no-rebase", "--no-edit", str(clones["Ada Bos"]))
    canvas.run("return", "out")
    assert len(canvas.decisions()) == 4


def test_students_own_git_files_change_no_kept_copy(course, monkeypatch, tmp_path_factory):
    files = {"raft.py": PASSES, ".gitignore": "*.json", ".gitattributes": "* text=auto", "cases.json": "{}"}
    for name, text in files.items():
        course.write(f"in/ada/{name}", text)
    course.grade()
    git("init")
    commit()
    clone = tmp_path_factory.mktemp("clone")
    git("clone", ".", str(clone))
    monkeypatch.chdir(clone)
    course.run("regrade", "out", "ada")
    assert course.scores() == {"ada": 10}
