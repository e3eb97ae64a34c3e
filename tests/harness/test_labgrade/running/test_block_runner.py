"""Tests that trouble of the machine leaves a trial without a verdict, and that a submission's own errors do not."""

import errno
import os
import shutil
import tempfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from labgrade.base.policy import Grading
from labgrade.running.block_runner import BlockRunner
from labgrade.running.launch import Processes
from labgrade.sandbox import confine
from labgrade.store.trial_results import Block, Graded
from labgrade.submissions.submission import look
from labgrade.worker import run_folder
from labrun.check.worker.exchange import Task
from labrun.trial_id import TrialKey
from support.course.grading import GOOD

TROUBLES = '''
import os, sys, pytest
from labgrade.sandbox import kinds

pytestmark = getattr(pytest.mark, "2A")

FAULTS = """
def failing(function, name, error):
    def call(*args):
        if os.path.exists(FOLDER + name):
            os.remove(FOLDER + name)
            raise error
        return function(*args)
    return call

import threading
os.fork = failing(os.fork, "fork", OSError(11, "no process"))
_enter_copy = failing(_enter_copy, "copy", OSError(28, "no space"))
threading.Thread.start = failing(threading.Thread.start, "thread", RuntimeError("can't start new thread"))
"""
FOLDER = os.path.dirname(__file__) + "/"

@pytest.fixture(autouse=True)
def faulty_sandbox(monkeypatch, tmp_path):
    (tmp_path / "confine.py").write_text(f"{kinds.CONFINE.read_text()}FOLDER = {FOLDER!r}{FAULTS}")
    monkeypatch.setattr(kinds, "CONFINE", tmp_path / "confine.py")

@pytest.mark.parametrize("trouble", ["copy", "fork", "thread", "judge", "own", "none"])
def TestTrouble2A(make_config, trouble):
    with make_config(2) as cfg:
        open(FOLDER + trouble, "w").close()
        if trouble == "judge":
            raise OSError(24, "too many open files")
        cfg.start1(0)
        cfg.connect(0)
        if trouble == "own":
            cfg.rafts[0].fail()
        cfg.checkOneLeader()
'''
FAILING = """
def fail(self):
    raise OSError(28, "no space")
Raft.fail = fail
"""


def run_trials(folder: Path, troubles: list[str]) -> None:
    (folder / "test_troubles.py").write_text(TROUBLES)
    (folder / "ann.py").write_text(GOOD + FAILING)
    grading = Grading(mode="sim", sandbox="none", tests=[str(folder / "test_troubles.py")])
    (submission,) = look([folder / "ann.py"])
    trials = [TrialKey(f"TestTrouble2A[{trouble}]", 0) for trouble in troubles]
    BlockRunner(Processes(grading, folder)).run(Block(Graded(submission, folder), "trials", trials))


def stored_causes(folder: Path) -> list[str]:
    return [record.cause for run in sorted(folder.glob("runs/*")) for record in run_folder.RunFolder(run).new_records()]


def test_only_errors_before_or_outside_the_submission_are_excused(tmp_path: Path) -> None:
    causes = {"copy": "load", "fork": "load", "thread": "load", "judge": "load", "own": "died", "none": ""}
    run_trials(tmp_path, list(causes))
    assert stored_causes(tmp_path) == list(causes.values())


def test_failure_with_a_full_temporary_folder_is_not_kept(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    free = {tempfile.gettempdir(): 0}
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: SimpleNamespace(total=1e9, free=free.get(folder, 1e9)))
    with pytest.raises(OSError, match="No space"):
        run_trials(tmp_path, ["own"])
    assert stored_causes(tmp_path) == []


@pytest.mark.parametrize(("written", "ending"), [(10, OSError), (1000, SystemExit)])
def test_submission_that_takes_the_space_of_its_next_server_has_no_excuse(tmp_path, monkeypatch, written, ending):
    def fail() -> None:
        raise OSError(errno.ENOSPC, "no space")

    forked = confine.ForkedSandbox({"scratch": str(tmp_path), "limits": {"RLIMIT_FSIZE": 1000}})
    monkeypatch.setattr(forked, "_confine", fail)
    monkeypatch.setattr(forked, "_began", 1)
    (tmp_path / "7").mkdir()
    (tmp_path / "7/log").write_bytes(bytes(written))
    (tmp_path / "7/copied").write_bytes(bytes(1000))
    os.utime(tmp_path / "7/copied", (0, 0))
    with pytest.raises(ending):
        forked.confine()


def test_records_that_the_machine_cannot_open_do_not_count_as_missing(tmp_path: Path, monkeypatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.EMFILE, "too many")

    run = run_folder.RunFolder(tmp_path)
    run.prepare(run_folder.RunPlan("trials", "virtual", 1, "", "", ""), Task([]))
    monkeypatch.setattr(run_folder, "opened", fail)
    with pytest.raises(OSError, match="too many"):
        list(run.new_records())
