"""Tests of labrun.run.watchers.hang_watchdog, which fails calls into the solution that do not return, on real threads."""

import itertools
import runpy
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from pathlib import Path
from types import FrameType

import pytest

from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.run.watchers import hang_watchdog
from raft.config import Config, LabFailure
from support.solutions import solutions
from support.virtual_trials import run_or_raise

pytestmark = [pytest.mark.quick, pytest.mark.platform]

SOLUTION = """
import threading, time
from raft.api import ApplyMsg

RAFTS = []

class Raft:
    def __init__(self, me, applyCh):
        self.me, self.applyCh = me, applyCh
        self.mu = threading.Lock()
        self.held, self.over = threading.Event(), threading.Event()
        RAFTS.append(self)
    def hold(self):
        with self.mu:
            self.held.set()
            self.over.wait()
    def GetState(self):
        with self.mu:
            return 1, False
    def Start(self, command):
        if command == "hold":
            threading.Thread(target=self.hold).start()
            self.held.wait()
        elif command == "apply":
            for index in range(1, 10):
                self.applyCh.put(ApplyMsg(True, index, index))
        elif command == "sleep":
            time.sleep(1)
        else:
            with self.mu:
                pass
        return -1, 1, False
    def Snapshot(self, index, snapshot):
        time.sleep(1)
    def Kill(self):
        self.over.set()

def Make(peers, me, persister, applyCh):
    while me == 1:
        time.sleep(0.01)
    return Raft(me, applyCh)
"""

LAB_TESTS = """
import _thread, signal, threading, time
from labrun.run.watchers import hang_watchdog

def hangs(make_config):
    with make_config(1) as cfg:
        cfg.rafts[0].Start("hold")
        cfg.GetState(0)

def calls_own_method(make_config):
    with make_config(1) as cfg:
        cfg.rafts[0].hold()

def makes_second_server(make_config):
    with make_config(2) as cfg:
        cfg.end()

def is_interrupted(make_config):
    test = threading.current_thread()
    def press_ctrl_c():
        while not any(call.function == "GetState" for call in cfg._trial.open_calls.now()):
            time.sleep(0.001)
        time.sleep(0.05)
        if test is threading.main_thread():
            signal.pthread_kill(test.ident, signal.SIGINT)
        else:
            _thread.interrupt_main()
    with make_config(1) as cfg:
        cfg.rafts[0].Start("hold")
        threading.Thread(target=press_ctrl_c).start()
        cfg.GetState(0)

def sets_signal_handler(make_config):
    signal.signal(signal.SIGINT, signal.getsignal(signal.SIGINT))

def joins(make_config):
    with make_config(1) as cfg:
        cfg.rafts[0].Start("hold")
        client = threading.Thread(target=lambda: cfg.rafts[0].Start(1))
        client.start()
        client.join()

def makes_snapshot(make_config):
    with make_config(1, snapshot=True) as cfg:
        cfg.rafts[0].Start("apply")
        cfg.sleep(2)
        cfg.end()

def crashes_during_snapshot(make_config):
    with make_config(1, snapshot=True) as cfg:
        cfg.rafts[0].Start("apply")
        cfg.start1(0)
        cfg.sleep(1)
        cfg.end()

def crashes_during_start(make_config):
    with make_config(1) as cfg:
        client = threading.Thread(target=cfg.rafts[0].Start, args=("sleep",))
        client.start()
        cfg.crash1(0)
        client.join()

def waits_for_somebody_who_thinks(make_config):
    with make_config(1) as cfg:
        cfg.rafts[0].Start("hold")
        threading.Thread(target=lambda: hang_watchdog.thought.wait() and cfg.rafts[0].over.set()).start()
        cfg.GetState(0)
        cfg.end()

def calls_often(make_config):
    with make_config(1) as cfg:
        for _ in range(100):
            cfg.GetState(0)
            cfg.sleep(0.005)
        cfg.end()
"""

Run = Callable[[str], None]

needs_signals = pytest.mark.skipif(sys.platform == "win32", reason="Windows cannot send a signal to a thread")


@pytest.fixture(params=[pytest.param("signal", marks=needs_signals), "own thread"])
def _each_way(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run a test in both ways of labrun.run.watchers.interruption."""
    if request.param == "own thread":
        monkeypatch.delattr(signal, "pthread_kill", raising=False)


each_way = pytest.mark.usefixtures("_each_way")


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Run:
    """Return a function that runs one of LAB_TESTS with a limit of a tenth of a second for each call."""
    monkeypatch.setattr(hang_watchdog, "PATIENCE", 0.1)
    monkeypatch.setattr(hang_watchdog, "INTERVAL", 0.02)
    raft, tests_file = tmp_path / "raft.py", tmp_path / "test_hangs.py"
    raft.write_text(SOLUTION)
    tests_file.write_text(LAB_TESTS)

    def run(test_name: str) -> None:
        settings = TrialSettings(solutions(tmp_path / raft), tests_file, "TestHang2A", 1, sim=False)
        test: Callable[[Callable[..., Config]], object] = runpy.run_path(str(tests_file))[test_name]
        run_or_raise(settings, LabTest(test))

    return run


@each_way
def test_hanging_getstate_fails_and_names_lock_holder(run: Run) -> None:
    with pytest.raises(LabFailure) as caught:
        run("hangs")
    assert caught.value.message == "GetState has not returned for 0.1 s"
    assert caught.value.cause == "deadlock"
    facts = str(caught.value)
    assert "MainThread: in Raft.GetState, " in facts
    assert "waiting for Raft.mu of server 0, held by server 0 hold (in Raft.hold, " in facts
    assert {"hangs", "GetState"} <= {frame.f_code.co_name for frame, _ in traceback.walk_tb(caught.tb)}


@each_way
@pytest.mark.parametrize(("test", "function"), [("makes_second_server", "Make"), ("calls_own_method", "hold")])
def test_hanging_call_leaves_no_server_and_no_thread(run: Run, test: str, function: str) -> None:
    threads, excepthook = set(threading.enumerate()), threading.excepthook
    with pytest.raises(LabFailure, match=f"{function} has not returned for") as caught:
        run(test)
    (rf,) = next(entry.frame.f_globals["RAFTS"] for entry in caught.traceback if entry.name == function)
    assert rf.over.is_set()
    assert threading.excepthook is excepthook
    for thread in set(threading.enumerate()) - threads:
        thread.join()


@each_way
def test_ctrl_c_ends_a_hanging_call(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hang_watchdog, "PATIENCE", 1000.0)
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt) as caught:
            run("is_interrupted")
    finally:
        signal.signal(signal.SIGINT, before)
    assert "is_interrupted" in [entry.name for entry in caught.traceback]


@needs_signals
def test_test_stays_in_the_main_thread_where_signals_exist(run: Run) -> None:
    run("sets_signal_handler")


@each_way
def test_hanging_start_in_another_thread_fails(run: Run) -> None:
    with pytest.raises(LabFailure, match="Start has not returned for"):
        run("joins")


def test_hanging_snapshot_fails(run: Run) -> None:
    with pytest.raises(LabFailure, match=r"Snapshot has not returned for .* of applyCh 0: in Raft.Snapshot, "):
        run("makes_snapshot")


def test_hanging_snapshot_of_a_crashed_server_does_not_fail(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    """A Raft may execute Snapshot in a thread that ends after Kill, and wait for it."""
    monkeypatch.setattr(hang_watchdog, "PATIENCE", 0.5)
    run("crashes_during_snapshot")


def test_hanging_start_of_a_crashed_server_fails(run: Run) -> None:
    """A test may wait for the thread that has called Start, as the lab's churn tests do."""
    with pytest.raises(LabFailure, match="Start has not returned for"):
        run("crashes_during_start")


def test_many_short_calls_neither_fail_nor_have_their_stacks_read(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    looked_at: list[FrameType] = []
    monkeypatch.setattr(hang_watchdog, "PATIENCE", 1.0)
    monkeypatch.setattr(hang_watchdog, "in_debugger", looked_at.append)
    run("calls_often")
    assert not looked_at


def test_time_at_a_debugger_prompt_does_not_count(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    looks, thought = itertools.count(), threading.Event()

    def in_debugger(frame: FrameType) -> bool:
        if next(looks) == 50:  # much later than the limit for a call
            thought.set()
        return True

    monkeypatch.setattr(hang_watchdog, "thought", thought, raising=False)
    monkeypatch.setattr(hang_watchdog, "in_debugger", in_debugger)
    run("waits_for_somebody_who_thinks")
    assert next(looks) > 50


@pytest.mark.ci
def test_loop_of_the_test_ends_after_the_time_limit(lab) -> None:
    source = """
import time

def test_polls(make_config):
    with make_config(1) as cfg:
        cfg._t0 -= 220
        while True:
            time.sleep(0.05)
"""
    lab.run_quick(source=source).stdout.fnmatch_lines(["--- FAIL*", "    test took longer than 120 seconds"])
