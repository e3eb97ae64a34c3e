"""Tests of labrun.labs.service.harness.observed_raft and labwatch.command_summary: the Raft that a key/value server uses."""

import queue
import threading
from dataclasses import dataclass, field
from typing import Any

import pytest

import labgob
from conftest import Lab
from labrun.labs.service.harness.observed_raft import ObservedRaftMaker
from labwatch.command_summary import summarize
from labwatch.journal import as_json
from raft.api import ApplyCh, ApplyMsg
from raft.persister import Persister
from support.fakes.trial import FakeTrial
from support.paths import SOLUTIONS

pytestmark = pytest.mark.quick

WITHOUT_KILL = SOLUTIONS / "styles/without_kill.py"


@dataclass
class Args:
    Key: str = ""


@dataclass(slots=True)
class Op:
    Kind: str = ""
    Number: int = 0
    Request: Args = field(default_factory=Args)


@dataclass
class Entry:
    Command: Any = None


labgob.Register(Op)


class Raft:
    """A Raft without Kill and CondInstallSnapshot that accepts every command except "no"."""

    def __init__(self, peers: Any, me: int, persister: Persister, applyCh: ApplyCh) -> None:
        self.me, self.applyCh = me, applyCh

    def Start(self, command: Any) -> tuple[int, int, bool]:
        return 4, 2, command != "no"

    def Snapshot(self, index: int, snapshot: bytes) -> None:
        self.snapshot = snapshot


def test_journal_has_accepted_commands_and_snapshots_of_a_service() -> None:
    fake = FakeTrial()
    make: Any = Raft
    maker = ObservedRaftMaker(make, (1, 1), fake.journal)
    rf = maker([], 1, Persister(), ApplyCh())
    assert (rf.Start("no"), rf.Start(Op("Put", 7))) == ((4, 2, False), (4, 2, True))
    rf.Snapshot(4, b"data")
    assert (rf.me, rf.snapshot, type(maker.unwrap(rf))) == (1, b"data", Raft)
    assert rf.CondInstallSnapshot(2, 4, b"data")
    rf.Kill()
    rf.applyCh.put(ApplyMsg(CommandValid=True, CommandIndex=4))
    took, snapshot = map(as_json, fake.journal.events[4:])
    assert (took["kind"], took["command"], took["index"], took["term"]) == ("took", "<Op Put 7>", 4, 2)
    assert (snapshot["kind"], snapshot["index"], snapshot["size"]) == ("made_snapshot", 4, 4)


def test_raft_that_waits_for_a_full_queue_goes_on_when_its_server_is_killed() -> None:
    make: Any = Raft
    channel: Any = queue.Queue(1)
    maker = ObservedRaftMaker(make, (1, 1), FakeTrial().journal)
    put = maker([], 1, Persister(), channel).applyCh.put
    put(ApplyMsg(True, "first", 1))
    with pytest.raises(queue.Full):
        put(ApplyMsg(True, "second", 2), block=False)
    threading.Timer(0.01, maker.channel.close).start()
    put(ApplyMsg(True, "second", 2))
    assert [message.Command for message in channel.queue] == ["first"]


def as_sent(command: Any) -> Any:
    return labgob.decode_plain(labgob.encode(Entry(command)))["Command"]


@pytest.mark.parametrize(
    ("command", "other"),
    [
        (Op("Put", 7), Op("Put", 8)),
        (Op("Put", 7, Args("a")), Op("Put", 7, Args("b"))),
        (("Put", 7), ("Get", 7)),
        (["Put", ("k", 7)], ["Put", ("k", 8)]),
        ({"kind": "Put", "id": 2**100, "n": 1}, {"kind": "Put", "id": 2**100, "n": 2}),
    ],
)
def test_summary_matches_only_its_own_command_in_a_message(command: Any, other: Any) -> None:
    summary = summarize(command)
    assert (summary.matches(as_sent(command)), summary.matches(as_sent(other))) == (True, False)


def test_summary_without_fields_cannot_be_compared() -> None:
    assert summarize(Op()).matches(as_sent(Op())) is None


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--isolate"]], ids=["in one process", "isolated"])
def test_service_works_with_a_raft_without_kill(lab: Lab, options: list[str]) -> None:
    result = lab.run("-m", "3B", "-k", "SnapshotRPC", "--sim", "--seed", 1, "--paper", "--raft", WITHOUT_KILL, *options)
    result.assert_outcomes(passed=1, warnings=0)
    result.stdout.no_fnmatch_line("*not checked: logs*")  # the rules have recognised the commands of Start
