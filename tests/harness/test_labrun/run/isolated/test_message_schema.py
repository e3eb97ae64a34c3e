"""Tests of labrun.run.isolated.protocol.message_schema, which tells the judge the fields of messages."""

import dataclasses
import enum
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NewType, TypeVar, get_type_hints

import msgspec
import pytest

from labrun.labs.raft.model.message_fields import Fields
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.message_schema import declare, stand_in

pytestmark = pytest.mark.quick


class Colour(enum.Enum):
    RED = 1


@dataclass
class Entry:
    Term: int = 0
    Command: Any = None


@dataclass
class Args:
    Term: int = 3
    Name: str = "x"
    Share: float = 0.5
    Yes: bool = True
    Hue: Colour = Colour.RED
    Long: str = "y" * 1000
    Huge: int = 1 << 70
    Entries: list[Entry] = field(default_factory=list)
    Data: bytes = b"abc"


@dataclass
class Unreadable:
    Term: int = 0
    Entries: list[NoSuchClass] = field(default_factory=list)  # type: ignore[name-defined]  # noqa: F821


def transmitted(frame: wire.Declare) -> wire.Declare:
    arrived = msgspec.msgpack.decode(msgspec.msgpack.encode(frame), type=wire.ToJudge)
    assert isinstance(arrived, wire.Declare)
    return arrived


def in_judge(cls: type) -> type:
    return stand_in(transmitted(declare(("raft", cls.__qualname__), cls)))


def fields(cls: type) -> dict[str, Any]:
    return {f.name: f.default for f in dataclasses.fields(cls)}


def test_stand_in_has_fields_defaults_and_entry_class() -> None:
    made = in_judge(Args)
    assert made.__name__ == "Args"
    plain = {"Term": 3, "Name": "x", "Share": 0.5, "Yes": True}
    assert fields(made) == plain | {"Hue": 1} | dict.fromkeys(["Long", "Huge", "Entries", "Data"])
    (entry,) = get_type_hints(made)["Entries"].__args__
    assert (entry.__name__, fields(entry)) == ("Entry", {"Term": 0, "Command": None})


Item = TypeVar("Item")


@dataclass
class Generically[Item]:
    Term: int = 0
    Command: Item | None = None


Log = NewType("Log", Sequence[Generically[Any]])


@dataclass
class Renamed:
    Entries: Log | None = None


def test_entry_class_is_found_in_generic_and_new_types() -> None:
    (entry,) = get_type_hints(in_judge(Renamed))["Entries"].__args__
    assert (entry.__name__, fields(entry)) == ("Generically", {"Term": 0, "Command": None})
    found = Fields(Renamed, "append").entry
    assert found is not None
    assert found.name == "Generically"


def test_equal_declarations_give_the_same_class() -> None:
    assert in_judge(Args) is in_judge(Args)
    assert in_judge(Args) is not in_judge(Entry)


def test_unreadable_annotations_become_any() -> None:
    assert fields(in_judge(Unreadable)) == {"Term": 0, "Entries": None}
    assert get_type_hints(in_judge(Unreadable))["Entries"] is Any
    assert fields(in_judge(int)) == {}


@pytest.mark.parametrize("name", ["class", "a b", "__class__", "_private", "", "x=1):\n import os", "1st"])
def test_invalid_field_name_is_ignored(name: str) -> None:
    made = stand_in(transmitted(wire.Declare(("m", "X.Y"), [(name, 0, None), ("Term", 1, None), ("Term", 2, None)])))
    assert (made.__name__, fields(made)) == ("Y", {"Term": 2})


@pytest.mark.parametrize(
    "declared",
    [
        wire.Declare(("m", "X"), [("f", None, None)] * (wire.MAX_FIELDS + 1)),
        wire.Declare(("m", "X"), [("f" * 300, None, None)]),
        wire.Declare(("m", "X"), [("f", "s" * 300, None)]),
        wire.Declare(("m", "X"), [("f", [1], None)]),  # type: ignore[list-item]
        wire.Declare(("m", "X"), [("f", None, ("Entry", [("g", None)] * 60))]),
    ],
    ids=["many", "long name", "long default", "odd default", "many nested"],
)
def test_invalid_declaration_is_rejected(declared: wire.Declare) -> None:
    with pytest.raises(msgspec.ValidationError):
        transmitted(declared)
