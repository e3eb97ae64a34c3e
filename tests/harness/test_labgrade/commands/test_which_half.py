"""Tests of --which-half, in pytest and in the grader."""

import shutil
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labgrade.__main__ import main
from labgrade.commands import settings
from labrun.explain.which_half import compare_pieces
from labrun.labs.kv import description as lab3
from support.paths import SOLUTIONS

ONE_APPEND = """
import pytest
pytestmark = getattr(pytest.mark, "3A")

def TestOneAppend3A(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient(cfg.All())
        clerk.Put("k", "a")
        clerk.Append("k", "b")
        clerk.check("k", "ab")
"""
GOOD_RAFT = (SOLUTIONS / "styles/ticker.py").read_text()
BAD_RAFT = f"{GOOD_RAFT}\n\ndel Raft.AppendEntries\n"
BAD_CLERK = "\n\nClerk.Append = Clerk.Put\n"
RAFT_FAILS = (
    "the Raft makes the difference: your Raft under the reference service fails with seed 3, "
    "and your service on the reference Raft passes 5 trials"
)
SERVICE_FAILS = (
    "the service makes the difference: your Raft under the reference service passes 5 trials, "
    "and your service on the reference Raft fails with seed 3"
)
CASES = pytest.mark.parametrize(
    ("raft", "clerk", "verdict"),
    [(BAD_RAFT, "", RAFT_FAILS), (GOOD_RAFT, BAD_CLERK, SERVICE_FAILS)],
    ids=["raft", "service"],
)


def write_solution(folder: Path, raft: str, clerk: str) -> None:
    """Write a Raft, and the reference service with more lines in its client.py."""
    folder.mkdir()
    (folder / "raft.py").write_text(raft)
    for name in ("server.py", "common.py"):
        shutil.copy(REPOSITORY / "kvraft" / name, folder)
    (folder / "client.py").write_text((REPOSITORY / "kvraft/client.py").read_text() + clerk)


@pytest.mark.slow
@CASES
def test_pytest_names_the_half_that_fails(lab: Lab, raft: str, clerk: str, verdict: str) -> None:
    write_solution(lab.pytester.path / "mine", raft, clerk)
    result = lab.run_quick("--service=mine", "--sim", "--seed=3", "--which-half", source=ONE_APPEND)
    result.stdout.fnmatch_lines(["*- likely causes -*", verdict])
    result.stdout.no_fnmatch_line("add --which-half*")


@pytest.mark.release
def test_failure_of_own_halves_mentions_the_option(lab: Lab) -> None:
    write_solution(lab.pytester.path / "mine", GOOD_RAFT, BAD_CLERK)
    lab.run_quick("--service=mine", "--sim", source=ONE_APPEND).stdout.fnmatch_lines(["add --which-half to learn *"])


@pytest.mark.parametrize(("seed", "verdict"), [(7, "both halves fail: "), (None, "no half fails by itself")])
def test_verdict_names_no_half_if_both_end_alike(seed: int | None, verdict: str) -> None:
    assert compare_pieces(lab3.LAB, lambda piece: seed).startswith(verdict)


@pytest.mark.slow
@CASES
def test_grader_names_the_half_that_fails(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    raft: str,
    clerk: str,
    verdict: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(settings, "collect", lambda _: {"TestInitialElection2A": "2A", "TestOneAppend3A": "2A"})
    write_solution(tmp_path / "ann", raft, clerk)
    Path("test_own.py").write_text(ONE_APPEND.replace('"3A")', '"2A")'))  # lab 3 would take long
    grade = "grade ann --out grades --with test_own.py -m 2A --sim --trials 1 --seed 3 -n 1"
    assert main(grade.split()) == 0
    shutil.rmtree("ann")
    assert main(["explain", "grades", "ann", "--which-half"]) == 0
    assert capsys.readouterr().out.splitlines()[-1] == f"TestOneAppend3A: {verdict}"
    assert not list(tmp_path.rglob("reference_*"))
