"""Tests that a hunt's printed command repeats its failure in a folder that has only the solution."""

import json
import shlex
import shutil
from pathlib import Path
from typing import Any

import pytest

from conftest import Lab
from support.changes import PLAIN, changed
from support.paths import BROKEN, SOLUTIONS

pytestmark = pytest.mark.slow

ONLY_FOR_THREE = {"self.matchIndex)[(len(self.peers) - 1) // 2]": "self.matchIndex)[len(self.peers) // 2]"}
SHRINKS = "import labrun.hunt.search as search\nsearch.MAX_SHRINK_RUNS = {runs}\n"


def failure_of(lab: Lab, *args: str) -> dict[str, Any]:
    """Run pytest, and return the record of its only failure."""
    shutil.rmtree("out", ignore_errors=True)
    result = lab.run_as_given(*args, "--report=out")
    (record,) = (each for each in json.loads(Path("out/results.json").read_text())["trials"] if each["cause"])
    assert record["repeat"] in result.outlines
    return record


def assert_repeats_elsewhere(lab: Lab, record: dict[str, Any], *files: str) -> None:
    """Run a record's command in a fresh folder, with the solution and these further files."""
    fresh = lab.pytester.mkdir("fresh")
    for file in ("my.py", *files):
        (fresh / file).parent.mkdir(exist_ok=True)
        shutil.copy(file, fresh / file)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(fresh)
        again = failure_of(lab, *shlex.split(record["repeat"])[1:], "-pno:cacheprovider")
    assert (again["cause"], again["message"]) == (record["cause"], record["message"])


def test_written_scenario(lab: Lab) -> None:
    shutil.copy(BROKEN / "forgets_vote.py", "my.py")
    record = failure_of(lab, "-m2A", "--hunt=1x", "-k", "votes_once", "--raft=my.py", "--seed=5")
    assert record["repeat"] == "pytest -m 2A --hunt 1x -k votes_once_in_a_term --raft my.py --seed 5"
    assert_repeats_elsewhere(lab, record)


def test_later_case_of_a_sweep(lab: Lab) -> None:
    lab.solution(changed(PLAIN, ONLY_FOR_THREE), "my.py")
    record = failure_of(lab, "-k", "counts_only_the_entries_that_it_sent", "--raft=my.py", "--seed=2")
    assert "servers = 4" in record["story"]
    assert record["repeat"].endswith("--seed 3")
    assert_repeats_elsewhere(lab, record)


def test_later_walk_that_is_not_shrunk(lab: Lab) -> None:
    lab.solution(changed(PLAIN, ONLY_FOR_THREE), "my.py")
    lab.solution(SHRINKS.format(runs=0), "hasty.py")
    record = failure_of(lab, "-m2B", "--hunt=2000x", "-k", "TestHunt", "--raft=my.py", "--seed=1", "-phasty")
    assert "--hunt 1x -k TestHunt2B" in record["repeat"]
    assert_repeats_elsewhere(lab, record, "hasty.py")


def test_shrunk_walk_needs_only_the_file_that_its_command_names(lab: Lab) -> None:
    shutil.copy(BROKEN / "half_the_votes_are_enough.py", "my.py")
    record = failure_of(lab, "-m2A", "--hunt=500x", "-k", "TestHunt", "--raft=my.py", "--seed=1")
    file = shlex.split(record["repeat"])[1]
    assert (Path(file).parent.name, Path(file).read_text()) == ("lab-scenarios", record["story"])
    assert_repeats_elsewhere(lab, record, file)
    shutil.copy(SOLUTIONS / "styles/ticker.py", "my.py")
    mended = lab.run_as_given(*shlex.split(record["repeat"])[1:])
    assert "confirm the fix with --trials 50" in " ".join(mended.stdout.str().split())


def test_failure_behind_an_ignored_rule(lab: Lab) -> None:
    shutil.copy(BROKEN / "forgets_vote.py", "my.py")
    command = "-k", "votes_once_in_a_term", "--raft=my.py", "--seed=1"
    first = failure_of(lab, *command)
    record = failure_of(lab, *command, "--ignore-rules=two-leaders,two-leaders-in-GetState")
    assert record["message"] != first["message"]
    assert '--ignore-rules "two-leaders,two-leaders-in-GetState"' in record["repeat"]
    assert_repeats_elsewhere(lab, record)
