"""Tests that the lab behaves like a checkout when it lies among the libraries. `.ci/wheel` installs a real wheel."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import ISOLATE, REPOSITORY
from labrun import PACKAGES
from labsim.code_origin import is_library, lies_in
from support.paths import copy_sources

OWN_TEST = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestAgrees2A(make_config):
    with make_config(3) as cfg:
        cfg.one(1, 3, retry=True)
        cfg.end()

def TestCounts2A(make_config):
    with make_config(3) as cfg:
        assert len(cfg.rafts) == 4
"""


@pytest.fixture(scope="module")
def course(tmp_path_factory):
    """A folder with a test, a Raft, and an environment that contains a copy of the lab."""
    folder = tmp_path_factory.mktemp("course")
    packages = folder / "env/lib/site-packages"
    for name in PACKAGES:
        copy_sources(REPOSITORY / name, packages / name)
    shutil.copytree(
        REPOSITORY / "tests", packages / "labrun/lab", ignore=shutil.ignore_patterns("harness", "__pycache__")
    )
    (folder / "env/pyvenv.cfg").touch()
    (folder / "test_mine.py").write_text(OWN_TEST)
    shutil.copy(REPOSITORY / "raft/raft.py", folder / "mine.py")
    return folder


def run(course, *args, cwd=None):
    environment = os.environ | {"PYTHONPATH": str(course / "env/lib/site-packages"), "PYTEST_ADDOPTS": ""}
    command = [sys.executable, "-P", "-m", "pytest", "-q", "-p", "no:hypothesispytest", *args]
    return subprocess.run(command, cwd=cwd or course, env=environment, capture_output=True, text=True).stdout


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--race", ISOLATE])
def test_own_test_runs_and_a_failed_assert_shows_its_values(course, how):
    output = run(course, "test_mine.py", "--raft=mine.py", "--sim", "--seed=1", how)
    assert "1 failed, 1 passed" in output
    assert "assert 3 == 4" in output


def test_labs_tests_run_beside_own_tests(course):
    assert "5/30 tests collected" in run(course, "-m", "2A", "--collect-only")


def test_part_runs_in_an_empty_folder(course, tmp_path):
    assert "3/28 tests collected" in run(course, "-m", "2A", "--collect-only", cwd=tmp_path)


@pytest.mark.parametrize(
    ("path", "inside"),
    [
        ("course", True),
        ("course/raft/log.py", True),
        ("course2/raft.py", False),
        ("course/v/lib/python3.11/site-packages/msgspec/json.py", False),
        ("course/v/lib/python3/dist-packages/six.py", False),
        ("v/site-packages/mine/raft.py", True),
        ("v/site-packages/six.py", False),
    ],
)
def test_innermost_folder_decides(tmp_path, path, inside):
    folders = [str(tmp_path / name) for name in ("course", "v/site-packages", "v/site-packages/mine")]
    assert lies_in(str(tmp_path / path), folders) == inside


def test_libraries():
    assert all(
        is_library(str(file)) for file in (os.__file__, pytest.__file__, REPOSITORY / "labsim/world.py", "<string>")
    )
    assert not any(is_library(str(file)) for file in (Path(__file__), REPOSITORY / "raft/raft.py"))
