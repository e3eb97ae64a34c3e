"""Tests of the levels of the project's tests, on the real collection."""

import os
import subprocess
import sys

import pytest

from conftest import REPOSITORY
from support.released import RELEASES

FAIL_AND_DIE = """
import os

def pytest_runtest_call():
    assert False

def pytest_runtest_logfinish():
    os._exit(9)
"""


def collect(*arguments: str) -> list[str]:
    """Return the cases that the arguments select."""
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments]
    output = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=True).stdout
    return [line for line in output.splitlines() if line.startswith("tests/harness/") and "::" in line]


def files_of(cases: list[str]) -> set[str]:
    return {case.partition("::")[0] for case in cases}


def functions_of(cases: set[str]) -> set[str]:
    return {case.partition("[")[0] for case in cases}


def test_each_file_and_the_oldest_and_newest_folders_are_tested_before_a_change_lands():
    cases = collect("tests/harness", "-m", "not release")
    files = {file.relative_to(REPOSITORY).as_posix() for file in REPOSITORY.glob("tests/harness/test_*/**/test_*.py")}
    assert files_of(cases) == {file for file in files if "/test_tools/" not in file}
    updates = [case for case in cases if "test_released_folders.py::test_handout_is_updated[" in case]
    assert updates[0].endswith(f"[{RELEASES[0]}]")
    assert updates[-1].endswith(f"[{RELEASES[-1]}]")


@pytest.mark.release
def test_each_commit_draws_another_sample_and_a_release_runs_each_function():
    folder = "tests/harness/test_labrun/labs"
    always, optional = (set(collect(folder, "-m", level)) for level in ("ci", "release"))
    one, other = (set(collect(folder, "-m", "ci", f"--sample={commit}")) for commit in "ab")
    assert one != other
    assert always <= one & other
    assert one | other < always | optional

    of_release = set(collect(folder, "-m", "release", "--sample=a"))
    assert of_release < optional
    of_earlier_levels = set(collect(folder, "-m", "not release"))
    assert functions_of(optional) <= functions_of(of_earlier_levels | of_release)


@pytest.mark.release
def test_each_case_runs_in_exactly_one_level():
    in_levels = [case for level in ("quick", "ci", "release") for case in collect("tests/harness", "-m", level)]
    assert sorted(in_levels) == sorted(collect("tests/harness"))


@pytest.mark.release
def test_case_of_a_slow_function_keeps_its_level_if_it_is_selected_alone():
    case, *_ = collect("tests/harness/test_lab/test_correct_solutions.py", "-m", "release")
    assert collect(case, "-m", "release") == [case]


def test_run_that_is_killed_has_named_its_failed_tests(tmp_path):
    (tmp_path / "fail_and_die.py").write_text(FAIL_AND_DIE)
    tests = "tests/harness/test_labrun/report/test_tally.py"
    command = [sys.executable, "-m", "pytest", "-q", "-pfail_and_die", "-pno:cacheprovider", tests]
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    killed = subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, check=False)
    assert killed.returncode == 9
    assert f"\nfailed: {tests}::test_" in killed.stdout
