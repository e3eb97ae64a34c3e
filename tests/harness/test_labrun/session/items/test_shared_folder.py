"""Tests that Ctrl-C leaves the picture and the columns of the trial that was running."""

import sys
from pathlib import Path

import pytest

from conftest import Lab

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="the tests send SIGINT")

# With xdist, a terminal sends the signal to the controlling process, too.
PRESSES_CTRL_C = """
import os, signal, pytest
pytestmark = getattr(pytest.mark, "2A")

def TestPasses2A(make_config):
    with make_config(1) as cfg:
        cfg.end()

def TestInterrupted2A(make_config):
    with make_config(3) as cfg:
        cfg.disconnect(1)
        if "PYTEST_XDIST_WORKER" in os.environ:
            os.kill(os.getppid(), signal.SIGINT)
        os.kill(os.getpid(), signal.SIGINT)
        cfg.sleep(100)
"""


OTHER_WAYS = ["--race", "--sim-check", "--isolate", "--isolate --sim", "--sim -n1"]


@pytest.mark.slow
@pytest.mark.parametrize("how", ["", "--sim", *OTHER_WAYS])
def test_ctrl_c_leaves_picture_and_columns(lab: Lab, monkeypatch: pytest.MonkeyPatch, how: str) -> None:
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    monkeypatch.setenv("BROWSER", "true")
    only = ["-k", "Interrupted"] * (how != "--sim")  # a picture of an earlier test must not take its place
    result = lab.run_quick("--picture", "--columns", "--seed=4", *only, *how.split(), source=PRESSES_CTRL_C)
    assert result.ret == pytest.ExitCode.INTERRUPTED
    result.stdout.fnmatch_lines(
        [
            "*= lab: TestInterrupted2A, seed 4, until Ctrl-C =*",
            "*- what happened -*",
            "*CUT OFF*",
            "pytest -m 2A -k TestInterrupted2A *--seed 4",
            "picture: */TestInterrupted2A-seed4.html",
        ]
    )
    (picture,) = [line.removeprefix("picture: ") for line in result.outlines if line.startswith("picture: ")]
    assert Path(picture).read_text().startswith("<!DOCTYPE html>")


@pytest.mark.slow
@pytest.mark.parametrize("columns", [True, False])
def test_ctrl_c_during_trials_shows_columns_only_if_asked(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, columns: bool
) -> None:
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    result = lab.run_quick("--sim", "--trials=2", *["--columns"] * columns, source=PRESSES_CTRL_C)
    assert ("CUT OFF" in result.stdout.str()) == ("until Ctrl-C" in result.stdout.str()) == columns
