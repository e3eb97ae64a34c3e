"""Tests of how .ci/run and .ci/release choose their steps, with a small script of the same kind in a new repository."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the scripts are for Linux")

SCRIPT = f"""#!/usr/bin/env bash
# usage: .ci/small [STEP...]
set -euo pipefail
all_steps=(file tests)
. "$(dirname "$0")/steps.sh"
run_tests() {{ PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 "{sys.executable}" -m pytest -q "${{cache_options[@]}}"; }}
step programs true
step environment true
step file test -e needed
stop_after_failure
step tests run_tests
summarise
"""
TESTS = "def test_always(): pass\ndef test_fixed_later(): assert {}\n"


class Clone:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        shutil.copytree(REPOSITORY / ".ci", folder / ".ci")
        self.git("init")
        self.commit({".ci/small": SCRIPT, "needed": "", "test_it.py": TESTS.format(True)})

    def git(self, *arguments: str) -> None:
        author = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *author, *arguments], cwd=self.folder, check=True, capture_output=True)

    def commit(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.folder / name).write_text(text)
        self.git("add", "--all")
        self.git("commit", "--message=change")

    def run(self, *arguments: str, status: int = 0) -> str:
        done = subprocess.run(["bash", ".ci/small", *arguments], cwd=self.folder, capture_output=True, text=True)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr


@pytest.fixture
def clone(tmp_path: Path) -> Clone:
    return Clone(tmp_path)


def steps_in(output: str) -> list[str]:
    """Return the steps after the two that set the run up."""
    return re.findall(r"(?m)^=== (\w+)$", output)[2:]


def test_named_step_runs_alone_and_the_run_says_so(clone: Clone) -> None:
    output = clone.run("file")
    assert steps_in(output) == ["file"]
    assert output.endswith("NOT TESTED: these steps: tests\nPASSED, but this run was partial\n")


def test_unknown_step_gets_the_usage(clone: Clone) -> None:
    assert clone.run("fil", status=2) == "There is no step or option fil.\n\nusage: .ci/small [STEP...]\n"


def test_failed_repeats_only_the_failed_tests_until_they_pass(clone: Clone) -> None:
    clone.commit({"test_it.py": TESTS.format(False)})
    assert "1 failed, 1 passed" in clone.run(status=1)
    assert "\n1 failed in " in clone.run("--failed", status=1)

    clone.commit({"test_it.py": TESTS.format(True)})
    output = clone.run("--failed")
    assert steps_in(output) == ["tests"]
    assert "\n1 passed in " in output
    assert output.endswith("\nPASSED, but this run was partial\n")
    assert clone.run("--failed").startswith("Nothing has run")


def test_run_without_arguments_repeats_everything_after_a_failure(clone: Clone) -> None:
    clone.commit({"test_it.py": TESTS.format(False)})
    clone.run(status=1)
    clone.commit({"test_it.py": TESTS.format(True)})
    output = clone.run()
    assert steps_in(output) == ["file", "tests"]
    assert "\n2 passed in " in output
    assert output.endswith("\nPASSED\n")


def test_failure_outlasts_other_steps_and_an_uncommitted_fix(clone: Clone) -> None:
    clone.git("mv", "needed", "other")
    clone.commit({})
    clone.run("file", status=1)
    clone.run("tests")
    (clone.folder / "needed").touch()
    output = clone.run("--failed", status=1)
    assert steps_in(output) == ["file"]
    assert "NOT TESTED: your uncommitted changes" in output


def test_failed_also_runs_the_steps_that_were_not_reached(clone: Clone) -> None:
    clone.git("mv", "needed", "other")
    clone.commit({})
    assert steps_in(clone.run(status=1)) == ["file"]
    clone.commit({"needed": ""})
    assert steps_in(clone.run("--failed")) == ["file", "tests"]


def test_step_that_was_killed_is_repeated_as_a_whole(clone: Clone) -> None:
    clone.commit({"test_it.py": TESTS.format(False)})
    clone.run(status=1)
    clone.commit({"test_it.py": TESTS.format("__import__('os')._exit(9)")})
    clone.run(status=1)
    clone.commit({"test_it.py": TESTS.format(True)})
    assert "\n2 passed in " in clone.run("--failed")
