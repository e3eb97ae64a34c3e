"""Tests of raft.config with scripted Rafts, as the plugin extends it."""

import _thread
import queue
import sys
import threading
import time
import tomllib
import warnings
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from conftest import REPOSITORY
from labrpc.harness.config import KILL_PATIENCE
from labrpc.harness.trial import Figures
from labrun.harness.cluster import LEAK_LIMIT
from labrun.labs.raft.harness.config import Trial
from labwatch.stacks.leaks import LeakWarning
from raft.api import ApplyMsg
from raft.config import TIME_LIMIT, Config, LabFailure
from support.scripted_servers import Ping, Raft, raises, save

pytestmark = [pytest.mark.quick, pytest.mark.platform]


@dataclass
class Cluster:
    lines: list[str] = field(default_factory=list)

    def make(self, n: int, snapshot: bool = False, unreliable: bool = False, make: Any = Raft) -> Config:
        trial = Trial({"raft": make}, "seed", self.lines.append)
        self.cfg = trial.make_config(n, snapshot=snapshot, unreliable=unreliable)
        self.trial = trial
        self.pauses: list[float] = []
        # Sleeping takes almost no time, and its durations are recorded.
        self.cfg.sleep = lambda seconds: (self.pauses.append(seconds), time.sleep(0.0005), self.cfg.check())  # type: ignore
        return self.cfg

    def raft(self, i: int) -> Any:
        """Return the server that `make` returned. The harness wraps it to check its replies."""
        rf: Any = self.cfg.rafts[i]
        return rf._instance.made

    def states(self, *states: tuple[int, bool]) -> None:
        for i, state in enumerate(states):
            self.raft(i).state = state


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    it = Cluster()
    yield it
    it.cfg.cleanup()
    assert threading.excepthook is it.cfg._excepthook_before


def reachable(cfg: Config) -> list[tuple[int, int]]:
    """Return the pairs (caller, callee) between which calls succeed."""
    pairs = []
    cfg.net.LongDelays(False)
    for i, rf in enumerate(cfg.rafts):
        for j, end in enumerate(rf.peers if rf else []):  # type: ignore[attr-defined]
            reply = Ping()
            if end.Call("Raft.Hello", Ping(), reply):
                assert j == reply.X
                pairs.append((i, j))
    return pairs


# --- the cluster ---


def test_cluster_starts_connected_with_long_delays(cluster: Cluster) -> None:
    cfg = cluster.make(2)
    assert cfg.net._long_delays
    assert cfg.net._reliable
    assert reachable(cfg) == [(0, 0), (0, 1), (1, 0), (1, 1)]
    assert all(len(name) == 20 for names in cfg._endnames for name in names)


def test_unreliable_option_makes_the_network_unreliable(cluster: Cluster) -> None:
    assert not cluster.make(1, unreliable=True).net._reliable


def test_test_can_turn_on_long_reordering(cluster):
    cfg = cluster.make(1)
    cfg.setlongreordering(True)
    assert cfg.net._long_reordering


def test_start1_crashes_a_running_server_and_removes_it_before_kill(cluster):
    cfg, servers_at_kill = cluster.make(2), []
    cluster.raft(0).Kill = lambda: servers_at_kill.extend(cfg.net._servers)
    cfg.start1(0)
    assert (servers_at_kill, cfg.connected) == ([1], [False, True])


def test_connect_restores_links_to_connected_servers_only(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    cfg.disconnect(0)
    cfg.disconnect(1)
    assert reachable(cfg) == [(2, 2)]
    cfg.connect(1)
    assert reachable(cfg) == [(1, 1), (1, 2), (2, 1), (2, 2)]


def test_same_seed_gives_same_random_numbers(cluster: Cluster) -> None:
    first = cluster.make(2)
    first.cleanup()
    second = cluster.make(2)
    assert first._endnames == second._endnames
    assert first.rng.random() == second.rng.random()


def test_restart_keeps_saved_state_and_isolates_old_instance(cluster: Cluster) -> None:
    cfg = cluster.make(2)
    old, names = cluster.raft(0), cfg._endnames[0]
    old.persister.SaveStateAndSnapshot(b"saved", b"")
    cfg.crash1(0)
    assert cfg.rafts[0] is None
    assert old.killed
    old.persister.SaveRaftState(b"after the crash")
    cfg.start1(0)
    assert cluster.raft(0).persister.ReadRaftState() == b"saved"
    assert not set(names) & set(cfg._endnames[0])
    assert reachable(cfg) == [(1, 1)]  # not connected yet
    cfg.connect(0)
    assert reachable(cfg) == [(0, 0), (0, 1), (1, 0), (1, 1)]
    assert not old.peers[1].Call("Raft.Hello", Ping(), Ping())


def test_crashing_a_crashed_server_is_allowed(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    cfg.crash1(0)
    cfg.crash1(0)
    assert cfg.LogSize() == 0


def test_attribute_of_the_solution_is_not_hidden_by_the_harness(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    vars(cluster.raft(0))["_killed"] = "by the student"
    assert cfg.rafts[0]._killed == "by the student"  # type: ignore[union-attr]


def test_attribute_set_by_a_test_reaches_the_solution(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    cfg.rafts[0].state = (7, True)  # type: ignore[union-attr]
    assert cluster.raft(0).state == (7, True)
    assert cfg.checkOneLeader() == 0


# --- leaders and terms ---


def test_check_one_leader_returns_leader_of_newest_term(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    cluster.states((1, True), (3, True), (3, False))
    assert cfg.checkOneLeader() == 1
    assert len(cluster.pauses) == 1
    assert 0.450 <= cluster.pauses[0] <= 0.549


def test_check_one_leader_ignores_disconnected_servers(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    cluster.states((5, True), (3, True), (3, False))
    cfg.disconnect(0)
    assert cfg.checkOneLeader() == 1


def test_check_one_leader_fails_for_two_leaders_in_one_term(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    cluster.states((2, True), (2, False), (2, True))
    with raises(r"term 2 has 2 \(>1\) leaders: servers \[0, 2\] at \d\.\d\d s$"):
        cfg.checkOneLeader()


@pytest.mark.parametrize("terms", [(3, 2, 2), (2, 3, 2), (2, 2, 3)])
def test_leader_of_a_newer_term_hides_no_two_leaders_of_an_older_one(cluster: Cluster, terms: tuple[int, ...]) -> None:
    cfg = cluster.make(3)
    cluster.states(*((term, True) for term in terms))
    with raises(r"term 2 has 2 \(>1\) leaders"):
        cfg.checkOneLeader()


def test_check_one_leader_fails_after_ten_rounds_without_leader(cluster: Cluster) -> None:
    cfg = cluster.make(2)
    with raises(r"expected one leader, got none: GetState showed servers 0 and 1 in term 1 at "):
        cfg.checkOneLeader()
    assert len(cluster.pauses) == 10


def test_check_terms_fails_if_connected_servers_disagree(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    cluster.states((3, False), (3, True), (4, False))
    states = "server 0 in term 3; server 1 as leader of term 3; server 2 in term 4"
    with raises(f"servers disagree on term: GetState showed {states} at "):
        cfg.checkTerms()
    cfg.disconnect(2)
    assert cfg.checkTerms() == 3
    cfg.disconnect(0)
    cfg.disconnect(1)
    assert cfg.checkTerms() == -1


def test_check_no_leader_fails_if_connected_server_leads(cluster: Cluster) -> None:
    cfg = cluster.make(2)
    cluster.states((1, False), (1, True))
    with raises("expected no leader among connected servers, but 1 claims to be leader"):
        cfg.checkNoLeader()
    cfg.disconnect(1)
    cfg.checkNoLeader()


# --- begin, end, clean-up, the time limit ---


def test_begin_and_end_print_the_labs_lines(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cfg = cluster.make(1)
    fake_clock(cluster, monkeypatch)
    cfg.sleep(5)
    cfg.begin("Test (2A): initial election")
    cfg.sleep(1.5)
    cluster.raft(0).peers[0].Call("Raft.Hello", Ping(), Ping())
    cluster.raft(0).apply(1, 100)
    cluster.raft(0).apply(2, 200)
    cfg.end()
    banner, result = cluster.lines
    assert banner == "Test (2A): initial election ..."
    assert result == "  ... Passed --   1.5  1    1       2    2"
    assert f"{Figures(3.04, 3, 60, 12160, 0)}" == " 3.0  3   60   12160    0"
    assert cluster.trial.figures


def test_lab_test_fails_after_120_seconds(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    cfg.seconds = lambda: 120
    cfg.checkTimeout()
    cfg.seconds = lambda: 120.001
    with raises("test took longer than 120 seconds"):
        cfg.end()
    with raises("test took longer than 120 seconds"), cfg:
        pass


def test_wait_ends_at_the_time_limit(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    del cfg.sleep
    cfg.end()
    cfg._t0 -= TIME_LIMIT + 1
    cfg.sleep(0)  # the test has passed
    cfg.begin("second part")
    with raises("test took longer than 120 seconds"):
        cfg.wait(1, 1, -1)


def test_wait_leaves_the_time_limit_to_a_simulated_world_and_has_none_after_cleanup(cluster):
    cfg = cluster.make(1)
    cfg.seconds = lambda: 121
    cluster.trial.is_virtual = True
    Config.sleep(cfg, 0)
    cluster.trial.is_virtual = False
    with raises("test took longer than 120 seconds"):
        Config.sleep(cfg, 0)
    cfg.cleanup()
    cfg._check_timeout_in_wait()


def test_overtime_counts_only_while_a_test_runs(cluster):
    cfg, overtime = cluster.make(1), cluster.trial.overtime
    cfg.end()
    cfg.seconds = lambda: 125
    assert overtime() == 0
    cfg.begin("second part")
    assert overtime() == 5
    cfg.cleanup()
    assert overtime() == 0


def test_pytests_time_limit_leaves_the_labs_own_limit_in_effect() -> None:
    settings = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())
    assert settings["tool"]["pytest"]["ini_options"]["timeout"] > TIME_LIMIT + KILL_PATIENCE + LEAK_LIMIT


def test_time_limit_does_not_include_cleanup(cluster: Cluster) -> None:
    with cluster.make(1) as cfg:
        cfg._t0 -= TIME_LIMIT - 10
        cfg.end()
        cfg._t0 -= 11
    assert [line[:16] for line in cluster.lines] == ["  ... Passed -- "]


def test_cleanup_kills_every_raft_and_leaves_no_thread() -> None:
    before = set(threading.enumerate())
    cluster = Cluster()
    with cluster.make(3) as cfg:
        rafts = [cluster.raft(i) for i in range(3)]
        assert not cfg.checkFinished()
    assert cfg.checkFinished()
    assert all(rf.killed for rf in rafts)
    assert not [t for t in threading.enumerate() if t not in before]


def test_thread_that_ends_after_kill_is_not_a_leak() -> None:
    cluster = Cluster()
    with warnings.catch_warnings():
        warnings.simplefilter("error", LeakWarning)
        with cluster.make(1):
            rf = cluster.raft(0)
            threading.Thread(target=lambda: [time.sleep(0.01) for _ in iter(lambda: rf.killed, True)]).start()


def test_thread_without_thread_object_may_ask_for_its_name() -> None:
    """Python then lists it as a dummy thread. Logging also asks for the name."""

    def loop(rf: Any) -> None:
        name = threading.current_thread().name
        while not rf.killed:
            time.sleep(0.001)
        ended.put(name)

    ended: queue.Queue[str] = queue.Queue()
    cluster = Cluster()
    with warnings.catch_warnings():
        warnings.simplefilter("error", LeakWarning)
        with cluster.make(1) as cfg:
            _thread.start_new_thread(loop, (cluster.raft(0),))
            time.sleep(0.02)
    assert "Dummy" in ended.get(timeout=10)
    assert not cfg._trial.leaked


class HoldsItsLock(Raft):
    """A Raft whose ticker sleeps with the lock held, which Kill needs, too."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.mu = threading.Lock()
        self.let_go = threading.Event()
        threading.Thread(target=self.tick, name=f"server {self.me} ticker", daemon=True).start()

    def tick(self) -> None:
        with self.mu:
            self.let_go.wait()

    def Kill(self) -> None:
        with self.mu:
            self.killed = True


@pytest.mark.parametrize("end", [lambda cfg: cfg.crash1(0), lambda cfg: cfg.__exit__(None, None, None)])
@pytest.mark.filterwarnings("error::labwatch.stacks.leaks.LeakWarning")  # the threads only wait for the same lock
def test_hanging_kill_fails_and_names_lock_holder(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, end: Callable[[Config], object]
) -> None:
    monkeypatch.setattr("labrpc.harness.config.KILL_PATIENCE", 0.05)
    monkeypatch.setattr("labrun.harness.cluster.LEAK_PATIENCE", 0.05)
    cfg = cluster.make(1, make=HoldsItsLock)
    raft = cluster.raft(0)
    with raises("Kill has not returned for 0.05 s: Kill of server 0: in HoldsItsLock.Kill, ") as error:
        end(cfg)
    raft.let_go.set()
    assert "waiting for HoldsItsLock.mu of server 0, held by server 0 ticker (in HoldsItsLock.tick, " in str(
        error.value
    )


def test_differing_logs_are_noted_once_and_only_near_the_difference(cluster: Cluster) -> None:
    cfg = cluster.make(2)
    for server in (0, 1):
        for index in range(1, 50):
            cluster.raft(server).apply(index, "x" * 5000 if server and index >= 40 else index)
        cluster.raft(server).applyCh.put(ApplyMsg())  # returns when the service has dealt with the last command
    with raises("apply error: commit index=40 server=1 x+[.]{3} of 5000 characters != server=0 40"):
        cfg.check()
    assert [line[12:] for line in cluster.trial.events if ": log " in line] == [
        f"1: log ..., entry 37 = 37, entry 38 = 38, entry 39 = 39, entry 40 = '{'x' * 20}... of 5000 characters'",
        f"0: log ..., {', '.join(f'entry {index} = {index}' for index in range(37, 44))}, ...",
    ]


def test_sleep_ends_early_when_a_background_check_fails(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    del cfg.sleep  # the real method
    threading.Timer(0.01, cluster.raft(0).apply, (2, 200)).start()
    began = time.monotonic()
    with raises("apply error: server 0 apply out of order 2"):
        cfg.sleep(60)
    assert time.monotonic() - began < 30


@pytest.mark.filterwarnings("error")
def test_leak_check_ends_although_new_threads_keep_starting(monkeypatch: pytest.MonkeyPatch) -> None:
    class Restless(Raft):
        def __init__(self, *args: Any) -> None:
            super().__init__(*args)
            self.go_on()

        def go_on(self) -> None:
            if not stop.is_set():
                time.sleep(0.02)
                threading.Thread(target=self.go_on, daemon=True).start()

    stop = threading.Event()
    monkeypatch.setattr("labrun.harness.cluster.LEAK_LIMIT", 0.2)
    cluster = Cluster()
    cfg = cluster.make(1, make=Restless)
    with pytest.warns(LeakWarning, match="still runs after Kill, in .*go_on") as seen:
        cfg.cleanup()
    stop.set()
    assert {warning.filename for warning in seen} == {__file__}  # the line of the solution, not one of the harness


@pytest.mark.filterwarnings("error")
def test_clean_up_is_complete_if_a_leak_is_an_error() -> None:
    class Leaky(Raft):
        def __init__(self, *args: Any) -> None:
            super().__init__(*args)
            threading.Thread(target=self.loop, name="leaky", daemon=True).start()

        def loop(self) -> None:
            while True:
                time.sleep(0.01)

    hook = threading.excepthook
    cfg = Cluster().make(1, make=Leaky)
    with pytest.raises(LeakWarning):
        cfg.cleanup()
    assert threading.excepthook is hook
    for thread in threading.enumerate():
        if thread.name == "leaky":  # it is ending, on a busy machine
            thread.join(10)
            assert not thread.is_alive()


@pytest.mark.filterwarnings("ignore::labwatch.stacks.leaks.LeakWarning")
def test_traced_cleanup_returns_despite_stuck_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    def traced() -> None:
        sys.settrace(lambda *_: None)
        cfg.cleanup()
        called.append(raft.GetState())
        sys.settrace(None)

    monkeypatch.setattr("labrpc.harness.config.KILL_PATIENCE", 0.05)
    monkeypatch.setattr("labrun.harness.cluster.LEAK_PATIENCE", 0.05)
    called: list[tuple[int, bool]] = []
    cluster = Cluster()
    cfg = cluster.make(1, make=HoldsItsLock)
    raft = cluster.raft(0)
    thread = threading.Thread(target=traced, daemon=True)
    thread.start()
    thread.join(10)
    raft.let_go.set()
    assert called


def test_background_failure_is_raised_by_next_config_call(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    thread = threading.Thread(target=lambda: 1 / 0, name="student")
    thread.start()
    thread.join()
    for verb in (cfg.checkTerms, cfg.checkNoLeader, cfg.checkOneLeader, cfg.end, lambda: cfg.nCommitted(1)):
        with raises("thread 'student' died: ZeroDivisionError: division by zero: in <lambda>, .*test_config.py") as e:
            verb()
        assert isinstance(e.value.__cause__, ZeroDivisionError)
    with raises("thread 'student' died"), cfg:
        pass


@pytest.mark.parametrize(
    ("error", "cause"), [(LabFailure("wrong", cause="duty"), "duty"), (MemoryError(), "memory"), (KeyError(), "died")]
)
def test_exception_in_a_thread_fails_the_test_with_its_cause(cluster, error, cause):
    cfg = cluster.make(1)
    thread = threading.Thread(target=Mock(side_effect=error))
    thread.start()
    thread.join()
    with pytest.raises(LabFailure) as failure:
        cfg.check()
    assert failure.value.cause == cause


@pytest.mark.parametrize("seconds", [0.02, 2])
def test_sleep_waits_for_the_given_time(cluster, seconds):
    cfg = cluster.make(1)
    cluster.trial.failed.wait = cluster.pauses.append
    Config.sleep(cfg, seconds)
    assert cluster.pauses == [seconds]


def test_thread_may_end_itself_by_sys_exit(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    thread = threading.Thread(target=lambda: sys.exit(1))
    thread.start()
    thread.join()
    cfg.check()


def test_sys_exit_in_a_method_that_the_harness_calls_in_a_thread_fails_the_test(cluster: Cluster) -> None:
    class Exits(Raft):
        def Kill(self) -> None:
            sys.exit(1)

    cfg = cluster.make(1, make=Exits)
    with raises(r"thread 'Kill of server 0' called sys.exit\(1\), .*: in Kill, .*test_config.py"):
        cfg.crash1(0)


def test_exception_without_a_text_in_a_thread_fails_the_test(cluster: Cluster) -> None:
    class Refused(Exception):
        def __str__(self) -> str:
            return f"refused by {self.peer}"  # type: ignore[attr-defined]

    def refuse() -> None:
        raise Refused

    cfg = cluster.make(1)
    thread = threading.Thread(target=refuse, name="student")
    thread.start()
    thread.join()
    with raises("thread 'student' died: Refused: in refuse, .*test_config.py"):
        cfg.check()


def test_place_of_an_exception_is_a_line_of_a_file(cluster: Cluster) -> None:
    """A frozen dataclass refuses a new value in a method that the standard library has generated."""

    @dataclass(frozen=True)
    class State:
        term: int = 0

    def change() -> None:
        State().term = 1  # type: ignore[misc]

    cfg = cluster.make(1)
    thread = threading.Thread(target=change, name="student")
    thread.start()
    thread.join()
    with raises(
        "thread 'student' died: FrozenInstanceError: cannot assign to field 'term': in change, .*test_config.py"
    ):
        cfg.check()


def test_exception_in_thread_of_other_code_is_ignored(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    seen: list[Any] = []
    monkeypatch.setattr(threading, "excepthook", seen.append)
    go = threading.Event()
    thread = threading.Thread(target=lambda: (go.wait(), 1 / 0))
    thread.start()
    cfg = cluster.make(1)
    go.set()
    thread.join()
    assert len(seen) == 1
    cfg.check()


# --- what servers apply ---


def wait_for_failure(cfg: Config) -> None:
    """Wait until an applier has failed, for at most 5 s."""
    deadline = time.monotonic() + 5
    while time.monotonic() < deadline and not cfg._trial.failure:
        time.sleep(0.001)


def test_n_committed_returns_server_count_and_command(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    cluster.raft(1).applyCh.put(ApplyMsg(CommandValid=False, Command=7, CommandIndex=1))
    cluster.raft(1).applyCh.put(ApplyMsg())
    assert cfg.nCommitted(1) == (0, None)
    cluster.raft(0).apply(1, 7)
    cluster.raft(2).apply(1, 7)
    cfg.crash1(2)  # commands that it has applied still count
    assert cfg.wait(1, 2, -1) == 7
    assert cfg.nCommitted(1) == (2, 7)
    assert cluster.pauses == []


@pytest.mark.parametrize("other", [8, True, 7.0, "7"], ids=repr)
def test_different_commands_at_one_index_fail(cluster: Cluster, other: Any) -> None:
    cfg = cluster.make(2)
    cluster.raft(0).apply(1, 7 if other != 1 else 1)
    assert cfg.wait(1, 1, -1) == (7 if other != 1 else 1)
    cluster.raft(1).apply(1, other)
    wait_for_failure(cfg)
    with raises(f"apply error: commit index=1 server=1 {other} != server=0 [17]"):
        cfg.nCommitted(1)


def test_max_index_is_the_highest_one_of_any_server(cluster):
    cfg = cluster.make(2)
    for server, index in ((0, 1), (0, 2), (1, 1)):
        cluster.raft(server).apply(index, 7)
    assert cfg.maxIndex == 2


def test_applying_out_of_order_fails(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    cluster.raft(0).apply(1, 7)
    cluster.raft(0).apply(3, 9)
    wait_for_failure(cfg)
    with raises("apply error: server 0 apply out of order 3"):
        cfg.check()


@pytest.mark.parametrize("term", [-1, 1])
def test_wait_doubles_pauses_and_fails_after_thirty_rounds(cluster: Cluster, term: int) -> None:
    cfg = cluster.make(2)
    cluster.raft(0).apply(1, 7)
    with raises("only 1 decided for index 1; wanted 2: at index 1, server 0 had applied 7"):
        cfg.wait(1, 2, term)
    assert cluster.pauses == [0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64] + 23 * [1.28]


def test_wait_returns_early_when_the_term_changes(cluster: Cluster) -> None:
    cfg = cluster.make(2)
    cluster.states((1, False), (2, True))
    assert cfg.wait(1, 2, 1) == -1
    assert cluster.pauses == [0.01]
    assert cfg.wait(1, 2, 0) == -1


def accept(cluster: Cluster, i: int, indices: list[int], appliers: list[int]) -> list[Any]:
    """Let server i accept commands at the given indices, and the servers `appliers` apply them. Return the commands."""
    seen: list[Any] = []

    def start(command: Any) -> tuple[int, int, bool]:
        seen.append(command)
        index = indices.pop(0)
        for j in appliers:
            cluster.raft(j).apply(index, command)
        return index, 1, True

    cluster.raft(i).start = start
    return seen


def test_one_tries_servers_in_turn_and_returns_the_index(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    asked: list[int] = []
    for i in (1, 2):
        cluster.raft(i).start = lambda command, i=i: (asked.append(i), (-1, 1, False))[1]
    accept(cluster, 0, [1], [0, 1, 2])
    assert cfg.one(100, 3, retry=False) == 1
    assert asked == [1, 2]


def test_one_offers_no_command_after_the_trial_has_failed(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    offered = accept(cluster, 0, [1], [0])
    cluster.raft(0).apply(2, 7)
    wait_for_failure(cfg)
    with raises("apply error: server 0 apply out of order 2"):
        cfg.one(100, 1, retry=False)
    assert offered == []


def test_one_skips_disconnected_and_crashed_servers(cluster: Cluster) -> None:
    cfg = cluster.make(3)
    accept(cluster, 0, [1], [0])
    for i in (1, 2):
        cluster.raft(i).start = lambda command: pytest.fail("it was asked")
    cfg.disconnect(1)
    cfg.crash1(2)
    assert cfg.one(100, 1, retry=False) == 1


def test_one_without_retry_fails_two_seconds_after_acceptance(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cfg = cluster.make(2)
    seen = accept(cluster, 1, [1, 2], [0])
    now = fake_clock(cluster, monkeypatch)
    with raises(
        r"one\(100\) failed to reach agreement: server 1 accepted it, and 2 servers must apply it; "
        "at index 1, server 0 had applied 100 at "
    ):
        cfg.one(100, 2, retry=False)
    assert seen == [100]
    assert now() == pytest.approx(2, abs=0.1)


@pytest.mark.parametrize(
    ("is_accepted", "retry", "kind", "servers"), [(True, False, "no progress", [1]), (False, True, "no agreement", [])]
)
def test_failure_of_one_blames_only_a_server_that_has_accepted(cluster, monkeypatch, is_accepted, retry, kind, servers):
    cfg = cluster.make(2)
    if is_accepted:
        accept(cluster, 1, [1], [])
    fake_clock(cluster, monkeypatch)
    with raises("one") as failure:
        cfg.one(100, 2, retry=retry)
    assert (failure.value.kind, list(failure.value.servers)) == (kind, servers)


def test_one_with_retry_submits_again_for_ten_seconds(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cfg = cluster.make(2)
    seen = accept(cluster, 1, list(range(1, 10)), [])
    now = fake_clock(cluster, monkeypatch)
    with raises(r"one\(100\) failed to reach agreement"):
        cfg.one(100, 2, retry=True)
    assert len(seen) == 5
    assert now() == pytest.approx(10, abs=0.2)


def test_one_without_retry_waits_until_a_server_accepts(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cfg = cluster.make(2)
    fake_clock(cluster, monkeypatch)
    with raises(r"one\(100\) failed to reach agreement: none of the connected servers \[0, 1\] accepted it"):
        cfg.one(100, 2, retry=False)
    assert set(cluster.pauses) == {0.05}
    assert sum(cluster.pauses) == pytest.approx(10, abs=0.06)


@pytest.mark.parametrize("other", [101, 100.0])
def test_one_does_not_accept_another_command_at_its_index(cluster, monkeypatch, other):
    cfg = cluster.make(1)
    cluster.raft(0).apply(1, other)
    accept(cluster, 0, [1], [])
    fake_clock(cluster, monkeypatch)
    with raises(r"one\(100\) failed to reach agreement"):
        cfg.one(100, 1, retry=False)


def test_one_needs_a_server_that_has_applied_the_command(cluster, monkeypatch):
    cfg = cluster.make(1)
    accept(cluster, 0, [1], [])
    fake_clock(cluster, monkeypatch)
    with raises(r"one\(<nil>\) failed to reach agreement"):
        cfg.one(None, 0, retry=False)


def test_one_submits_a_command_to_the_first_server_that_accepts_it(cluster):
    cfg = cluster.make(3)
    cluster.raft(1).start = lambda command: (7, 1, False)
    first, second = accept(cluster, 2, [1], [0, 1, 2]), accept(cluster, 0, [2], [])
    assert (cfg.one(100, 2, retry=False), first, second) == (1, [100], [])


@pytest.mark.parametrize("state", [None, [1, True], (1,), (1, True, 1), (True, True), (1.0, True), (1, 1)], ids=repr)
def test_get_state_must_return_an_int_and_a_bool(cluster, state):
    cfg = cluster.make(1)
    cluster.states(state)
    with raises("GetState must return"):
        cfg.GetState(0)


@pytest.mark.parametrize("answer", [None, "abc", (1, 1), (1, 1, True, 1)], ids=repr)
def test_start_must_return_three_values(cluster, answer):
    cfg = cluster.make(1)
    cluster.raft(0).start = lambda command: command
    assert cfg.rafts[0].Start([1, 1, True]) == [1, 1, True]
    with raises("Start must return"):
        cfg.rafts[0].Start(answer)


@pytest.mark.parametrize("method", ["GetState", "Start"])
def test_make_must_return_a_raft(method):
    with raises(f"Make must return a Raft with a method {method}"):
        Cluster().make(1, make=type("Raft", (Raft,), {method: None}))


def test_log_size_is_that_of_the_largest_saved_state(cluster):
    cfg = cluster.make(2)
    save(cfg, 0, state=3, snapshot=100)
    save(cfg, 1, state=5)
    cfg.crash1(1)
    assert cfg.LogSize() == 5


def test_one_returns_minus_one_after_cleanup(cluster: Cluster) -> None:
    cfg = cluster.make(1)
    cfg.cleanup()
    assert cfg.one(100, 1, retry=True) == -1


def fake_clock(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Callable[[], float]:
    """Replace the clock by one that only the harness's pauses advance. Return a function that reads it."""
    begun = time.monotonic()
    monkeypatch.setattr("raft.config.time.monotonic", lambda: begun + sum(cluster.pauses))
    return lambda: sum(cluster.pauses)


# --- snapshots ---


def test_service_makes_a_snapshot_every_ten_commands(cluster: Cluster) -> None:
    cfg = cluster.make(1, snapshot=True)
    rf = cluster.raft(0)
    for index in range(1, 21):
        rf.apply(index, index * 100)
    cfg.wait(20, 1, -1)
    assert [index for index, _ in rf.snapshots] == [9, 19]
    rf.persister.SaveStateAndSnapshot(b"state", rf.snapshots[1][1])
    cfg.start1(0)
    assert cfg._services[0].log == {0: None, **{i: i * 100 for i in range(1, 20)}}
    cluster.raft(0).apply(20, 2000)  # the command after the snapshot is the next one expected
    cfg.wait(20, 1, -1)


def test_restart_from_an_unreadable_snapshot_fails(cluster):
    cfg = cluster.make(1, snapshot=True)
    cluster.raft(0).persister.SaveStateAndSnapshot(b"", b"junk")
    with raises("snapshot decode error"):
        cfg.start1(0)


def test_snapshot_with_another_command_fails(cluster):
    cfg = cluster.make(2, snapshot=True)
    for index in range(1, 10):
        cluster.raft(0).apply(index, "right")
    cluster.raft(1).persister.SaveStateAndSnapshot(b"", cluster.raft(0).snapshots[0][1].replace(b"right", b"wrong"))
    cfg.start1(1)
    with raises("committed values do not match: index 9, right, wrong"):
        cfg.nCommitted(9)


def test_messages_of_a_crashed_instance_do_not_disturb_the_next_one(cluster: Cluster) -> None:
    """After Kill, a Raft may still deliver entries that were committed before, while the next instance begins."""
    cfg = cluster.make(1, snapshot=True)
    old = cluster.raft(0)
    for index in range(1, 11):
        old.apply(index, index)
    cfg.wait(10, 1, -1)
    old.persister.SaveStateAndSnapshot(b"state", old.snapshots[0][1])
    cfg.start1(0)
    for index in (11, 12):
        old.apply(index, index)
        cluster.raft(0).apply(index - 1, index - 1)
    cluster.raft(0).apply(12, 12)
    assert cfg.wait(12, 1, -1) == 12


def test_log_of_a_failure_shows_the_line_at_which_snapshot_waits(cluster: Cluster) -> None:
    cfg = cluster.make(1, snapshot=True)
    rf, called, let_go = cluster.raft(0), threading.Event(), threading.Event()
    rf.Snapshot = lambda index, snapshot: (called.set(), let_go.wait())
    for index in range(1, 10):
        rf.apply(index, index, wait=False)
    called.wait()
    rf.Kill = let_go.set
    with raises("no reason"), cfg:
        cfg.fail("no reason")
    assert any("the test's reader of applyCh 0: in test_log" in event for event in cluster.trial.events)


@pytest.mark.parametrize("is_asked", [True, False])
def test_snapshot_on_applych_replaces_applied_commands(cluster: Cluster, is_asked: bool) -> None:
    cfg = cluster.make(2, snapshot=True)
    for index in range(1, 10):
        cluster.raft(0).apply(index, index)
    cfg.wait(9, 1, -1)
    snapshot = cluster.raft(0).snapshots[0][1]
    cluster.raft(1).applyCh.put(ApplyMsg(SnapshotValid=True, Snapshot=snapshot, SnapshotTerm=13, SnapshotIndex=9))
    cluster.raft(1).applyCh.put(ApplyMsg())
    assert cfg.nCommitted(9) == (1, 9)  # CondInstallSnapshot has refused it
    if not is_asked:
        cluster.raft(1).CondInstallSnapshot = None
    cluster.raft(1).applyCh.put(ApplyMsg(SnapshotValid=True, Snapshot=snapshot, SnapshotTerm=1, SnapshotIndex=9))
    cluster.raft(1).apply(10, 10)
    assert cfg.wait(10, 1, -1) == 10
    assert cfg.nCommitted(9) == (2, 9)


@pytest.mark.parametrize(
    ("message", "error"),
    [
        (
            ApplyMsg(CommandValid=True, Command=1, CommandIndex=2),
            "apply error: server 0 apply out of order, expected index 1, got 2",
        ),
        (ApplyMsg(SnapshotValid=True, Snapshot=b"junk", SnapshotIndex=2), "snapshot decode error"),
        (ApplyMsg(SnapshotValid=True, Snapshot=None, SnapshotIndex=2), "nil snapshot"),  # type: ignore[arg-type]
        (
            ApplyMsg(SnapshotValid=True, Snapshot=b"\0\0\0\1\5\0\0\0\1\x90", SnapshotIndex=2),
            "apply error: server 0 snapshot doesn't match m.SnapshotIndex",
        ),
        (SimpleNamespace(CommandValid=False), "what is put on applyCh must be an ApplyMsg: server 0 put"),
        (SimpleNamespace(SnapshotValid=False), "what is put on applyCh must be an ApplyMsg: server 0 put"),
    ],
    ids=["jump", "junk", "none", "index", "no SnapshotValid", "no CommandValid"],
)
def test_invalid_apply_msg_fails(cluster: Cluster, message: ApplyMsg, error: str) -> None:
    cfg = cluster.make(1, snapshot=True)
    cluster.raft(0).applyCh.put(message)
    wait_for_failure(cfg)
    with raises(error):
        cfg.check()


@pytest.mark.parametrize("again", [1, 2])
def test_service_with_snapshots_refuses_an_index_that_it_has_applied(cluster: Cluster, again: int) -> None:
    cfg = cluster.make(1, snapshot=True)
    for index in (1, 2, again):
        cluster.raft(0).applyCh.put(ApplyMsg(CommandValid=True, Command=index, CommandIndex=index))
    wait_for_failure(cfg)
    with raises(f"apply error: server 0 apply out of order, expected index 3, got {again}"):
        cfg.check()


def test_service_may_have_its_own_interval_of_snapshots(cluster):
    cfg = cluster.make(2, snapshot=True)
    cfg.delays.snapshot_intervals[0] = 4
    for index in range(1, 10):
        for server in (0, 1):
            cluster.raft(server).apply(index, index)
    assert [[index for index, _ in cluster.raft(i).snapshots] for i in (0, 1)] == [[4, 8], [9]]


def test_raft_may_put_none_on_applych_only_after_kill(cluster):
    cfg = cluster.make(2)
    killed = cluster.raft(0)
    cfg.crash1(0)
    killed.applyCh.put(None)
    with pytest.raises(queue.Full):  # the service has ended
        killed.applyCh.put(ApplyMsg(), timeout=0.05)
    cfg.check()
    cluster.raft(1).applyCh.put(None)
    cluster.raft(1).apply(1, 7)  # the service goes on
    with raises("what is put on applyCh must be an ApplyMsg: server 1 put None"):
        cfg.check()
