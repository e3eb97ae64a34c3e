"""Tests that observing a trial never changes it: neither a journal, nor the paper's rules, nor a trace of its events.

Each Raft here is correct, and has a habit with which an observer could take a step or run its code. After each Call it
prints the clock in ns, a random number and how often the habit's code has run, so any such step changes its output.
"""

import os
import runpy
import shutil
import sys
import textwrap
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from conftest import REPOSITORY
from labgrade.base.paths import GALLERY
from labrun.run.isolated.judge import run as isolated
from labrun.run.trial_run import TrialRun, new_run
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.solution import locate as solution
from labrun.solution.solutions import Solutions
from labsim.scheduler import core as scheduler
from labwatch.command_summary import summarize
from labwatch.stacks.threads import held_at

RAFT = """\
import random, threading, time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import _plain as plain

runs = []

def call_unlocked(rf, peer, args):
    rf.mu.release()
    rf.peers[peer].Call("Raft.AppendEntries", args, plain.AppendEntriesReply())
    rf.mu.acquire()

{habit}

class Raft(Habit):
    def sendEntries(self, peer, args):
        super().sendEntries(peer, args)
        print("step", time.monotonic_ns(), random.random(), len(runs))

def Make(*args):
    return plain.make(Raft, *args)
"""

TEST = """
def TestOne2B(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        for command in range(3):
            cfg.one(command, 3, True)
        cfg.end()
"""

HABITS = {
    "releases its lock in a helper": """
        class Habit(plain.Raft):
            def sendEntries(self, peer, args):
                with self.mu:
                    call_unlocked(self, peer, args)
                super().sendEntries(peer, args)
    """,
    "drops a pool after printing and calling": """
        class Habit(plain.Raft):
            def sendEntries(self, peer, args):
                pool = ThreadPoolExecutor(1)
                pool.submit(int).result()
                print("sending")
                with self.mu:
                    call_unlocked(self, peer, args)
                del pool  # its finalizer wakes its thread
                super().sendEntries(peer, args)
    """,
    "has properties in its messages for applyCh": """
        class ApplyMsg:
            def __init__(self, *values):
                self.values = dict(zip(("CommandValid", "Command", "CommandIndex", "SnapshotValid"), (*values, False)))

            def __getattr__(self, name):
                runs.append(name)
                if name not in self.values:
                    raise AttributeError(name)
                return self.values[name]

        plain.ApplyMsg, Habit = ApplyMsg, plain.Raft
    """,
    "keeps its locals() while it prints": """
        class Habit(plain.Raft):
            def sendEntries(self, peer, args):
                variables = locals()
                print("sending")
                super().sendEntries(variables["peer"], args)
    """,
    "has a default that compares itself": """
        @dataclass(frozen=True)
        class Hint:
            Index: int = 0

            def __eq__(self, other):
                runs.append(other)
                return isinstance(other, Hint) and self.Index == other.Index

        @dataclass
        class Reply(plain.AppendEntriesReply):
            Conflict: Hint = Hint()

        class Habit(plain.Raft):
            def replyFor(self, peer):
                return Reply()
    """,
    "is busy for a while": """
        class Habit(plain.Raft):
            def Start(self, command):
                for _ in range(3000):
                    time.monotonic()
                return super().Start(command)
    """,
}

WAYS = {"sim": {}, "race": {"race_share": 0.1}, "isolated": {"isolate": True}}


@pytest.fixture(autouse=True, scope="module")
def close_fork_servers() -> Iterator[None]:
    yield
    isolated.close()


def make_trial(folder: Path, habit: str, way: str, **observers: Any) -> TrialRun:
    if not (folder / "mine.py").exists():
        shutil.copy(GALLERY / "_plain.py", folder)
        (folder / "mine.py").write_text(RAFT.format(habit=textwrap.dedent(HABITS[habit])))
        (folder / "test_one.py").write_text(TEST)
    found = solution.find(str(folder / "mine.py"), REPOSITORY)
    settings = TrialSettings(Solutions.of(found), folder / "test_one.py", "TestOne2B", 1, **WAYS[way], **observers)
    return new_run(settings, print)


@pytest.mark.parametrize("way", ["sim", *(pytest.param(way, marks=pytest.mark.slow) for way in ("race", "isolated"))])
@pytest.mark.parametrize("habit", HABITS)
def test_observers_do_not_change_a_trial(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, habit: str, way: str
) -> None:
    if way == "isolated" and os.name != "posix":
        pytest.skip("isolated servers need fork")
    monkeypatch.setattr(scheduler, "BUSY_EVENTS", 1000)
    monkeypatch.setattr("labwatch.journal.BATCH", 10)  # so that the rules run during the trial
    make_trial(tmp_path, habit, way).execute(LabTest())
    alone = capsys.readouterr().out
    observed = make_trial(tmp_path, habit, way, keep_journal=True, paper="fail")
    if way == "isolated":
        observed.execute(LabTest())
    else:
        observed.simulate(LabTest(), trace=True)
    assert alone.count("step") > 6
    assert capsys.readouterr().out == alone


def test_lock_that_a_helper_releases_is_not_held_during_its_call(tmp_path: Path) -> None:
    """Another thread holds the lock during the Call, and the caller's line is inside `with self.mu:`."""
    source = """
        def call_unlocked(mu, other_thread):
            mu.release()
            other_thread()
            return held_at(sys._getframe())

        def send(mu):
            with mu:
                return held_at(sys._getframe()), call_unlocked(mu, mu.acquire)
    """
    (tmp_path / "calls.py").write_text(textwrap.dedent(source))
    send = runpy.run_path(str(tmp_path / "calls.py"), {"held_at": held_at, "sys": sys})["send"]
    assert send(threading.Lock()) == (["mu"], [])


@pytest.mark.parametrize("slots", [False, True])
def test_summary_of_a_command_runs_none_of_its_code(slots: bool) -> None:
    @dataclass(slots=slots)
    class Op:
        Key: str

        def __getattribute__(self, name: str) -> Any:
            raise AssertionError(f"{name} was read")

    assert summarize(Op("k")).fields == {"Key": "k"}
