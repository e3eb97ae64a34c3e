"""Tests of labwatch.journal: the events of a trial, their order, and the file format."""

import json
import math
import random
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

import labgob
from conftest import REPOSITORY
from labrpc import ClientEnd, MakeNetwork, MakeServer, MakeService, Network, Request
from labwatch import Journal
from labwatch.journal import BATCH, SCHEMA, Began, Replied, Sent, as_json
from raft.api import ApplyMsg
from raft.config import Config, LabFailure, Trial
from raft.persister import Persister
from support.observed_trial import observe_trial

pytestmark = pytest.mark.quick

RAFT = REPOSITORY / "raft/raft.py"


@dataclass
class Args:
    X: int = 0
    Y: list[int] = field(default_factory=list)


class Raft:
    """A Raft with fixed replies."""

    def __init__(self, peers: list[ClientEnd], me: int, persister: Persister, applyCh: Any) -> None:
        self.peers, self.me, self.persister, self.applyCh = peers, me, persister, applyCh

    def GetState(self) -> Any:
        return 3, False

    def Start(self, command: Any) -> Any:
        return (-1, 3, False) if command != "nonsense" else 7

    def Kill(self) -> None: ...

    def Hello(self, args: Args, reply: Args) -> None:
        if args.X == 13:
            raise ValueError("unlucky")
        reply.X = args.X + 1


@pytest.fixture
def journal() -> Journal:
    return Journal(lambda: 0.0)


@pytest.fixture
def cfg(journal: Journal) -> Iterator[Config]:
    with Trial(Raft, "seed", lambda line: None, journal).make_config(2) as config:
        yield config
        config._passed = True


def events_since(journal: Journal, start: int) -> list[dict[str, Any]]:
    """Return the events after the first `start`, without their numbers and times."""
    shown = [as_json(event) for event in journal.events if event.number > start]
    return [{name: value for name, value in event.items() if name not in ("n", "t")} for event in shown]


def end_of(cfg: Config, server: int, to: int) -> ClientEnd:
    rf: Any = cfg.rafts[server]
    end: ClientEnd = rf.peers[to]
    return end


def test_journal_starts_with_trial_and_servers(journal: Journal, cfg: Config) -> None:
    kinds = [(event["kind"], event.get("server")) for event in events_since(journal, 0) if event["kind"] != "noted"]
    assert kinds == [
        ("begin", None),
        ("network", None),
        ("network", None),
        ("start", 0),
        ("start", 1),
        ("connect", 0),
        ("connect", 1),
    ]


def test_call_is_recorded_step_by_step(journal: Journal, cfg: Config) -> None:
    start = len(journal.events)
    args, reply = Args(4, [1]), Args()
    assert end_of(cfg, 0, 1).Call("Raft.Hello", args, reply)
    args.Y.append(2)  # this change is not sent
    asked, caller = {"server": 1, "incarnation": 1, "call": 1}, {"server": 0, "incarnation": 1, "call": 1}
    assert events_since(journal, start) == [
        {"kind": "sent"} | caller | {"to": 1, "method": "Raft.Hello", "args": {"X": 4, "Y": [1]}},
        {"kind": "reached"} | asked,
        {"kind": "began"} | asked,
        {"kind": "ended"} | asked | {"reply": {"X": 5}},
        {"kind": "replied"} | asked,
        {"kind": "delivered"} | caller | {"reply": {"X": 5}},
    ]


def test_failed_handler_is_recorded_as_lost_call(
    journal: Journal, cfg: Config, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(threading, "excepthook", lambda args: None)
    assert not end_of(cfg, 0, 1).Call("Raft.Hello", Args(13), Args())
    ended, lost = events_since(journal, 0)[-2:]
    assert (ended["kind"], ended["reply"]) == ("ended", None)
    assert (lost["kind"], lost["why"]) == ("lost", "handler failed")


def test_config_calls_replies_and_saves_are_recorded(journal: Journal, cfg: Config) -> None:
    start = len(journal.events)
    rf: Any = cfg.rafts[0]
    cfg.disconnect(1)
    cfg.checkTerms()
    rf.Start("x")
    with pytest.raises(LabFailure, match="Start must return"):
        rf.Start("nonsense")
    rf.Start([1])
    rf.persister.SaveRaftState(b"four")
    rf.persister.Save(b"five", None)
    rf.applyCh.put(ApplyMsg(CommandValid=True, Command="c", CommandIndex=1))
    cfg.wait(1, 1, -1)
    cfg.start1(0)
    rf.persister.SaveRaftState(b"too late")
    first, second = {"server": 0, "incarnation": 1}, {"server": 0, "incarnation": 2}
    events = [event for event in events_since(journal, start) if event["kind"] != "check"]
    digests = [event.pop("digest") for event in events if event["kind"] == "saved"]
    assert len(set(digests)) == 3
    state_digests = [event.pop("state_digest") for event in events if event["kind"] == "saved"]
    assert state_digests[0] != state_digests[-1]
    assert events == [
        {"kind": "noted", "text": "disconnect 1", "topic": "disconnect"},
        {"kind": "connect", "server": 1, "incarnation": 1, "yes": False},
        {"kind": "asked"} | first,
        {"kind": "said"} | first | {"term": 3, "leads": False},
        {"kind": "noted", "text": "checkTerms: server 0 in term 3", "topic": "result"},
        {"kind": "took"} | first | {"command": "x", "index": -1, "term": 3, "leads": False},
        {"kind": "took"} | first | {"command": "nonsense", "index": None, "term": None, "leads": None},
        {"kind": "took"} | first | {"command": "<list 1>", "index": -1, "term": 3, "leads": False},
        {"kind": "saved"} | first | {"state": 4, "snapshot": 0},
        {"kind": "saved"} | first | {"state": 4, "snapshot": 0},
        {"kind": "applied"} | first | {"index": 1, "command": "c"},
        {"kind": "noted", "text": "wait: index 1, applied by 1 server", "topic": "result"},
        {"kind": "crash"} | first,
        {"kind": "noted", "text": "crash 0", "topic": "crash"},
        {"kind": "start"} | second,
        {"kind": "noted", "text": "start 0", "topic": "start"},
        {"kind": "saved"} | first | {"state": 8, "snapshot": 0},
    ]


def test_checks_and_long_pauses_are_recorded(journal: Journal, cfg: Config) -> None:
    start = len(journal.events)
    cfg.checkTerms()
    cfg._trial.failed.set()  # pauses end at once
    cfg.sleep(0.1)
    cfg.sleep(2)
    with pytest.raises(LabFailure):
        cfg.checkOneLeader()
    checks = [(e["check"], e["step"], e["text"]) for e in events_since(journal, start) if e["kind"] == "check"]
    assert checks[:-1] == [
        (1, "began", "checkTerms"),
        (1, "passed", "term 3"),
        (2, "began", "sleep 2 s"),
        (2, "ended", ""),
        (3, "began", "checkOneLeader"),
        *[(3, "retry", "no leader among the connected servers")] * 9,
    ]
    assert checks[-1][:2] == (3, "failed")


def test_ctrl_c_is_no_failure(journal: Journal, cfg: Config) -> None:
    with pytest.raises(KeyboardInterrupt), cfg:
        raise KeyboardInterrupt
    events = events_since(journal, 0)
    assert {"kind": "noted", "text": "interrupted by Ctrl-C", "topic": ""} in events
    assert "failed" not in {event["kind"] for event in events}


def test_snapshots_are_recorded() -> None:
    run = observe_trial(RAFT, "TestSnapshotInstall2D", seed=0)
    kinds = [event["kind"] for event in events_since(run.journal, 0)]
    assert run.failure is None
    assert {"made_snapshot", "applied_snapshot", "saved"} <= set(kinds)


class Fixed(random.Random):
    """A random generator that returns the given numbers, then 0."""

    def __init__(self, *draws: int) -> None:
        super().__init__(0)
        self.draws = list(draws)

    def randrange(self, *args: Any) -> int:
        return self.draws.pop(0) if self.draws else 0


def lost(*draws: int, reliable: bool = True, reordering: bool = False, break_it: Any = None) -> list[str]:
    """Make one Call. Return the kinds of its events, with the reason in place of "lost"."""
    journal = Journal(lambda: 0.0)
    net = MakeNetwork(Fixed(*draws), journal)
    journal.started(0, 1, ["end", "self"])
    journal.started(1, 1, ["x", "y"])
    journal.made_end("end", 0, 1, 1)
    end = net.MakeEnd("end")
    net.Connect("end", 1)
    net.Enable("end", True)
    net.Reliable(reliable)
    net.LongReordering(reordering)

    class Raft:
        def Hello(self, args: Args, reply: Args) -> None:
            if break_it:
                break_it(net)

    server = MakeServer()
    server.AddService(MakeService(Raft()))
    net.AddServer(1, server)
    if break_it == "at once":
        break_it = None
        net.Enable("end", False)
    end.Call("Raft.Hello", Args(), Args())
    net.Cleanup()
    return [event.get("why", event["kind"]) for event in events_since(journal, 2) if event["kind"] != "network"]


ARRIVED = ["sent", "reached", "began", "ended"]


def delete(net: Network) -> None:
    net.DeleteServer(1)


def disable(net: Network) -> None:
    net.Enable("end", False)


@pytest.mark.parametrize(
    ("how", "events"),
    [
        ({}, [*ARRIVED, "replied", "delivered"]),
        ({"break_it": "at once"}, ["sent", "disabled"]),
        ({"break_it": delete}, [*ARRIVED, "server gone"]),
        ({"break_it": disable}, [*ARRIVED, "disabled"]),
    ],
    ids=["reliable", "disabled", "deleted", "cut"],
)
def test_lost_call_is_recorded_with_its_reason(how: dict[str, Any], events: list[str]) -> None:
    assert lost(**how) == events


@pytest.mark.parametrize(
    ("draws", "events"),
    [
        ((0, 0), ["sent", "request dropped"]),
        ((0, 500, 0), [*ARRIVED, "replied", "reply dropped"]),
        ((0, 500, 500), [*ARRIVED, "replied", "delivered"]),
    ],
)
def test_dropped_requests_and_replies_are_recorded(draws: tuple[int, ...], events: list[str]) -> None:
    assert lost(*draws, reliable=False) == events


def test_delayed_reply_is_recorded() -> None:
    assert lost(0, reordering=True) == [*ARRIVED, "replied", "held_back", "delivered"]


def test_call_on_a_closed_network_is_recorded_as_lost(journal: Journal, cfg: Config) -> None:
    end = end_of(cfg, 0, 1)
    cfg.cleanup()
    end.Call("Raft.Hello", Args(), Args())
    assert [event.get("why", event["kind"]) for event in events_since(journal, 0)][-2:] == ["sent", "network closed"]


def test_limited_journal_keeps_last_events_and_counts_others() -> None:
    journal = Journal(lambda: 0.0, limit=2)
    for text in "abc":
        journal.noted(text)
    assert [event["text"] for event in events_since(journal, 0)] == ["b", "c"]
    assert journal.dropped == 1
    header = json.loads(next(journal.lines()))
    assert header == {"schema": SCHEMA, "events": 2, "dropped": 1, "unsent": {}}


def test_limited_journal_drops_old_events_with_large_messages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labwatch.journal.MAX_BYTES", 10_000)
    journal = Journal(lambda: 0.0, limit=1000)
    net = MakeNetwork(random.Random(0), journal)
    journal.started(0, 1, ["end"])
    end = net.MakeEnd("end")
    net.Cleanup()
    for _ in range(100):
        end.Call("Raft.X", Args(1, list(range(1000))), Args())
    kept = [event for event in journal.events if isinstance(event, Sent)]
    assert 1 <= len(kept) < 10
    assert kept[-1].call == 100
    assert journal.dropped + len(journal.events) == journal.events[-1].number


def test_event_times_never_decrease() -> None:
    """A thread may be interrupted between reading the clock and reporting its event."""
    times = iter([0.0, 0.0, 0.0, 1.0, 3.0, 2.0])
    journal = Journal(lambda: next(times))
    journal.began_trial(1)
    for text in "abc":
        journal.noted(text)
    assert [event.number for event in journal.events] == [1, 2, 3, 4]
    assert [event.time for event in journal.events] == [0.0, 1.0, 3.0, 3.0]


def test_events_that_nothing_needs_are_not_numbered() -> None:
    journal = Journal(lambda: 0.0, limit=0)
    heard: list[Any] = []
    journal.listen(heard.extend, [Began, Replied])
    request = Request("end", "Raft.X", Args, b"", Args, 1)
    for tell in (journal.reached, journal.began, journal.replied):
        tell(request)
    journal.catch_up()
    assert [(event.number, type(event)) for event in heard] == [(1, Began), (2, Replied)]
    assert (list(journal.events), journal.dropped) == ([], 2)


@pytest.mark.parametrize("limit", [None, 0, 100])
def test_listeners_receive_each_event_once_and_in_order(limit: int | None) -> None:
    """Each event has its number, whether the journal keeps it or not."""
    journal = Journal(lambda: 0.0, limit)
    heard: list[Any] = []
    journal.listen(heard.extend)
    for text in range(3 * BATCH // 2):
        journal.noted(str(text))
    assert len(heard) == BATCH
    journal.catch_up()
    journal.catch_up()
    assert [(event.number, event.text) for event in heard] == [(n + 1, str(n)) for n in range(3 * BATCH // 2)]


def test_interrupted_listener_receives_no_more_events(journal: Journal) -> None:
    heard = []

    def interrupted(events: Any) -> None:
        heard.append(len(events))
        raise KeyboardInterrupt

    journal.listen(interrupted)
    for text in "abc":
        journal.noted(text)
    with pytest.raises(KeyboardInterrupt):
        journal.catch_up()
    journal.noted("d")
    journal.catch_up()
    assert heard == [3]
    assert len(journal.events) == 4


@pytest.mark.ci
def test_journal_file_has_a_header_and_one_event_per_line(tmp_path: Path) -> None:
    run = observe_trial(RAFT, "TestSnapshotInstallUnCrash2D", seed=0)
    run.journal.write(tmp_path / "journal.jsonl", test="TestSnapshotInstallUnCrash2D", seed=0)
    header, *events = map(json.loads, (tmp_path / "journal.jsonl").read_text().splitlines())
    args, reply = header.pop("unsent")["Raft.RequestVote"]
    assert args == {"Term": 0, "CandidateId": 0, "LastLogIndex": 0, "LastLogTerm": 0}
    assert reply == {"Term": 0, "VoteGranted": False}
    assert header == {
        "schema": SCHEMA,
        "events": len(run.journal.events),
        "dropped": 0,
        "test": "TestSnapshotInstallUnCrash2D",
        "seed": 0,
    }
    assert [event["n"] for event in events] == list(range(1, len(events) + 1))
    times = [event["t"] for event in events]
    assert times == sorted(times)


def test_every_event_kind_is_documented() -> None:
    """The module's docstring names each kind and its fields."""
    import labwatch.journal as module

    text = " ".join(str(module.__doc__).split())
    for kind, name in module.KINDS.items():
        fields = [f for f in kind.__struct_fields__[2:] if f != "request"]
        assert name in text
        assert all(f in text for f in fields), (name, fields)


@pytest.mark.parametrize(
    ("value", "shown"),
    [
        ("x" * 300, "x" * 200 + "... of 300 characters"),
        (b"bytes", "5 bytes"),
        (list(range(300)), [*range(200), "... of 300"]),
        ((1, "a"), [1, "a"]),
        ({(1, 2): {3}}, [[[1, 2], [3]]]),
        (1 << 80, 1 << 80),
        (math.inf, "inf"),
    ],
)
def test_long_values_in_messages_are_shortened(journal: Journal, tmp_path: Path, value: Any, shown: Any) -> None:
    @dataclass
    class Holder:
        V: Any = None

    net = MakeNetwork(random.Random(0), journal)
    journal.started(0, 1, ["end"])
    end = net.MakeEnd("end")
    end.Call("Raft.X", Holder(value), Args())
    sent = next(event for event in events_since(journal, 0) if event["kind"] == "sent")
    assert sent["args"]["V"] == shown
    journal.write(tmp_path / "journal.jsonl")
    assert json.loads((tmp_path / "journal.jsonl").read_text().splitlines()[2])["args"]["V"] == shown


def test_failing_listener_is_removed_and_its_error_kept(journal: Journal) -> None:
    seen = []

    def fails(events: Any) -> None:
        raise ZeroDivisionError

    journal.listen(fails)
    journal.listen(seen.extend)
    for text in "ab":
        journal.noted(text)
        journal.catch_up()
    assert [event.number for event in seen] == [1, 2]
    assert [type(failure) for failure in journal.failures] == [ZeroDivisionError]


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("test", ["TestManyElections2A", "TestPersist22C"])
def test_journal_does_not_change_the_trial(test: str) -> None:
    """Compare all events of the two worlds: a journal takes no virtual time, and does not change the schedule."""
    with_journal: list[Any] = []
    without: list[Any] = []
    observe_trial(RAFT, test, seed=3, trace=with_journal)
    observe_trial(RAFT, test, seed=3, trace=without, unseen=True)
    assert len(without) > 1000
    assert with_journal == without


def test_decode_plain_needs_no_message_classes() -> None:
    @dataclass(frozen=True)
    class Point:
        X: int = 0

    @dataclass
    class Holder:
        V: Any = None
        W: int = 0

    labgob.RegisterName("test_journal.Point", Point)
    value = {"t": (1, 2), "s": {3, 1}, "p": Point(5), "big": -(1 << 70), ("k",): [None]}
    plain = labgob.decode_plain(labgob.encode(Holder(value)))
    assert "W" not in plain  # zero values are not sent
    assert sorted(plain["V"], key=repr) == sorted(
        [["t", (1, 2)], ["s", [1, 3]], ["p", {"X": 5}], ["big", -(1 << 70)], [("k",), [None]]], key=repr
    )
    with pytest.raises(labgob.LabgobError, match="cannot decode"):
        labgob.decode_plain(b"\xc1")


@pytest.mark.parametrize(("snapshot", "kind"), [(b"state", "applied_snapshot"), (b"", "applied")])
def test_message_with_both_flags_is_a_snapshot_if_it_carries_one(snapshot: bytes, kind: str) -> None:
    journal = Journal(lambda: 0.0)
    journal.applied(0, 1, ApplyMsg(CommandValid=True, SnapshotValid=True, Snapshot=snapshot))
    assert [event["kind"] for event in events_since(journal, 0)] == [kind]
