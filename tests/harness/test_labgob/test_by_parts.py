"""Unions of dataclasses, and the other types that msgspec cannot decode by itself, arrive equal."""

import enum
import io
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypedDict

import msgspec
import pytest

import labgob

pytestmark = pytest.mark.quick


@dataclass(frozen=True)
class Put:
    key: str = ""


@dataclass(frozen=True)
class Append:
    key: str = ""


@dataclass
class Unregistered:
    key: str = ""


labgob.Register(Put)
labgob.Register(Append)

type Op = Put | Append
type Nested = int | list[Nested] | None


@dataclass
class Entry:
    term: int = 0
    op: Op | None = None
    before: Entry | None = None
    notes: list[str] = field(default_factory=list)

    def __post_init__(self):
        self.notes = self.notes or ["new"]


class Row(NamedTuple):
    term: int
    op: Put | Append


class Packed(msgspec.Struct, array_like=True, tag=True):
    term: int
    op: Put | Append


class Renamed(msgspec.Struct, rename="camel", omit_defaults=True):
    last_op: Op
    last_term: int = 5


class Keys(TypedDict):
    op: Op


CASES = [
    (Append("a"), Op),
    (Put(), Put | dict[str, int]),
    ({"key": 1}, Put | dict[str, int]),
    (7, Put | Append | int),
    ([Put("a"), Append("a")] * 20, list[Op]),
    ((Append(), 3), tuple[Op, int]),
    ((Append(), Put()), tuple[Op, ...]),
    ({Append()}, set[Op]),
    ({(1, 2): Append()}, dict[tuple[int, int], Op]),
    (frozendict(a=Append()), frozendict[str, Op]),
    (defaultdict(list, {1: [Append()]}), dict[int, list[Op]]),
    (None, list[Op] | None),
    ([Entry(1, Append("a"), Entry(0, Put())), Entry()], list[Entry]),
    ([Row(1, Append())], list[Row]),
    ([Packed(1, Append())], list[Packed]),
    ([Renamed(Append())], list[Renamed]),
    ({"op": Append()}, Keys),
    ([1, [None, [2]]], Nested),
]


def saved(value, T):
    file = io.BytesIO()
    labgob.NewEncoder(file).Encode(value)
    file.seek(0)
    return labgob.NewDecoder(file).Decode(T)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("value", "T"), CASES, ids=str)
def test_value_arrives_equal_in_a_field_and_on_its_own(value, T):
    @dataclass
    class Message:
        held: T

    assert labgob.decode(labgob.encode(Message(value)), Message) == Message(value)
    assert labgob.fill(labgob.encode(Message(value)), Message(None)) == Message(value)
    assert saved([value], list[T]) == [value]
    assert saved(value, T) == value


def test_class_of_a_union_must_be_registered():
    with pytest.raises(labgob.LabgobError, match=r"the field op holds .*labgob.Register\(Unregistered\)"):
        labgob.encode(Entry(op=Unregistered()))
    with pytest.raises(labgob.LabgobError, match=r"pass each to labgob.Register"):
        labgob.decode(labgob.encode([Unregistered("a")]), list[Put | Unregistered])


def test_enum_in_a_union_needs_a_field_of_its_own():
    with pytest.raises(labgob.LabgobError, match=r"Err, which a union of dataclasses cannot carry"):
        labgob.encode(Entry(op=enum.Enum("Err", "WRONG").WRONG))


def test_error_names_the_field_beside_a_union():
    with pytest.raises(labgob.LabgobError, match=r"Expected `int`, got `str` for the field before\.term"):
        labgob.decode(labgob.encode(Entry(before=Entry("1"))), Entry)


@pytest.mark.parametrize(
    ("args", "fields"),
    [
        (Row(1, Put("a")), {"term": 1, "op": {"key": "a"}}),
        (Packed(1, Put()), {"term": 1, "op": {}}),
        (Renamed(Put()), {"last_op": {}, "last_term": 5}),
    ],
)
def test_message_of_any_class_has_the_names_of_its_fields(args: Any, fields):
    data = labgob.encode(args, by_name=True)
    assert labgob.decode(data, type(args), by_name=True) == args
    assert labgob.decode_plain(data) == fields
    assert [each.name for each in labgob.sent_fields(type(args))] == list(fields)
