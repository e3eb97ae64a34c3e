"""Tests of labrpc.harness.without_kill: the harness crashes a Raft that has no Kill, on real threads."""

from __future__ import annotations

import queue
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from labrpc.harness.frames import copy_frames
from raft.api import ApplyMsg
from raft.config import Trial

pytestmark = pytest.mark.filterwarnings("error")  # such as a LeakWarning

PATIENCE = 60  # s for a thread to end


@dataclass
class Ping:
    X: int = 0


class Raft:
    """A Raft without Kill that starts no threads by itself."""

    def __init__(self, peers: Any, me: int, persister: Any, applyCh: Any) -> None:
        self.peers, self.me, self.persister, self.applyCh = peers, me, persister, applyCh
        self.core = Core(persister)
        self.shared = SHARED
        self.mu = threading.Lock()
        self.changed = threading.Condition(self.mu)
        self.jobs: queue.Queue[None] = queue.Queue()
        self.entered, self.may_return = threading.Event(), threading.Event()

    def GetState(self) -> tuple[int, bool]:
        return 1, True

    def Start(self, command: Any) -> tuple[int, int, bool]:
        self.entered.set()
        self.may_return.wait()
        return self.me + 1, 1, True

    def Hello(self, args: Ping, reply: Ping) -> None:
        reply.X = 1

    def sleeps(self) -> None:
        while self.me >= 0:
            time.sleep(0.001)

    def waits_for_a_condition(self) -> None:
        with self.changed:
            self.changed.wait_for(lambda: False)

    def waits_for_a_queue(self) -> None:
        self.jobs.get()

    def waits_for_the_service(self) -> None:
        while True:
            self.applyCh.put(ApplyMsg())

    def runs_in_another_object(self) -> None:
        self.core.run()


class Core:
    def __init__(self, persister: Any) -> None:
        self.persister = persister

    def run(self) -> None:
        while self.persister:
            time.sleep(0.001)


class Shared:
    value = 7


SHARED = Shared()


def go(function: Callable[[], object]) -> threading.Thread:
    thread = threading.Thread(target=function, daemon=True)
    thread.start()
    return thread


def has_ended(thread: threading.Thread) -> bool:
    thread.join(PATIENCE)
    return not thread.is_alive()


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.001)


@pytest.fixture
def rafts() -> list[Raft]:
    """The instances that the trial has made."""
    return []


@pytest.fixture
def trial(rafts: list[Raft]) -> Trial:
    def make(*args: Any) -> Any:
        rafts.append(Raft(*args))
        return rafts[-1]

    return Trial(make, "seed", print)


@pytest.mark.parametrize(
    "loop", ["sleeps", "waits_for_a_condition", "waits_for_a_queue", "waits_for_the_service", "runs_in_another_object"]
)
def test_crash_ends_the_threads_of_this_server_only(trial: Trial, rafts: list[Raft], loop: str) -> None:
    with trial.make_config(2) as cfg:
        crashed, other = (go(getattr(rf, loop)) for rf in rafts)
        waited_for = {"waits_for_a_condition": rafts[0].changed, "waits_for_a_queue": rafts[0].jobs.not_empty}
        wait_until(lambda: loop not in waited_for or waited_for[loop]._waiters)  # type: ignore[attr-defined]
        cfg.crash1(0)
        assert has_ended(crashed)
        assert other.is_alive()
    assert has_ended(other)
    assert trial.leaked == []


def test_calls_saves_and_messages_have_no_effect_after_a_crash(trial: Trial, rafts: list[Raft]) -> None:
    with trial.make_config(2) as cfg:
        peers, persister, applyCh = rafts[0].peers, rafts[0].persister, rafts[0].applyCh
        persister.Save(b"before", None)
        cfg.start1(0)
        cfg.connect(0)
        returned: list[object] = []
        assert has_ended(go(lambda: returned.append(peers[1].Call("Raft.Hello", Ping(), Ping()))))
        assert has_ended(go(lambda: returned.append(persister.Save(b"after", None))))
        applyCh.put(ApplyMsg(CommandValid=True, Command="late", CommandIndex=1))
        assert (returned, cfg.rpcTotal(), cfg.nCommitted(1)) == ([], 0, (0, None))
        assert rafts[-1].persister.ReadRaftState() == b"before"
        assert rafts[-1].peers[1].Call("Raft.Hello", Ping(), Ping())


def test_call_of_the_test_returns_before_the_raft_crashes(trial: Trial, rafts: list[Raft]) -> None:
    with trial.make_config(1) as cfg:
        rf, answers = cfg.rafts[0], []
        assert rf is not None
        ticker, caller = go(rafts[0].sleeps), go(lambda: answers.append(rf.Start("x")))
        rafts[0].entered.wait()
        cfg.crash1(0)
        assert (rf.GetState(), rf.Start("y")) == ((0, False), (-1, 0, False))
        rafts[0].may_return.set()
        assert has_ended(caller)
        assert has_ended(ticker)
        assert answers == [(1, 1, True)]


def test_crash_leaves_objects_of_all_servers_alone(trial: Trial, rafts: list[Raft]) -> None:
    with trial.make_config(2) as cfg:
        cfg.crash1(0)
        values: list[int] = []
        assert has_ended(go(lambda: values.append(rafts[1].shared.value)))
        assert values == [7]


def test_thread_that_catches_everything_stops_running(
    trial: Trial, rafts: list[Raft], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("labrpc.harness.without_kill.MAX_CAUGHT", 5)
    caught: list[BaseException] = []
    may_end = threading.Event()

    def stubborn() -> None:
        while not may_end.is_set():
            try:
                rafts[0].sleeps()
            except BaseException as e:
                caught.append(e)

    with trial.make_config(1) as cfg:
        thread = go(stubborn)
        cfg.crash1(0)
        wait_until(lambda: copy_frames([thread.ident])[thread.ident or 0].f_code.co_qualname == "Condition.wait")
        assert len(caught) in (5, 6)  # the crash also ends the thread's wait, if this has begun so soon
        may_end.set()
    assert has_ended(thread)
