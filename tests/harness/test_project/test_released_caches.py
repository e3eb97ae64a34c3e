"""The failures that release f1393c3 left in pytest's cache come back. The tests use only the command line.

`student/myraft.py` in `released/f1393c3.tar.xz` draws a random number when it is imported, and fails for only three
numbers, so no search finds its failures again. `student/caches/` has the caches of `pytest -m 2A --raft myraft.py` with:

    trials              --sim --trials 3 --seed 1
    hunt                --hunt 20 --seed 1
    check               --check 20 --seed 1, which has found a failure in the tests and another in a hunt
    check-after-edit    the same, an edit, and --check 3 -k Many, which has left both failures in `to_repeat`

If seeds ever give other random numbers, replace the three numbers after unpacking the Raft.
"""

from __future__ import annotations

import json
import re
import zlib
from pathlib import Path

import pytest

from labrun import TESTS
from support.fork_server import run_module
from support.released import unpack

FAILED_TESTS = ["TestInitialElection2A", "TestReElection2A"]  # with the seeds 2 and 1


def student_with(cache: str, folder: Path) -> Path:
    """Unpack the student's folder. The keys and values of a cache depend on absolute paths, so adjust them."""
    unpack("f1393c3", folder, "student")
    student = folder.resolve() / "student"
    raft = student / "myraft.py"
    stored = (student / "caches" / cache).rename(student / ".pytest_cache")
    tests_in_json = json.dumps(str(TESTS / "test_2a.py")).strip('"')
    for file in list(filter(Path.is_file, stored.rglob("*"))):
        file.write_text(file.read_text().replace("/tmp/release/lab/tests/test_2a.py", tests_in_json))
        name = file.name.replace("277f3c84", checksum([raft]))
        name = name.replace("fe61a77a", checksum((str(raft), None, "random", None)))
        file.rename(file.with_name(name))
    return student


def checksum(key: object) -> str:
    return f"{zlib.crc32(str(key).encode()):08x}"


def failing_run(student: Path, *options: str) -> str:
    done = run_module("pytest", "-m", "2A", "--raft=myraft.py", *options, cwd=student)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout + done.stderr
    return done.stdout


def check_shows(student: Path, *messages: str) -> bool:
    """A short check is enough, unless the machine is busy."""
    for seconds in (5, 15, 120):
        output = run_module("pytest", "-m", "2A", "--raft=myraft.py", f"--check={seconds}", cwd=student).stdout
        if all(message in output for message in messages):
            return True
    return False


def test_seed_failed_repeats_only_the_failed_trials(tmp_path: Path) -> None:
    output = failing_run(student_with("trials", tmp_path), "--sim", "--seed=failed", "-v")
    assert sorted(re.findall(r"::(\w+).* FAILED", output)) == FAILED_TESTS
    assert "PASSED" not in output


@pytest.mark.slow
def test_seed_last_repeats_the_run(tmp_path: Path) -> None:
    output = failing_run(student_with("trials", tmp_path), "--sim", "--seed=last", "--trials=2", "-v")
    assert sorted(re.findall(r"::(\w+).* FAILED", output)) == FAILED_TESTS


def test_hunt_starts_with_the_saved_scenario(tmp_path: Path) -> None:
    assert "ValueError: rare in hunts" in failing_run(student_with("hunt", tmp_path), "--hunt=1x")


@pytest.mark.slow
def test_check_repeats_the_failed_trials(tmp_path: Path) -> None:
    assert check_shows(student_with("trials", tmp_path), "KeyError: 'rare in tests'")


@pytest.mark.slow
@pytest.mark.parametrize("cache", ["check", "check-after-edit"])
def test_check_repeats_the_failures_of_the_last_check(tmp_path: Path, cache: str) -> None:
    student = student_with(cache, tmp_path)
    raft = student / "myraft.py"
    raft.write_text(raft.read_text().replace("rare in", "again in"))  # so that a stored message does not count
    assert check_shows(student, "KeyError: 'again in tests'", "ValueError: again in hunts")
