"""Tests that a printed command shows its failure again, whatever has chosen the solution, the seed and the limits."""

import shlex
from pathlib import Path

import pytest

SOURCE = """
import time, warnings, pytest

def test_solution(make_config):
    make_config(1).end()

def test_slow(make_config):
    time.sleep(3)

def test_warns(make_config):
    warnings.warn("odd")

def test_sizes(make_config, request):
    assert 7 not in request.config.option.sizes

@pytest.mark.xfail
def test_expected(make_config):
    assert False

@pytest.mark.hunt(seed=5)
def test_scenario(make_config, request):
    assert "trial2" not in request.node.name
"""


@pytest.mark.parametrize(
    "options",
    [
        "-k test_solution --sim -c course.ini",
        "-k test_solution --sim -o raft=broken.py",
        "-k test_solution --sim -p chooses",
        "-k test_slow --timeout 0.2",
        "-k test_warns --sim -W error::UserWarning",
        "-k test_warns --sim -qW error::UserWarning",
        "-k test_sizes --sizes 3 7 --sim",
        "-k test_expected --sim --runxfail",
        "-k test_scenario --trials 4",
        "course -m 2A --hunt 1x -k TestHunt2A",
    ],
)
def test_command_fails_too(lab, options):
    lab.solution("def Make(*args):\n    raise ValueError\n", "broken.py")
    lab.solution("[pytest]\nraft = ../broken.py\n", "course/pytest.ini")
    Path("course.ini").write_text("[pytest]\nraft = broken.py\n")
    Path("chooses.py").write_text("def pytest_runtest_setup():\n    raise ValueError\n")
    lab.solution(
        "def pytest_addoption(parser):\n    parser.addoption('--sizes', nargs='+', type=int)\n", "tests/conftest.py"
    )
    first = lab.run_quick(*options.split(), source=SOURCE)
    command = [line for line in first.outlines if line.startswith("pytest ")][-1]
    again = lab.run_as_given(*shlex.split(command)[1:])
    assert first.ret == again.ret == pytest.ExitCode.TESTS_FAILED
    assert command in again.outlines
