"""Tests of labrun.harness.config, on a protocol that is not Raft: clients, groups and hanging calls, in each way to run."""

import subprocess
import sys
import time

import pytest

from conftest import REPOSITORY, needs_fork
from labrun.harness.config import Trial
from labwatch import Journal
from labwatch.journal import Sent

LAB_TOML = """
[lab]
name = "Stores"
solution = "store.py"
server = "Make"
client = "MakeClient"

[lab.parts.A]
subject = "stores"
tests = "test_store.py"
"""

STORE = """
import threading, time
from dataclasses import dataclass

@dataclass
class Message:
    Text: str = ""

def ask(end, method, text=""):
    reply = Message()
    return reply.Text if end.Call(f"Store.{method}", Message(text), reply) else None

class Store:
    def __init__(self, peers, me, persister, name):
        self.peers, self.me, self.persister, self.name = peers, me, persister, f"{name}{me}"
        self.mu, self.others = threading.Lock(), []
    def Name(self, args, reply):
        reply.Text = self.name
    def Keep(self, args, reply):
        self.persister.Save(args.Text.encode("ascii"), None)
    def kept(self):
        return self.persister.ReadRaftState().decode()
    def learn(self, *, ends):
        self.others = ends
    def names(self):
        return [ask(end, "Name") for end in (*self.peers, *self.others)]
    def deadlock(self):
        with self.mu:
            self.take_lock()
    def take_lock(self):
        with self.mu:
            pass
    def sleep_for_ever(self):
        while self.peers:
            time.sleep(0.1)

class Client:
    def __init__(self, servers):
        self.servers = servers
    def learn(self, ends):
        self.servers = ends
    def names(self):
        return [ask(end, "Name") for end in self.servers]
    def keep(self, text):
        while ask(self.servers[0], "Keep", text) is None:
            time.sleep(0.1)

def Make(peers, me, persister, name="a"):
    return Store(peers, me, persister, name) if name else None

def MakeClient(servers):
    return Client(servers)
"""

PASSING = """
import threading
import pytest

def test_faults_reach_servers_and_clients(make_config):
    with make_config(3) as cfg:
        client = cfg.make_client()
        assert client.names() == cfg.servers[1].names() == ["a0", "a1", "a2"]
        assert (cfg.servers[2].name, cfg.rpcCount(0), cfg.rpcTotal()) == ("a2", 2, 6)
        cfg.disconnect(1)
        assert client.names() == cfg.servers[0].names() == ["a0", None, "a2"]
        cfg.partition([0, 1], [2])
        assert (cfg.servers[0].names(), client.names()) == (["a0", "a1", None], ["a0", "a1", "a2"])
        cfg.connect_client(client, [2])
        cfg.connect(0)
        assert client.names() == [None, None, "a2"]
        cfg.disconnect_client(client)
        assert client.names() == [None, None, None]

def test_saved_state_survives_a_crash(make_config):
    with make_config(1) as cfg:
        client = cfg.make_client()
        client.keep("x")
        cfg.crash1(0)
        assert (cfg.servers[0], client.names()) == (None, [None])
        cfg.start1(0)
        assert (cfg.servers[0].kept(), client.names()) == ("x", [None])
        cfg.connect(0)
        assert client.names() == ["a0"]

def test_two_groups_share_one_network(make_config):
    with make_config(2) as cfg:
        other = cfg.add_group(2, "b")
        assert (list(other.numbers), other.servers[0].names()) == ([2, 3], ["b0", "b1"])
        cfg.servers[0].learn(ends=other.ends_for(cfg.servers[0]))
        client = other.make_client()
        other.start1(1)
        assert (cfg.servers[0].names(), client.names()) == (["a0", "a1", "b0", None], ["b0", None])
        other.connect(1)
        assert cfg.servers[0].names() == ["a0", "a1", "b0", "b1"]
        cfg.disconnect(0)
        client.learn(cfg.ends_for(client))
        assert (cfg.servers[0].names(), client.names()) == ([None] * 4, [None, "a1"])

def test_calls_in_other_threads_end_with_their_server_or_the_test(make_config):
    with make_config(2) as cfg:
        cfg.disconnect(0)
        sleeper = threading.Thread(target=cfg.servers[1].sleep_for_ever)
        retrier = threading.Thread(target=cfg.make_client().keep, args=("x",))
        sleeper.start(), retrier.start()
        cfg.sleep(0.05)
        cfg.crash1(1)
        sleeper.join()
        assert retrier.is_alive()
    assert not retrier.is_alive()

def test_wrong_use_says_what_is_wrong(make_config):
    with make_config(1) as cfg:
        with pytest.raises(TypeError, match="expected a running server"):
            cfg.ends_for(0)
        with pytest.raises(AssertionError, match="must return the server that it makes"):
            cfg.add_group(1, "")
"""

WAITS_LONG = """
import threading

def test_call_in_another_thread_waits_for_the_end_of_a_fault(make_config):
    with make_config(1) as cfg:
        cfg.disconnect(0)
        thread = threading.Thread(target=cfg.make_client().keep, args=("x",))
        thread.start()
        cfg.sleep(15)
        cfg.connect(0)
        thread.join()
        assert cfg.servers[0].kept() == "x"
"""

FAILING = """
def test_deadlock(make_config):
    with make_config(2) as cfg:
        cfg.servers[1].deadlock()

def test_endless_retries(make_config):
    with make_config(1) as cfg:
        cfg.disconnect(0)
        cfg.make_client().keep("x")

def test_handler_dies(make_config):
    with make_config(1) as cfg:
        cfg.make_client().keep("\\xe4")
"""

SHORT_PATIENCE = """
import pytest
from labrun.run.watchers import hang_watchdog

@pytest.fixture(autouse=True)
def short_patience(monkeypatch):
    monkeypatch.setattr(hang_watchdog, "PATIENCE", 0.3)
    monkeypatch.setattr(hang_watchdog, "INTERVAL", 0.05)
"""


def ways(*commands):
    """Return the options of each command as a parameter. Isolated servers on real threads are slow."""
    marks = {"--isolate": [needs_fork, pytest.mark.slow], "--sim --isolate": [needs_fork]}
    marks["--race --isolate"] = marks["--isolate"]
    return [pytest.param(command.split(), id=command or "real", marks=marks.get(command, [])) for command in commands]


def run(lab, tests, *options):
    for name, text in (("lab.toml", LAB_TOML), ("store.py", STORE), ("test_store.py", tests)):
        (lab.pytester.path / name).write_text(text)
    return lab.run_as_given("--seed=1", "-Werror", *options)


@pytest.mark.slow
@pytest.mark.parametrize("how", ways("", "--sim", "--race", "--isolate", "--sim --isolate", "--race --isolate"))
def test_each_way_of_running_has_the_same_servers_clients_and_groups(lab, how):
    run(lab, PASSING, *how).assert_outcomes(passed=5)


@pytest.mark.parametrize("how", ways("--sim", "--sim --isolate"))
def test_only_the_own_thread_of_a_test_has_a_limit_for_calls(lab, how):
    run(lab, WAITS_LONG, *how).assert_outcomes(passed=1)


@pytest.mark.slow
@pytest.mark.parametrize("how", ways("", "--sim", "--sim --isolate", "--isolate"))
def test_call_that_never_returns_fails_with_its_threads_or_its_cause(lab, how):
    result = run(lab, FAILING if how else SHORT_PATIENCE + FAILING, *how)
    result.assert_outcomes(failed=3)
    result.stdout.fnmatch_lines(
        [
            "*LabFailure: deadlock has not returned for *in Store.take_lock, *store.py:*waiting for Store.mu of server 1*",
            "*LabFailure: keep has not returned for *store.py:*",
            "*LabFailure: thread 'RPC handler Store.Keep' died: UnicodeEncodeError*",
        ]
    )


@needs_fork
def test_isolated_server_gets_only_plain_values(lab):
    test = "def test_object(make_config):\n    with make_config(1) as cfg:\n        cfg.servers[0].learn(ends=object())"
    result = run(lab, test, "--sim", "--isolate")
    result.stdout.fnmatch_lines(["E *TypeError: with --isolate, learn can get only plain values and client ends*"])


@pytest.fixture
def makers():
    store = {}
    exec(STORE, store)
    return {"server": store["Make"], "client": store["MakeClient"]}


def call_within_and_between_groups(makers, observer):
    with Trial(makers, "seed", print, observer).make_config(1) as cfg:
        other = cfg.add_group(2, "b")
        other.servers[1].learn(ends=cfg.ends_for(other.servers[1]))
        for caller in (cfg.servers[0], other.servers[1], other.make_client()):
            caller.names()
        other.partition([0], [1])
        other.crash1(0)


@pytest.mark.quick
def test_journal_knows_both_sides_of_every_call(makers):
    journal = Journal(time.monotonic)
    call_within_and_between_groups(makers, journal)
    calls = [(event.server, event.to) for event in journal.events if isinstance(event, Sent)]
    assert calls == [(0, 0), (2, 1), (2, 2), (2, 0), (-1, 1), (-1, 2)]


@pytest.mark.quick
def test_kill_is_called_at_a_crash_and_after_the_test():
    killed = []

    class Server:
        def __init__(self, peers, me, persister):
            self.me = me

        def Kill(self):
            killed.append(self.me)

    with Trial({"server": Server}, "seed", print).make_config(2) as cfg:
        cfg.crash1(1)
        assert killed == [1]
        with pytest.raises(LookupError, match="no function of the solution that makes a client"):
            cfg.make_client()
    assert killed == [1, 0]


@pytest.mark.quick
def test_result_line_counts_all_servers_and_the_operations_of_clients(makers):
    trial = Trial(makers, "seed", print)
    with trial.make_config(1) as cfg:
        client = cfg.add_group(2).make_client()
        client.names()
        cfg.begin("Test")
        client.keep("x")
        cfg.servers[0].kept()
        cfg.end()
    assert (trial.figures.servers, trial.figures.rpcs, trial.figures.commands) == (3, 1, 1)


@pytest.mark.quick
@pytest.mark.parametrize(("module", "unwanted"), [("labrpc", "labrpc.harness"), ("labrpc.harness.config", "raft")])
def test_import_loads_nothing_that_builds_on_it(module, unwanted):
    program = f"import sys, {module}; assert {unwanted!r} not in sys.modules"
    subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, check=True)
