"""The failures that releases have left in pytest's cache come back. The tests use only the command line.

`student/myraft.py` in `released/COMMIT.tar.xz` draws a random number in each trial, and fails for only a few numbers, so
no search finds its failures again. `student/caches/` has the caches of `pytest -m 2A --raft myraft.py` with:

    trials              --sim --trials 3 --seed 1. Since 25cf341, one test has failed differently with two seeds
    real                -k Initial --seed 700 -W error::UserWarning, on real threads; since 25cf341
    hunt                --hunt 20 --seed 1
    check               --check --seed 1, which has listed a failure in the tests and another in a hunt
    check-after-edit    the same, an edit, and --check 3 -k Many, which has repeated neither failure

If seeds ever give other random numbers, replace the numbers after unpacking the Raft.
"""

from __future__ import annotations

import hashlib
import json
import re
import zlib
from pathlib import Path

import msgspec
import pytest

from labrun import HOME
from support.fork_server import run_module
from support.released import unpack

FIRST_FAILURES = ["TestInitialElection2A[trial1]", "TestReElection2A"]  # with the seeds 2 and 1
FAILED_TRIALS = {"f1393c3": {*FIRST_FAILURES}, "25cf341": {*FIRST_FAILURES, "TestInitialElection2A[trial2]"}}

each_release = pytest.mark.parametrize("release", list(FAILED_TRIALS))


def student_with(release: str, cache: str, folder: Path) -> Path:
    """Unpack the student's folder. The keys and values of a cache depend on absolute paths, so adjust them."""
    unpack(release, folder, "student")
    student = folder.resolve() / "student"
    stored = (student / "caches" / cache).rename(student / ".pytest_cache")
    for file in list(filter(Path.is_file, stored.rglob("*"))):
        file.write_text(re.sub(r"/tmp/release/lab/([\w/.]+)", path_in_this_lab, file.read_text()))
        file.rename(file.with_name(released_name(file, student / "myraft.py")))
    return student


def path_in_this_lab(match: re.Match[str]) -> str:
    return json.dumps(str(HOME / match[1])).strip('"')


def released_name(file: Path, raft: Path) -> str:
    """Return the name that the release would have given a file of its cache with today's paths."""
    if file.match("lab-failures/*.json"):
        failure = json.loads(file.read_text()) | {"sightings": []}
        return hashlib.sha256(msgspec.json.encode(failure)).hexdigest()[:20] + ".json"
    if file.match("lab/check/*"):
        return checksum([raft])
    return file.name.replace("fe61a77a", checksum((str(raft), None, "random", None)))


def checksum(key: object) -> str:
    return f"{zlib.crc32(str(key).encode()):08x}"


def failing_run(student: Path, *options: str) -> str:
    done = run_module("pytest", "-m", "2A", "--raft=myraft.py", *options, cwd=student)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout + done.stderr
    return done.stdout


def failed_trials(output: str) -> set[str]:
    return set(re.findall(r"::(\S+).* FAILED", output.replace("[trial0]", "")))  # a single trial has no number


def check_shows(student: Path, *messages: str) -> bool:
    """A short check is enough, unless the machine is busy."""
    for seconds in (5, 15, 120):
        output = run_module("pytest", "-m", "2A", "--raft=myraft.py", f"--check={seconds}", cwd=student).stdout
        if all(message in output for message in messages):
            return True
    return False


@each_release
def test_seed_failed_repeats_only_the_failed_trials(tmp_path: Path, release: str) -> None:
    output = failing_run(student_with(release, "trials", tmp_path), "--sim", "--seed=failed", "-v")
    assert failed_trials(output) == FAILED_TRIALS[release]
    assert "PASSED" not in output


@pytest.mark.slow
@each_release
def test_seed_last_repeats_the_run(tmp_path: Path, release: str) -> None:
    output = failing_run(student_with(release, "trials", tmp_path), "--sim", "--seed=last", "--trials=3", "-v")
    assert failed_trials(output) == FAILED_TRIALS[release]


@each_release
def test_hunt_starts_with_the_saved_scenario(tmp_path: Path, release: str) -> None:
    assert "ValueError: rare in hunts" in failing_run(student_with(release, "hunt", tmp_path), "--hunt=1x")


@pytest.mark.slow
@each_release
def test_command_from_a_check_runs_the_listed_scenario(tmp_path: Path, release: str) -> None:
    output = failing_run(student_with(release, "check", tmp_path), "--hunt=3x", "--inspect", "--seed=1")
    assert "only the scenario that --check has listed runs" in output
    assert "ValueError: rare in hunts" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "cache", "message"),
    [
        ("f1393c3", "trials", "KeyError: 'rare in tests'"),
        ("25cf341", "trials", "IndexError: rare in a second seed"),
        ("25cf341", "real", "RuntimeError: rare in real time"),
    ],
)
def test_check_repeats_the_failed_trials(tmp_path: Path, release: str, cache: str, message: str) -> None:
    assert check_shows(student_with(release, cache, tmp_path), message)


@pytest.mark.slow
def test_check_repeats_an_older_seed_after_a_fix_for_the_newest(tmp_path: Path) -> None:
    student = student_with("25cf341", "trials", tmp_path)
    raft = student / "myraft.py"
    only_seed_2_fails = re.sub("239012803|424976076", "-1", raft.read_text())
    raft.write_text(only_seed_2_fails)
    assert check_shows(student, "KeyError: 'rare in tests'")


@pytest.mark.slow
@each_release
@pytest.mark.parametrize("cache", ["check", "check-after-edit"])
def test_check_repeats_the_failures_of_the_last_check(tmp_path: Path, release: str, cache: str) -> None:
    student = student_with(release, cache, tmp_path)
    raft = student / "myraft.py"
    raft.write_text(raft.read_text().replace("rare in", "again in"))  # so that a stored message does not count
    assert check_shows(student, "KeyError: 'again in tests'", "ValueError: again in hunts")
