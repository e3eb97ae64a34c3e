"""labgob, labrpc, raft and the tests of lab 2 work without the other packages, if set up as docs/go.md says."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig

import pytest

from conftest import REPOSITORY

ONE_TEST_OF_EACH_PART = "TestInitialElection2A or TestRejoin2B or TestPersist32C or TestSnapshotInit2D"


@pytest.fixture
def port(tmp_path):
    for package in ("labgob", "labrpc", "raft"):
        shutil.copytree(REPOSITORY / package, tmp_path / package, ignore=shutil.ignore_patterns("__pycache__"))
    for file in REPOSITORY.glob("tests/test_2?.py"):
        shutil.copy(file, tmp_path)
    page = (REPOSITORY / "docs/go.md").read_text()
    for language, name in [("python", "conftest.py"), ("ini", "pytest.ini")]:
        (example,) = re.findall(rf"```{language}\n(.*?)```", page, re.DOTALL)
        (tmp_path / name).write_text(example)
    return tmp_path


def python_output(folder, *arguments):
    """Run Python with the installed libraries. `-S` hides the editable installation of the lab."""
    libraries = os.pathsep.join([sysconfig.get_path("purelib"), sysconfig.get_path("platlib")])
    environment = os.environ | {"PYTHONPATH": libraries, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-S", *arguments]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    return done.stdout + done.stderr


def test_reference_raft_passes(port):
    assert "No module named 'labrun'" in python_output(port, "-c", "import labrun")
    output = python_output(port, "-m", "pytest", "--strict-markers", "-k", ONE_TEST_OF_EACH_PART)
    assert "= 4 passed," in output, output


@pytest.mark.release
def test_skeleton_fails_with_the_message_of_go(port):
    shutil.copy(port / "raft/skeleton.py", port / "raft/raft.py")
    output = python_output(port, "-m", "pytest", "-k", "TestInitialElection2A")
    assert "LabFailure: expected one leader, got none" in output, output


def test_mistyped_import_raises_the_usual_error(port):
    assert "ModuleNotFoundError: No module named 'raft.confg'" in python_output(port, "-c", "import raft.confg")
