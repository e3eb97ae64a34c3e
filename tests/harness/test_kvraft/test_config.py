"""Tests of kvraft.config with scripted servers and clerks."""

import functools
import itertools
import threading
from unittest.mock import Mock

import pytest

from kvraft._harness.history import Judgement
from kvraft._harness.operation import Operation
from kvraft._harness.workers import Workers
from labrun.labs.kv.harness.config import Trial
from support.scripted_servers import MAKERS, Raft, Server, raises, reached_by, save

pytestmark = pytest.mark.quick


def make_config(makers=None, **options):
    return Trial(MAKERS | (makers or {}), "seed", print).make_config(3, **options)


@pytest.fixture
def cfg():
    cfg = make_config(maxraftstate=10)
    ticks = itertools.count()
    cfg.seconds = lambda: next(ticks) / 1000
    yield cfg
    cfg.cleanup()


@pytest.fixture
def client(cfg):
    return cfg.makeClient(cfg.All())


@pytest.mark.parametrize("unreliable", [False, True])
def test_network_and_servers_get_the_tests_options(unreliable):
    with make_config(unreliable=unreliable, maxraftstate=7) as cfg:
        assert (cfg.net._reliable, cfg.net._long_delays, cfg.servers[0].arguments) == (not unreliable, False, (7,))


@pytest.mark.parametrize("start", [type("Server", (Server,), {"Kill": None}), Raft], ids=["no Kill", "no rf"])
def test_server_needs_kill_and_a_raft(start):
    with raises("StartKVServer must return a server with a method Kill and its Raft as rf"):
        make_config({"service": start})


def test_log_may_have_eight_times_maxraftstate(cfg):
    save(cfg, 2, state=80, snapshot=1000)
    cfg.check_log_size()
    assert cfg.SnapshotSize() == 1000
    save(cfg, 1, state=81)
    with raises(r"logs were not trimmed \(81 > 8\*10\)"):
        cfg.check_log_size()


def test_leader_of_the_newest_term_is_put_into_the_minority(cfg):
    assert (cfg.Leader(), cfg.make_partition()) == (None, ([1, 2], [0]))
    cfg.ShutdownServer(0)
    cfg.rafts[1].state, cfg.rafts[2].state = (3, True), (2, True)
    assert (cfg.Leader(), cfg.make_partition()) == (1, ([0, 2], [1]))


def test_partition_separates_servers_but_not_clerks(cfg, client):
    cfg.disconnect(1)
    cfg.partition([0, 1], [2])
    assert all(cfg.connected)
    assert [reached_by(rf.peers) for rf in cfg.rafts] == [[0, 1], [0, 1], [2]]
    assert reached_by(client.clerk.ends) == [0, 1, 2]
    cfg.ConnectAll()
    assert reached_by(cfg.rafts[2].peers) == [0, 1, 2]


def test_clerk_reaches_only_its_servers(cfg):
    client = cfg.makeClient([1])
    assert reached_by(client.clerk.ends) == [1]
    cfg.ConnectClient(client, [2])
    assert reached_by(client.clerk.ends) == [1, 2]
    cfg.DisconnectClient(client, [1])
    assert reached_by(client.clerk.ends) == [2]


def test_get_must_return_the_expected_string(client):
    client.clerk.answer = "1"
    client.check("a", "1")
    with raises(r"Get\(a\): expected:\n12\nreceived:\n1"):
        client.check("a", "12")
    client.clerk.answer = b"1"
    with raises("Get must return a string, not b'1'"):
        client.Get("a")


def test_history_with_a_stale_value_fails(cfg, client):
    client.Put("a", "1")
    client.clerk.answer = "1"
    client.Get("a")
    client.Append("a", "2")
    cfg.check_history()
    client.Get("a")
    with raises("history is not linearizable"):
        cfg.check_history()


def test_operations_of_an_uncounted_client_are_not_in_the_history(cfg, client):
    client.Put("a", "1")
    client.counted = False
    client.Put("a", "2")
    assert (len(cfg.history), cfg.operations) == (1, 1)


def test_client_pauses_after_an_operation_without_a_call(cfg, client, monkeypatch):
    """The skeleton's clerk returns at once, so a client's loop would use up the memory."""
    monkeypatch.setattr("kvraft._harness.client.time", clock := Mock())
    cfg.clients = 1  # that work in a loop
    client.Put("a", "1")
    clock.sleep.assert_called_once()


def test_history_that_cannot_be_decided_fails(cfg, monkeypatch):
    monkeypatch.setattr("kvraft._harness.clerk_config.judge", lambda history, steps, pause: Judgement("unknown"))
    with raises("the linearizability check did not finish") as failure:
        cfg.check_history()
    assert failure.value.cause == "unknown"


def test_operation_calls_an_override_of_wait_for_client(cfg, client):
    cfg.wait_for_client = Mock(wraps=cfg.wait_for_client)
    client.Put("a", "1")
    assert cfg.wait_for_client.call_count == 1


@pytest.mark.parametrize(("called", "healed"), [(5, 1), (1, 5)])
def test_operation_has_ten_seconds_with_all_servers(cfg, client, called, healed):
    cfg.partition([0], [1, 2])
    cfg.seconds = lambda: healed
    cfg.ConnectAll()
    client.call = Operation("Get", "a", "", 0, called)
    cfg.seconds = lambda: 15
    client.check_progress()
    cfg.seconds = lambda: 15.001
    with raises(r"Get\('a'\) has not returned"):
        client.check_progress()
    assert (cfg._trial.hanging, cfg._trial.stuck_since) == (client.call, 5)


@pytest.mark.parametrize(
    "fault",
    [
        lambda cfg: cfg.partition([0], [1, 2]),
        lambda cfg: cfg.disconnect(0),
        lambda cfg: (cfg.crash1(0), cfg.connect(0)),
    ],
    ids=["partition", "disconnected", "down"],
)
def test_operation_has_no_limit_during_a_fault(cfg, client, fault):
    client.call = Operation("Get", "a", "", 0, 0)
    fault(cfg)
    cfg.seconds = lambda: 100
    client.check_progress()


def test_operation_that_has_returned_has_no_limit(cfg, client):
    client.Get("a")
    cfg.seconds = lambda: 100
    client.check_progress()


@pytest.mark.parametrize("caller", ["test", "thread", "worker"])
def test_wait_for_a_hanging_operation_fails(cfg, client, caller):
    def get(key):
        cfg.seconds = lambda: 100
        began.set()
        over.wait()
        return ""

    began, over, client.clerk.Get = threading.Event(), threading.Event(), get
    wait = functools.partial(client.Get, "a")
    if caller == "thread":
        wait = functools.partial(cfg.join, cfg.spawn("reader", wait), client)
    elif caller == "worker":
        wait = Workers(cfg, 1, lambda client, number: client.Get("a"), clients=[client]).stop
        began.wait()
    with raises(r"Get\('a'\) has not returned"):
        wait()
    over.set()


def test_operation_in_a_partition_ends_at_the_tests_time_limit(cfg, client):
    over = threading.Event()
    client.clerk.Put = lambda key, value: over.wait(5)
    cfg.end()  # of the test's first part
    cfg.partition([0], [1, 2])
    cfg.seconds = lambda: 121
    with raises("test took longer than 120 seconds"):
        client.Put("a", "1")
    over.set()


def test_wait_for_gives_a_thread_its_time_and_raises_its_failure(cfg):
    thread = threading.Timer(0.05, cfg.fail, ["wrong"])
    thread.start()
    with raises("wrong"):
        cfg.wait_for(thread, 60)
    with raises("wrong"):
        cfg.check_history()


def test_exception_in_a_clerk_fails_the_test(client):
    client.clerk.Get = {}.__getitem__
    with raises("thread 'client 0' died: KeyError"):
        client.Get("a")
