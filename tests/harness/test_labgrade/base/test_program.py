"""The grader runs no code from the current folder, which may be a student's."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base import policy
from labgrade.base.errors import GradingError
from labrun import HOME, PACKAGES
from labrun.installation.lab_files import MANIFEST, TOOLS
from support.changes import PLAIN
from support.course.submissions import folder

COMMAND = str(Path(sysconfig.get_path("scripts"), "labgrade"))
MODULES = [*PACKAGES, "conftest", "pytest", "msgspec", "jinja2", "shlex", "typing", "__future__"]


@pytest.mark.parametrize(
    ("program", "modules"),
    [([sys.executable, "-m", "labgrade"], MODULES), ([COMMAND], [*MODULES, "labgrade", "types"])],
    ids=["python -m", "command"],
)
def test_grading_imports_nothing_from_the_current_folder(tmp_path, program, modules):
    for name in modules:
        (tmp_path / f"{name}.py").write_text(f"raise SystemExit('the student has run {name}')")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --no-such-option")
    folder(tmp_path / "in", {"ada.py": PLAIN, "ben/a.py": PLAIN, "ben/b.py": f"{PLAIN}x = 1"})  # Ben gets a question
    command = [*program, "grade", "in/ada.py", "in/ben", "--out=out", "--policy=2A", "--trials=1", "--seed=1"]
    environment = os.environ | {"PYTHONPATH": str(HOME)}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert " 30/30 " in done.stdout, done.stderr
    assert "labgrade regrade out ben" in done.stdout  # perhaps with its path
    assert "-m labgrade" not in done.stdout


def test_program_that_imports_the_grader_keeps_its_own_modules(tmp_path):
    (tmp_path / "course").mkdir()
    (tmp_path / "course/__init__.py").write_text("import labgrade")
    (tmp_path / "course/__main__.py").write_text("import helper")
    (tmp_path / "helper.py").touch()
    subprocess.run([sys.executable, "-m", "course", "labgrade"], cwd=tmp_path, check=True)


def test_lab_of_a_handout_is_not_the_default(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lab = 'name = "echo"\nsolution = "echo.py"\nserver = "Make"\nparts.A = {subject = "all", tests = "test_a.py"}'
    Path("lab.toml").write_text(f"[lab]\n{lab}")
    Path("test_a.py").touch()
    assert policy.read(None).lab == str(tmp_path)
    Path(TOOLS).mkdir()
    Path(TOOLS, MANIFEST).touch()
    with pytest.raises(GradingError, match="is a handout"):
        policy.read(None)


def test_lab_of_a_submission_is_not_the_default(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    lab = 'name = "echo"\nsolution = "echo.py"\nserver = "Make"\nparts.A = {subject = "all", tests = "test_a.py"}'
    Path("lab.toml").write_text(f"[lab]\n{lab}")
    Path("test_a.py").write_text(f"open({str(tmp_path / 'ran')!r}, 'w')")
    assert main(["grade", ".", "--out", f"{tmp_path}-grades"]) == 2
    assert "belongs to the submission" in capsys.readouterr().err
    assert not Path("ran").exists()
