"""Tests of `pytest --check` with real processes. Each run ends with a finding or Ctrl-C, long before its time is over."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labgrade.__main__ import main
from labrun.check.checks import HUNT, Part
from labrun.check.jobs import Job, Process
from labrun.trial_id import Key

BROKEN = REPOSITORY / "tests/harness/staff/solutions/broken"
MARKED = 'import os, pytest\npytestmark = getattr(pytest.mark, "2A")\n'
CHECK = "--check=900", "-n2"

# With --seed 1, the test fails at its third trial.
FAILS_RARELY = f"""{MARKED}
def TestRare2A(make_config, request):
    trial = request.node.callspec.params["make_config"] if hasattr(request.node, "callspec") else 0
    with make_config(1) as cfg:
        if request.config.getoption("seed") + trial == 3:
            cfg.fail("only with one seed")
        cfg.end()
"""


@pytest.mark.release
def test_failure_is_shown_with_a_command_that_repeats_it(lab: Lab) -> None:
    result = lab.run("-m", "2A or 2B", f"--raft={BROKEN}/needs_all_votes.py", "--seed=1", *CHECK)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(
        [
            "*= lab: trials and scenarios of * s =*",
            "2A * (? failed) * FAILED",
            "2B * not run",
            "*- first finding: TestReElection2A in virtual time -*",
            "expected one leader, got none*",
        ]
    )
    assert result.outlines[-2:] == [
        "Not done. Next, repeat the failure to see its full report:",
        f"pytest -m 2A -k TestReElection2A --raft {BROKEN}/needs_all_votes.py --sim --paper --seed 1",
    ]


@pytest.mark.release
def test_rare_failure_is_found_and_repeated_first_after_a_change(lab: Lab) -> None:
    result = lab.run_quick("--seed=1", *CHECK, source=FAILS_RARELY)
    result.stdout.fnmatch_lines(["only with one seed*", "Not done*", "pytest -m 2A -k TestRare2A * --seed 3"])
    result = lab.run_quick(*CHECK, source=f"{FAILS_RARELY}# a change\n")  # its own seeds are random
    result.stdout.fnmatch_lines(["2A * 1 (1 failed) * FAILED", "pytest -m 2A -k TestRare2A * --seed 3"])


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("(make_config):\n    os.abort()\n    make_config(1)", "the process ended while the test ran*"),
        ("(make_config, missing):\n    make_config(1)", "fixture 'missing' not found"),
    ],
    ids=["crash", "fixture"],
)
def test_trial_without_a_record_is_a_finding(lab: Lab, body: str, message: str) -> None:
    result = lab.run_quick(*CHECK, source=f"{MARKED}def TestOdd2A{body}\n")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["*first finding: TestOdd2A*", message, "pytest -m 2A -k TestOdd2A *"])


def ended(job: Job, *arguments: str) -> Process:
    process = Process(job, ["-p", "no:cacheprovider", *arguments], {}, can_wait=False)
    while not process.has_ended():
        time.sleep(0.01)
    return process


@pytest.mark.release
def test_job_of_a_hunt_counts_its_scenarios() -> None:
    job = Job(Part("2A", ()), HUNT, (Key("TestHunt2A", 7),), 0.0, is_repetition=True)
    with closing(ended(job)) as process:
        (outcome,) = process.new_outcomes()
        assert (outcome.record.seed, outcome.record.passed, outcome.scenarios, process.waiting) == (7, True, 1, [])


@pytest.mark.release
def test_job_that_cannot_start_says_why() -> None:
    with closing(ended(Job(Part("2A", ()), HUNT, (Key("TestHunt2A", 7),), 1.0), "--raft=missing.py")) as process:
        assert (process.new_outcomes(), process.early_end().crash) == ([], None)
        assert "missing.py" in process.early_end().description


@pytest.mark.release
@pytest.mark.skipif(sys.platform == "win32", reason="the test sends SIGINT")
def test_ctrl_c_shows_the_results_so_far(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pytest", "-m", "2A", *CHECK]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as run:
        assert run.stdout is not None
        assert "checking 2A ...\n" in iter(run.stdout.readline, "")
        run.send_signal(signal.SIGINT)
        output = run.stdout.read()
    assert run.returncode == pytest.ExitCode.INTERRUPTED
    assert "until Ctrl-C" in output
    assert output.endswith("checks:\npytest -m 2A --check\n")


@pytest.mark.release
def test_handout_checks_the_graded_parts_and_estimates_the_points(tmp_path: Path) -> None:
    (tmp_path / "policy.toml").write_text('[tool.labgrade]\nmode = "sim"\npoints = {TestInitialElection2A = 25}\n')
    tree = tmp_path / "lab"
    assert main(["handout", str(tree), "--policy", str(tmp_path / "policy.toml"), "--without-harness-tests"]) == 0
    assert main(["handout", str(tree), "--update"]) == 0  # it keeps the policy
    source = (REPOSITORY / "raft/raft.py").read_text()
    (tree / "raft/base.py").write_text(source)
    (tree / "raft/raft.py").write_text((BROKEN / "needs_all_votes.py").read_text().replace("raft.raft", "raft.base"))
    environment = {"PYTHONPATH": str(tree), "PATH": os.environ["PATH"]}
    command = [sys.executable, "-m", "pytest", *CHECK, "--seed=1"]
    output = subprocess.run(command, cwd=tree, env=environment, capture_output=True, text=True).stdout
    assert "estimate: 25 of 45 points" in output
    assert "\n2B " not in output


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--check --trials=5", "--check chooses its own runs: remove --trials"),
        ("--check --seed=failed", "--check already repeats what failed*"),
        ("--check=5x", "--check takes a number of seconds*"),
    ],
)
def test_wrong_command_line_is_refused(lab: Lab, options: str, message: str) -> None:
    lab.run(*options.split()).stderr.fnmatch_lines([f"ERROR: {message}"])


@pytest.mark.parametrize("is_own", [True, False])
def test_passing_run_of_an_own_raft_mentions_check(lab: Lab, is_own: bool) -> None:
    own = ["--raft", lab.variant("    pass", "mine.py").name] * is_own
    said = [line for line in lab.run_quick("-m", "2A", "--sim", *own).outlines if "--check" in line]
    assert said == ["Am I done? Run: pytest -m 2A --raft mine.py --check"] * is_own
