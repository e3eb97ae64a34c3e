"""Tests of labrun.harness.without_kill: the harness crashes a Raft that has no Kill, on real threads."""

import contextlib
import linecache
import queue
import sys
import threading
import time
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import pytest

from labrun.labs.raft.harness.config import Trial
from labwatch.stacks.frames import copy_frames
from labwatch.stacks.leaks import MAX_ROUNDS, SwallowedExitWarning, end_threads, wait_for_threads
from raft.api import ApplyMsg

pytestmark = [pytest.mark.quick, pytest.mark.platform, pytest.mark.filterwarnings("error")]  # such as a LeakWarning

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
SHARED_LOCK = threading.Lock()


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

    return Trial({"raft": make}, "seed", print)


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


def swallows_in_except(rf, rounds):
    while True:
        try:
            with SHARED_LOCK:
                rf.sleeps()
        except:  # noqa: E722
            rounds.append(1)


def swallows_in_suppress(rf, rounds):
    while True:
        with contextlib.suppress(BaseException):
            rf.sleeps()
        rounds.append(1)


def swallows_in_a_wait(rf, rounds):
    jobs = rf.jobs
    while True:
        try:
            jobs.get()
        except KeyError, SystemExit:
            rounds.append(1)


def swallows_in_a_function(rf, rounds):
    def step():
        try:
            rf.sleeps()
        except BaseException:
            rounds.append(1)

    while True:
        step()


def raises_again(rf):
    while True:
        try:
            rf.sleeps()
        except BaseException:
            for _ in range(20):
                with contextlib.suppress(Exception):
                    rf.sleeps()
            raise


def leaves_its_loop(rf):
    while True:
        try:
            rf.sleeps()
        except BaseException:
            break
    rf.sleeps()


def tries_each_peer(rf):
    for _ in range(7):
        with contextlib.suppress(BaseException):
            rf.sleeps()


@pytest.mark.skipif(sys.gettrace() is not None, reason="the harness does not displace a debugger or coverage")
@pytest.mark.parametrize(
    ("loop", "handler"),
    [
        (swallows_in_except, "except:"),
        (swallows_in_suppress, "with contextlib.suppress"),
        (swallows_in_a_wait, "except KeyError"),
        (swallows_in_a_function, "except BaseException"),
    ],
)
def test_thread_that_swallows_its_end_gets_one_warning_and_ends(trial, rafts, loop, handler):
    rounds = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("default")
        with trial.make_config(1) as cfg:
            threads = [go(lambda: loop(rafts[0], rounds)) for _ in range(2)]
            wait_until(lambda: loop is not swallows_in_a_wait or len(rafts[0].jobs.not_empty._waiters) == 2)
            cfg.crash1(0)
            assert all(map(has_ended, threads))
    (warning,) = caught
    assert warning.category is SwallowedExitWarning
    assert linecache.getline(warning.filename, warning.lineno).strip().startswith(handler)
    assert len(rounds) <= 2 * (MAX_ROUNDS + 1)
    assert not SHARED_LOCK.locked()


@pytest.mark.parametrize("loop", [raises_again, leaves_its_loop, tries_each_peer])
def test_handler_that_lets_its_thread_end_gets_no_warning(trial, rafts, loop):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        with trial.make_config(1) as cfg:
            thread = go(lambda: loop(rafts[0]))
            cfg.crash1(0)
            assert has_ended(thread)
    assert caught == []


def test_tasks_of_a_pool_that_each_swallow_once_get_no_warning(trial, rafts):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        with trial.make_config(1) as cfg, ThreadPoolExecutor(1) as pool:
            tasks = [pool.submit(leaves_its_loop, rafts[0]) for _ in range(20)]
            cfg.crash1(0)
    assert all(isinstance(task.exception(), SystemExit) for task in tasks)
    assert caught == []


def test_thread_that_cannot_be_forced_out_stops_running(trial: Trial, rafts: list[Raft]) -> None:
    may_end = threading.Event()

    def stubborn() -> None:
        while not may_end.is_set():
            with contextlib.suppress(BaseException):
                while not may_end.is_set():
                    with contextlib.suppress(BaseException):
                        rafts[0].sleeps()

    with trial.make_config(1) as cfg:
        thread = go(stubborn)
        cfg.crash1(0)
        wait_until(lambda: copy_frames([thread.ident])[thread.ident or 0].f_code.co_qualname == "Condition.wait")
        may_end.set()
    assert has_ended(thread)


@pytest.mark.skipif(sys.gettrace() is not None, reason="the harness does not displace a debugger or coverage")
def test_clean_up_ends_a_thread_that_swallows_system_exit():
    has_begun = threading.Event()

    def stubborn():
        while True:
            with contextlib.suppress(BaseException):
                has_begun.set()
                time.sleep(0.001)

    thread = go(stubborn)
    has_begun.wait()
    end_threads([thread], lambda: [thread] if thread.is_alive() else [])
    assert has_ended(thread)


def test_clean_up_waits_for_a_thread_with_its_own_stop():
    thread = threading.Thread(target=time.sleep, args=(0.05,))
    thread._stop = threading.Event()
    thread.start()
    assert wait_for_threads(lambda: [t for t in threading.enumerate() if t is thread], PATIENCE, PATIENCE) == []
