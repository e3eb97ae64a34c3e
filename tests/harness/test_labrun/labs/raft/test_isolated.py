"""Tests of --isolate with whole Rafts. test_correct_solutions runs the other correct ones."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labrun.run.isolated.judge import run as isolated_run
from labrun.run.trial_settings import TrialSettings
from labrun.solution import locate
from labrun.solution.solutions import Solutions
from support.paths import SOLUTIONS
from support.virtual_trials import run_failing

pytestmark = pytest.mark.skipif(os.name != "posix", reason="servers are started as POSIX has it")

TESTS = ["TestInitialElection2A", "TestBasicAgree2B", "TestPersist32C", "TestSnapshotInit2D"]


@pytest.fixture(autouse=True, scope="module")
def fork_server() -> Iterator[None]:
    yield
    isolated_run.close()


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["virtual", "real"])
def test_correct_raft_passes_with_isolate_option(lab: Lab, clock: str) -> None:
    options = ["--isolate", "--raft", REPOSITORY / "raft/raft.py", *(["--sim"] if clock == "virtual" else [])]
    result = lab.run("-m", "2A or 2B or 2C or 2D", "-k", " or ".join(TESTS), *options)
    result.assert_outcomes(passed=4)
    result.stdout.re_match_lines(
        [
            rf"lab: --raft \S+ --seed \d+, {clock} time, isolated processes",
            r"Test \(2A\): initial election \.\.\.",
            r"  \.\.\. Passed --   [345]\.\d  3 +\d+ +\d+    0",
        ]
    )


@pytest.mark.release
def test_call_with_the_lock_held_is_named_with_isolated_servers(lab: Lab) -> None:
    broken = SOLUTIONS / "broken/calls_while_holding_the_lock.py"
    result = lab.run("-m", "2A", "-k", "TestReElection2A", "--raft", broken, "--sim", "--isolate", "--seed", 1)
    result.assert_outcomes(failed=1)
    cause = "server * calls Raft.RequestVote at calls_while_holding_the_lock.py:*, in Raft.askForVote, while it holds Raft.mu*"
    result.stdout.fnmatch_lines(["*likely causes*", cause], consecutive=True)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, 7, 1637011656])
def test_lock_taken_twice_is_found_with_isolated_servers(seed: int) -> None:
    """The tickers of all servers wait for a lock that they hold. Some servers are asked for it again after their Kill."""
    found = locate.find(SOLUTIONS / "broken/getstate_deadlocks.py", Path())
    test = REPOSITORY / "tests/test_2a.py", "TestInitialElection2A"
    result = run_failing(TrialSettings(Solutions.of(found), *test, seed, isolate=True), match="has not returned")
    places = {(waits[2], holds[2]) for _, _, waits, holds in result.seen.self_deadlocks}
    assert places == {("Raft.GetState", "Raft.ticker")}
