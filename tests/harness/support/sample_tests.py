"""Small lab tests for the tests of options, and checks of their output."""

import re

import pytest

from conftest import Lab


def seed_of(result: pytest.RunResult) -> str:
    found = re.search(r"^lab: --raft .+ --seed (\d+)", result.stdout.str(), re.MULTILINE)
    assert found
    return found[1]


FAILS_WITH_SEED = """
import pytest
pytestmark = getattr(pytest.mark, "2A")

def TestDraws2A(make_config):
    with make_config(1) as cfg:
        cfg.fail(f"drew {cfg.rng.random()} and {__import__('random').random()}")
"""

FAILS_AT_TIMES = """
import pytest
pytestmark = getattr(pytest.mark, "2A")

def TestFails2A(make_config):
    with make_config(1) as cfg:
        cfg.begin("Test (2A): sometimes")
        k = int(cfg._trial.seed.split(":")[0])
        if k % 3 == 0:
            cfg.fail(f"{k} divides by three", "facts")
        cfg.end()

def TestPasses2A(make_config):
    with make_config(1) as cfg:
        cfg.begin("Test (2A): always")
        cfg.end()
"""


def check_table_of_trials(lab: Lab, *args: str) -> None:
    result = lab.run_quick("--trials", "6", "--seed", "100", *args, source=FAILS_AT_TIMES)
    result.assert_outcomes(passed=10, failed=2)
    result.stdout.re_match_lines(
        [
            r"=+ lab: 6 trials, seeds 100 to 105 =+",
            r"test +failed +total +time \(s\) +RPCs +bytes",
            r"TestFails2A +2 +6 +\d\.\d ± \d\.\d +\d+ ± \d+ +\d+ ± \d+",
            r"TestPasses2A +0 +6 +\d\.\d ± \d\.\d +\d+ ± \d+ +\d+ ± \d+",
            r"TestFails2A: 102 divides by three",
            r"    2 of 6 trials; seeds 102, 105",
            r"    repeat with: pytest -m 2A -k TestFails2A --seed 102",
        ],
    )
    output = result.stdout.str()
    assert output.count("LabFailure: 10") == 1 + output.count("FAILED test_quick")  # one in full, and its summary line
    assert "Passed --" not in output


TERM_TEST = """
import pytest
pytestmark = getattr(pytest.mark, "2A")

def TestTerm2A(make_config):
    with make_config(1) as cfg:
        cfg.fail(f"the term is {cfg.checkTerms()}")

def TestTermAgain2A(make_config):
    with make_config(1) as cfg:
        cfg.fail(f"the term is {cfg.checkTerms()}")
"""

METHOD = """
import pytest

class Common:
    def elect(self, make_config):
        with make_config(self.servers) as cfg:
            cfg.checkOneLeader()
            cfg.end()

@getattr(pytest.mark, "2A")
class TestOwn:
    class TestElection(Common):
        def setup_method(self):
            self.servers = 3

        @pytest.mark.parametrize("more", [2])
        def test_five_servers(self, make_config, more):
            self.servers += more
            self.elect(make_config)

        def TestThreeServers2A(self, make_config):
            self.elect(make_config)
"""
