"""Tests of the levels of the project's tests, on the real collection."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY
from levels import (
    EVERY_CASE_IN_CI,
    ONLY_IN_RELEASE,
    QUICK_FILES,
    QUICK_RUNS,
    SLOWEST_SCREENS,
    STORED_SCREENS,
    is_listed,
)
from support.released import RELEASES

KEEP_LEVELS = """
import json, pathlib

def pytest_collection_finish(session):
    levels = {
        item.nodeid.removeprefix("tests/harness/"): [name for name in ("quick", "ci", "release") if item.get_closest_marker(name)]
        for item in session.items
    }
    pathlib.Path(__file__).with_suffix(".json").write_text(json.dumps(levels))
"""

FAIL_AND_DIE = """
import os

def pytest_runtest_call():
    assert False

def pytest_runtest_logfinish():
    os._exit(9)
"""


def collect(folder: Path, *arguments: str) -> dict[str, str]:
    """Return the level of each case that the arguments select."""
    (folder / "keep_levels.py").write_text(KEEP_LEVELS)
    command = [sys.executable, "-m", "pytest", "--collect-only", "-qq", "-pkeep_levels", *arguments]
    subprocess.run(command, cwd=REPOSITORY, env=os.environ | {"PYTHONPATH": str(folder)}, check=True)
    markers = json.loads((folder / "keep_levels.json").read_text())
    assert [case for case, names in markers.items() if len(names) != 1] == [], "each case needs exactly one level"
    return {case: level for case, (level,) in markers.items()}


@pytest.fixture(scope="module")
def levels(tmp_path_factory):
    return collect(tmp_path_factory.mktemp("levels"), "tests/harness")


def function_of(case):
    return case.partition("[")[0]


def file_of(case):
    return case.partition("::")[0]


def test_each_unlisted_file_has_a_case_that_runs_before_a_change_lands(levels):
    before_landing = {file_of(case) for case, level in levels.items() if level != "release"}
    assert before_landing == {file_of(case) for case in levels if not is_listed(case, ONLY_IN_RELEASE)}


def test_run_that_is_killed_has_named_its_failed_tests(tmp_path):
    (tmp_path / "fail_and_die.py").write_text(FAIL_AND_DIE)
    tests = "tests/harness/test_labrun/report/test_tally.py"
    command = [sys.executable, "-m", "pytest", "-q", "-pfail_and_die", "-pno:cacheprovider", tests]
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    killed = subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, check=False)
    assert killed.returncode == 9
    assert f"\nfailed: {tests}::test_" in killed.stdout


@pytest.mark.release
def test_each_entry_of_the_tables_names_existing_cases(levels):
    quick = [case for case, level in levels.items() if level == "quick"]
    for entries, cases in ((QUICK_FILES + QUICK_RUNS, quick), (EVERY_CASE_IN_CI + ONLY_IN_RELEASE, levels)):
        assert [entry for entry in entries if not any(is_listed(case, [entry]) for case in cases)] == []


def test_only_the_slowest_screens_are_left_to_the_release(levels):
    left = {case for case, level in levels.items() if level == "release" and function_of(case) == STORED_SCREENS}
    assert left == {f"{STORED_SCREENS}[{name}]" for name in SLOWEST_SCREENS}


def test_oldest_and_newest_folders_are_not_left_to_the_release(levels):
    left = [case for case, level in levels.items() if level == "release"]
    assert left
    folders = [case for case in left if "test_released_folders.py" in case]
    assert [case for case in folders if RELEASES[0] in case or RELEASES[-1] in case] == []


@pytest.mark.release
def test_quick_run_leaves_out_no_file_with_a_quick_case(levels, tmp_path):
    quick = {case: level for case, level in levels.items() if level == "quick"}
    assert collect(tmp_path, "tests/harness", "-m", "quick") == quick


@pytest.mark.release
def test_case_keeps_its_level_if_it_is_selected_alone(levels, tmp_path):
    case = next(case for case, level in levels.items() if level == "release")
    assert collect(tmp_path, f"tests/harness/{case}") == {case: "release"}
