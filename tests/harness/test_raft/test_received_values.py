"""The values that the harness accepts from a Raft: in messages on applyCh, and in answers of GetState and Start."""

import enum
from types import MethodType, SimpleNamespace
from unittest.mock import Mock

import pytest

from labrpc.harness.observer import TrialObserver
from labrun.labs.raft.harness.config import Trial as SupervisingTrial
from raft._harness.observed_raft import last_accepted
from raft._harness.received_values import read_message, whole_number
from raft.api import ApplyMsg
from raft.config import Trial
from support.scripted_servers import Raft

pytestmark = pytest.mark.quick

TWO = enum.IntEnum("Number", {"TWO": 2}).TWO


class BadIndex:
    def __index__(self):
        return "2"


@pytest.mark.parametrize(
    ("value", "number"),
    [(2, 2), (2.0, 2), (TWO, 2), (2**63 - 1, 2**63 - 1), (2**63, None), (2.5, None), ("2", None), (BadIndex(), None)],
)
def test_whole_number_is_a_plain_int_of_64_bits(value, number):
    assert (whole_number(value), type(whole_number(value))) == (number, type(number))


def command(**fields):
    return SimpleNamespace(CommandValid=1, SnapshotValid=0, **fields)


def snapshot(**fields):
    return SimpleNamespace(CommandValid=None, SnapshotValid="yes", **fields)


def both(**fields):
    return SimpleNamespace(CommandValid=True, SnapshotValid=True, **fields)


@pytest.mark.parametrize(
    ("message", "copy"),
    [
        (command(Command="x", CommandIndex=2.0, Snapshot=7), ApplyMsg(True, "x", 2)),
        (snapshot(Snapshot=bytearray(b"s"), SnapshotIndex=TWO, Command="x"), ApplyMsg(SnapshotValid=True, Snapshot=b"s", SnapshotIndex=2)),
        (snapshot(Snapshot=None, SnapshotIndex=2, SnapshotTerm=1), ApplyMsg(SnapshotValid=True, Snapshot=None, SnapshotIndex=2, SnapshotTerm=1)),
        (both(), ApplyMsg(CommandValid=True, SnapshotValid=True)),
        (SimpleNamespace(CommandValid=False, SnapshotValid=False), ApplyMsg()),
    ],
)  # fmt: skip
def test_message_needs_only_the_fields_of_its_kind(message, copy):
    assert repr(read_message(message)) == repr(copy)  # with the types of the values


@pytest.mark.parametrize(
    ("message", "description"),
    [
        (command(CommandIndex="1"), "a message whose CommandIndex is '1', not an int of at most 64 bits"),
        (snapshot(Snapshot=b""), "a message whose SnapshotIndex is None, not an int of at most 64 bits"),
        (snapshot(Snapshot="s", SnapshotIndex=1), "a message whose Snapshot is 's', not bytes"),
        ((1, "x"), "(1, 'x')"),
    ],
)
def test_wrong_message_is_described(message, description):
    assert read_message(message) == description


@pytest.fixture
def observer():
    return Mock(spec=TrialObserver)


@pytest.fixture
def rf(observer):
    with Trial(Raft, "seed", print, observer).make_config(1) as cfg:
        cfg.rafts[0].start = lambda answer: answer
        yield cfg.rafts[0]


@pytest.mark.parametrize(("number", "read"), [(2, "2"), (TWO, "2"), (2.0, "2.0"), (True, "True"), ("2", "'2'")])
def test_index_and_term_of_a_class_like_int_become_ints(rf, number, read):
    rf.state = number, False
    assert repr(rf.GetState()) == f"({read}, False)"
    assert repr(rf.Start((number, 1, True))) == f"({read}, 1, True)"
    assert repr(rf.Start((1, number, True))) == f"(1, {read}, True)"


@pytest.mark.parametrize("state", [[TWO, False], (TWO, False, 1), ()])
def test_state_of_another_shape_stays_as_it_is(rf, state):
    rf.state = state
    assert rf.GetState() is state


def test_only_an_accepted_command_is_remembered(rf):
    rf.Start((5, 2, True))
    rf.Start((6, 3, False))
    assert last_accepted(rf) == (5, 2)


@pytest.mark.parametrize(
    ("method", "is_killed", "is_awaited"), [("Snapshot", False, True), ("Snapshot", True, False), ("Own", True, True)]
)
def test_each_call_must_return_except_the_services_after_kill(method, is_killed, is_awaited):
    trial = SupervisingTrial({"raft": Raft}, "seed", print)
    with trial.make_config(1) as cfg:
        rf = cfg.rafts[0]
        setattr(rf, method, MethodType(lambda self: len(trial.open_calls.now()), rf))
        if is_killed:
            cfg.crash1(0)
        assert getattr(rf, method)() == (1 if is_awaited else 0)


def test_observer_learns_each_answer_and_each_message(rf, observer):
    observer.reset_mock()
    rf.GetState()
    rf.Start((5, 2, True))
    rf.apply(1, "x")
    told = [(name, arguments[2:]) for name, arguments, _ in observer.mock_calls]  # without server and incarnation
    assert told[:4] == [
        ("asked", ()),
        ("said", ((1, False),)),
        ("took", ((5, 2, True), (5, 2, True))),
        ("applied", (ApplyMsg(True, "x", 1),)),
    ]
