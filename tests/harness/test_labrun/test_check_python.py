"""Tests of labrun/check_python.py, the first command of the installation."""

import runpy
import subprocess
import sys
import tomllib

import pytest

from conftest import REPOSITORY

pytestmark = pytest.mark.platform

SCRIPT = "labrun/check_python.py"


def test_old_python_is_refused() -> None:
    code = f"import runpy, sys; sys.version_info = 3, 9, 6; runpy.run_path({SCRIPT!r}, run_name='__main__')"
    done = subprocess.run([sys.executable, "-S", "-c", code], cwd=REPOSITORY, capture_output=True, text=True)
    assert done.returncode == 1
    assert done.stderr.startswith("Python 3.9 is too old: the lab needs 3.15 or newer.")


@pytest.mark.parametrize("package", ["labrun", "labgrade"])
def test_update_in_an_old_environment_says_how_to_replace_it(package: str) -> None:
    code = f"import sys; sys.version_info = 3, 12, 1; import {package}"
    done = subprocess.run([sys.executable, "-S", "-c", code], cwd=REPOSITORY, capture_output=True, text=True)
    (line,) = done.stderr.splitlines()
    assert line.startswith("Python 3.12 is too old")
    assert "delete .venv" in line


def test_supported_python_is_accepted() -> None:
    oldest = runpy.run_path(str(REPOSITORY / SCRIPT), run_name="__main__")["OLDEST"]
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text("utf-8"))["project"]
    assert project["requires-python"] == ">={}.{}".format(*oldest)


def test_readme_checks_python_before_it_makes_an_environment() -> None:
    assert f"python3 {SCRIPT} && python3 -m venv" in (REPOSITORY / "README.md").read_text("utf-8")
