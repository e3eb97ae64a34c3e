"""Tests of labrun.labs.raft.harness.delays, on a network whose servers only note what reaches them."""

import random
import threading
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

import labrpc
from labrpc.harness.observer import NoObserver
from labrun.labs.raft.harness import delays
from labrun.labs.raft.harness.delays import Delays

pytestmark = pytest.mark.quick


@dataclass
class Message:
    Text: str = ""


class Raft:
    def __init__(self) -> None:
        self.received: list[str] = []

    def RequestVote(self, args: Message, reply: Message) -> None:
        self.received.append(args.Text)

    def Append_entries(self, args: Message, reply: Message) -> None:
        self.received.append(args.Text)


class Cluster:
    def __init__(self) -> None:
        self.net = labrpc.MakeNetwork(random.Random(1))
        names = [(i, j) for i in range(-1, 3) for j in range(3)]  # -1 is a client
        self.ends = {name: self.net.MakeEnd(name) for name in names}
        for name in self.ends:
            self.net.Connect(name, name[1])
            self.net.Enable(name, True)
        self.rafts = [self.start(i) for i in range(3)]
        self.delays = Delays(self.net, {name: name for name in self.ends}, lambda line, kind="": None, NoObserver())
        self.results: dict[str, bool] = {}

    def start(self, i: int) -> Raft:
        raft, server = Raft(), labrpc.MakeServer()
        server.AddService(labrpc.MakeService(raft))
        self.net.AddServer(i, server)
        return raft

    def call(self, i: int, j: int, text: str, method: str = "RequestVote") -> bool:
        self.results[text] = self.ends[i, j].Call(f"Raft.{method}", Message(text), Message())
        return self.results[text]

    def call_until_held(self, *args: object) -> threading.Thread:
        held = len(self.delays._held)
        thread = threading.Thread(target=self.call, args=args, daemon=True)
        thread.start()
        while len(self.delays._held) == held:
            thread.join(0.001)
            assert thread.is_alive(), "the Call was not held"
        return thread


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    cluster = Cluster()
    yield cluster
    cluster.net.Cleanup()
    cluster.delays.close()


def test_later_request_overtakes_a_held_one(cluster: Cluster) -> None:
    cluster.delays.hold_requests([0], [1])
    first = cluster.call_until_held(0, 1, "first")
    cluster.delays.stop_holding()
    cluster.call(0, 1, "second")
    cluster.delays.release()
    first.join()
    assert cluster.rafts[1].received == ["second", "first"]
    assert cluster.results == {"first": True, "second": True}


def test_delayed_message_arrives_by_itself_or_at_its_release(cluster: Cluster) -> None:
    cluster.delays.delay_requests([0], [1], 0.01)
    assert cluster.call(0, 1, "by itself")
    assert not cluster.delays.has_held
    cluster.delays.stop_holding()
    cluster.delays.delay_replies([1], [0], 7)
    thread = cluster.call_until_held(0, 1, "released")
    cluster.delays.release()
    thread.join()
    assert cluster.results == {"by itself": True, "released": True}


def test_only_the_chosen_messages_are_held(cluster: Cluster) -> None:
    cluster.delays.hold_requests([0], [1], "AppendEntries")
    assert cluster.call(0, 1, "another method")
    assert cluster.call(0, 2, "another receiver", "Append_entries")
    assert cluster.call(1, 0, "another direction", "Append_entries")
    cluster.call_until_held(0, 1, "another spelling", "Append_entries")


def test_held_request_reaches_the_restarted_server(cluster: Cluster) -> None:
    cluster.delays.hold_requests([0], [1])
    thread = cluster.call_until_held(0, 1, "old")
    restarted = cluster.start(1)
    cluster.delays.release()
    thread.join()
    assert (cluster.rafts[1].received, restarted.received) == ([], ["old"])


def test_held_replies_are_released_by_sender_or_lost(cluster: Cluster) -> None:
    cluster.delays.hold_replies([1, 2], [0])
    one, two = cluster.call_until_held(0, 1, "one"), cluster.call_until_held(0, 2, "two")
    cluster.delays.release([1])
    one.join()
    cluster.delays.lose()
    two.join()
    assert cluster.results == {"one": True, "two": False}
    assert cluster.rafts[2].received == ["two"]


def test_held_messages_are_released_or_lost_by_method(cluster: Cluster) -> None:
    cluster.delays.hold_requests([0, 2], [1])
    vote, entries = cluster.call_until_held(0, 1, "vote"), cluster.call_until_held(0, 1, "entries", "Append_entries")
    other = cluster.call_until_held(2, 1, "other")
    cluster.delays.release([0], "AppendEntries")
    entries.join()
    cluster.delays.lose([0], "RequestVote")
    vote.join()
    cluster.delays.release()
    other.join()
    assert cluster.results == {"entries": True, "vote": False, "other": True}


@pytest.mark.parametrize(("condition", "passing", "held"), [("with", "", "text"), ("without", "text", "")])
def test_method_may_have_a_condition(cluster: Cluster, condition: str, passing: str, held: str) -> None:
    cluster.delays.hold_requests([0], [1], f"RequestVote {condition} Text")
    assert cluster.call(0, 1, passing)
    cluster.call_until_held(0, 1, held)


def test_message_that_is_never_released_is_lost(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(labrpc, "LONG_DELAY_MS", 1)
    cluster.delays.hold_requests([0], [1])
    assert not cluster.call(0, 1, "lost")
    assert not cluster.rafts[1].received


def test_only_slow_services_pause(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    pauses: list[float] = []
    monkeypatch.setattr(delays.time, "sleep", pauses.append)
    cluster.delays.slow_services([1])
    cluster.delays.pause_service(0)
    cluster.delays.pause_service(1)
    assert pauses == [delays.SLOW_SERVICE]


@pytest.mark.parametrize("end", ["release", "lose", "close"])
def test_held_service_stops_once_at_its_index(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, end: str) -> None:
    monkeypatch.setattr(delays, "MAX_SERVICE_HOLD", 3600)
    cluster.delays.hold_service(1, 9)
    cluster.delays.pause_service(0, 9)
    cluster.delays.pause_service(1, 8)
    service = threading.Thread(target=cluster.delays.pause_service, args=(1, 9), daemon=True)
    service.start()
    while not cluster.delays._held:
        service.join(0.001)
        assert service.is_alive(), "the service was not held"
    getattr(cluster.delays, end)()
    service.join()
    cluster.delays.pause_service(1, 9)


def test_reply_to_a_client_can_be_held(cluster: Cluster) -> None:
    cluster.delays.hold_replies([0], [-1])
    assert cluster.call(1, 0, "of a server")
    assert not cluster.delays.has_held
    thread = cluster.call_until_held(-1, 0, "of a client")
    assert cluster.delays.has_held
    cluster.delays.lose()
    thread.join()
    assert cluster.results == {"of a server": True, "of a client": False}
    assert cluster.rafts[0].received == ["of a server", "of a client"]


@pytest.mark.parametrize(
    ("senders", "names"), [([2, 0], "[0, 2]"), ([-15], "clients [14]"), ([-1, 1], "servers [1] and clients [0]")]
)
def test_note_numbers_clients_as_the_report_does(senders: list[int], names: str) -> None:
    notes: list[str] = []
    Delays(labrpc.MakeNetwork(random.Random(1)), {}, lambda line, kind="": notes.append(line), NoObserver()).release(
        senders
    )
    assert notes == [f"release the held messages from {names}"]
