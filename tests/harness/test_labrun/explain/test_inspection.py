"""Tests of --inspect, alone and as a part of --check."""

import json
import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labrun.explain.inspection import inspect_trial
from labrun.explain.reruns import rerun
from labrun.run.trial_settings import LabTest
from support.changes import INHERITED, changed
from support.virtual_trials import run_or_raise, trial_of
from test_labrun.check.forked_workers import fork_workers

FORGETS_VOTE = """
    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        with self.mu:
            self.votedFor = None  # the mistake
"""
POLLS = """
    def __init__(self, *args):
        import threading, time
        super().__init__(*args)
        def poll():
            while not self.killed():
                {wait}
        threading.Thread(target=poll, daemon=True).start()
"""
ELECTION = "-m", "2A", "-k", "TestInitialElection2A", "--seed=1"


def wrong_step_in(raft: Path) -> str:
    number = next(n for n, line in enumerate(raft.read_text().splitlines(), 1) if "the mistake" in line)
    return f"wrong step at {raft.name}:{number}: *"


def test_wrong_step_of_several_trials_is_listed_once_and_fails_none(lab: Lab) -> None:
    raft = lab.solution(changed(INHERITED, methods=FORGETS_VOTE), "mine.py")
    result = lab.run(*ELECTION, "--raft=mine.py", "--inspect", "--trials=2", "--report=out")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines([wrong_step_in(raft), "*votedFor: ? -> None*", "  repeat with: *--inspect --seed 1"])
    assert result.stdout.str().count("wrong step at") == 1
    for trial in json.loads(Path("out/results.json").read_text())["trials"]:
        assert ([finding["certainty"] for finding in trial["findings"]], trial["warnings"]) == (["proved"], [])


def test_correct_raft_has_no_finding(lab: Lab) -> None:
    result = lab.run(*ELECTION, "--inspect")
    assert "no wrong step and no warning" in result.outlines
    assert "not checked" not in result.stdout.str()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wait", "is_named"),
    [("time.sleep(0.001)", True), ("threading.Event().wait(0.001)", True), ("time.sleep(0.01)", False)],
)
def test_loop_that_polls_too_often_is_named_with_the_gain_of_a_longer_sleep(
    lab: Lab, wait: str, is_named: bool
) -> None:
    raft = lab.solution(changed(INHERITED, methods=POLLS.format(wait=wait)), "mine.py")
    source = "def TestIdle2A(make_config):\n    with make_config(1) as cfg:\n        cfg.checkOneLeader()\n"
    result = lab.run_quick("--raft=mine.py", "--inspect", "--seed=1", source=source)
    result.assert_outcomes(passed=1)
    number = next(n for n, line in enumerate(raft.read_text().splitlines(), 1) if wait in line)
    said = rf"polling uses most of the time: mine.py:{number}, in \S+poll, sleeps for 1 ms. With 10 ms .* \d+ times as fast"
    assert bool(re.search(said, " ".join(result.stdout.str().split()))) == is_named


@pytest.mark.slow
@pytest.mark.parametrize(("option", "runs"), [("--sim", 1), ("--inspect", 2)])
def test_trial_that_passes_is_repeated_only_for_an_inspection(lab: Lab, option: str, runs: int) -> None:
    lab.solution(changed(INHERITED, methods="    import os\n    os.write(1, b'<loaded>')"), "mine.py")
    result = lab.run(*ELECTION, "--raft=mine.py", "-s", option)
    result.assert_outcomes(passed=1)
    assert result.stdout.str().count("<loaded>") == runs


def test_trial_that_cannot_be_repeated_says_that_it_was_not_inspected() -> None:
    result = run_or_raise(trial_of(REPOSITORY / "raft/raft.py", "TestInitialElection2A"))
    other = replace(result.settings, test="TestReElection2A")  # as if the solution had another source of randomness
    (reason,) = inspect_trial(rerun(replace(result, settings=other), LabTest())).unchecked
    assert reason.startswith("not checked: the servers' steps, because a repetition of the trial ended differently")


def test_isolated_servers_are_refused(lab: Lab) -> None:
    lab.run("--inspect", "--isolate").stderr.fnmatch_lines(["ERROR: --inspect *: remove --isolate"])


def test_check_lists_a_wrong_step_beside_a_failure_with_a_command_that_shows_it(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    fork_workers(monkeypatch)
    raft = lab.solution(changed(INHERITED, methods=FORGETS_VOTE), "mine.py")
    source = """
import pytest
pytestmark = getattr(pytest.mark, "2A")

def TestPasses2A(make_config):
    with make_config(2) as cfg:  # with a third server, a rare trial would show a second vote
        cfg.checkOneLeader()

def TestFails2A(make_config):
    with make_config(1) as cfg:
        cfg.fail("another mistake")
"""
    result = lab.run_quick("--raft=mine.py", "--check=900", "-n1", "--seed=1", source=source)
    result.stdout.fnmatch_lines(
        ["another mistake*", "*= 2. 2A, wrong step in *", "Not done: 1 failure and 1 wrong step*"]
    )
    command = [line for line in result.outlines if line.startswith("pytest -m")][1]
    again = lab.run_quick(*shlex.split(command)[1:], source=source)
    again.stdout.fnmatch_lines([wrong_step_in(raft), "*1 passed*"])
