"""Tests of labgob's reuse of encoded entries: a long list gives the bytes, errors and warnings of the general way."""

import copy
import dataclasses
import enum
import random
import warnings
import weakref
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgspec
import pytest

import labgob
from labgob import long_lists, packing

pytestmark = pytest.mark.quick


@dataclass
class Entry:
    Term: int = 0
    Command: Any = None


@dataclass
class Twin:
    """Has the layout of Entry, so that an instance can change its class, but sends a Term of 0."""

    Term: int = 1
    Command: Any = None


@dataclass
class SubEntry(Entry):
    Index: int = 0


@dataclass(slots=True)
class SlotEntry:
    Term: int = 0
    Command: Any = None


@dataclass
class PrivateEntry:
    Term: int = 0
    Command: Any = None
    _seen: int = 0


class TupleEntry(NamedTuple):
    Term: int
    Command: Any


class StructEntry(msgspec.Struct):
    Term: int = 0
    Command: Any = None


class AttrsEntry:
    """A class like those that attrs makes, which msgspec recognizes by this attribute."""

    __attrs_attrs__ = tuple(dataclasses.fields(Entry))
    Term: int
    Command: Any

    def __init__(self, term: int, command: Any) -> None:
        self.Term, self.Command = term, command


class Kind(enum.IntEnum):
    GET = 1


class Text(str):
    pass


@dataclass
class Op:
    Key: str = ""
    Number: int = 0
    Argument: Any = None


@dataclass(frozen=True, slots=True)
class FrozenOp:
    Number: int = 0
    Argument: Any = None


labgob.Register(Op)
labgob.Register(FrozenOp)

ENTRIES: list[Any] = [Entry, SubEntry, SlotEntry, PrivateEntry, TupleEntry, StructEntry, AttrsEntry]
EQUAL_VALUES = [0, False, 0.0, -0.0, 1, True, 1.0, None, "", "a", b"", b"a", 2**63, 2**64 - 1]
ODD_VALUES = [Kind.GET, Text("a"), bytearray(b"a"), 2**64, -(2**200), Twin(), object(), "\ud800"]


def message_class(entry: Any) -> Any:
    return dataclasses.make_dataclass("Args", [("Entries", list[entry], field(default_factory=list))])


def outcome(value: Any) -> bytes | str:
    try:
        return labgob.encode(value)
    except labgob.LabgobError as e:
        return str(e)
    except (AttributeError, KeyError) as e:  # the search for the faulty part meets a deleted field
        return repr(e)


def general_outcome(value: Any) -> bytes | str:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(long_lists, "BLOCK_LENGTHS", (10**6,))
        return outcome(value)


def encode_until_reused(value: Any) -> None:
    for _ in range(3):
        labgob.encode(value)


@pytest.fixture(autouse=True)
def empty_cache(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(labgob, "errorCount", 0)
    packing.block_cache.clear()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", labgob.LabgobWarning)
        yield


# --- random logs and changes ---------------------------------------------------------------------------------------


def draw_command(rng: random.Random, depth: int = 2) -> Any:
    if depth == 0 or rng.random() < 0.4:
        return rng.choice([*EQUAL_VALUES, 2**100])
    inner = draw_command(rng, depth - 1)
    if rng.random() < 0.3:
        return rng.choice([[inner], {"a": inner}, {1, 2}])
    return rng.choice([Op("k", rng.randrange(2), inner), FrozenOp(rng.randrange(2), inner), (1, inner)])


def objects_in(value: Any) -> Iterator[Any]:
    """Yield the value and the objects inside it, if they can be changed in place."""
    if isinstance(value, tuple):
        for part in value:
            yield from objects_in(part)
    elif isinstance(value, (list, dict, set, bytearray)):
        yield value
        yield from objects_in(tuple(value.values() if isinstance(value, dict) else value))
    elif hasattr(value, "Command") or hasattr(value, "Argument"):
        yield value
        yield from objects_in(getattr(value, "Command", None) or getattr(value, "Argument", None))


def change_container(rng: random.Random, target: Any, value: Any) -> None:
    if not target or isinstance(target, bytearray) or rng.random() < 0.2:
        target.clear()
    elif isinstance(target, set):
        target.discard(1)
        target.add(rng.choice(EQUAL_VALUES))
    elif isinstance(target, list):
        target[rng.randrange(2) :] = [value]
    elif rng.random() < 0.5:
        target[rng.choice("ab")] = value
    else:
        target[rng.choice("ab")] = target.popitem()[1]


def change_in_place(rng: random.Random, target: Any) -> None:
    value = rng.choice(ODD_VALUES) if rng.random() < 0.15 else draw_command(rng, rng.randrange(2))
    if isinstance(target, (list, dict, set, bytearray)):
        change_container(rng, target, value)
        return
    name = rng.choice([name for name in ("Term", "Command", "Number", "Argument") if hasattr(target, name)])
    way = rng.randrange(8) if hasattr(target, "__dict__") else 0
    if way == 1:
        target.__dict__ = {**vars(target), name: value}
    elif way == 2:
        vars(target)["Undeclared"] = vars(target).pop(name, None)
    elif way == 3:
        target.Undeclared = value
    elif way == 4 and type(target) is Entry:
        target.__class__ = Twin  # type: ignore[assignment]
    elif isinstance(target, FrozenOp):
        object.__setattr__(target, name, value)
    else:
        setattr(target, name, value)


@pytest.mark.parametrize("entry", ENTRIES, ids=lambda entry: entry.__name__)
def test_random_logs_are_encoded_as_in_the_general_way(entry: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_lists, "BLOCK_LENGTHS", (4, 2))
    args = message_class(entry)
    for seed in range(8):
        rng = random.Random(seed)
        log = [entry(rng.randrange(2), draw_command(rng)) for _ in range(7)]
        for step in range(15):
            for value in (log, args(log[step // 10 :]), Entry(1, log)):
                assert [outcome(value), outcome(value)] == 2 * [general_outcome(value)], f"seed {seed}, step {step}"
            index = rng.randrange(len(log))
            if isinstance(general_outcome(log), str):  # an error would hide all later changes
                log = [e if isinstance(general_outcome([e]), bytes) else entry(1, 1) for e in log]
            elif rng.random() < 0.7 and (targets := list(objects_in(log[index]))):
                change_in_place(rng, rng.choice(targets))
            elif rng.random() < 0.5:
                log[index] = rng.choice([entry, entry, *ENTRIES])(1, draw_command(rng))
            else:
                log[index:] = [entry(2, draw_command(rng)) for _ in range(rng.randrange(1, 6))]


# --- single cases --------------------------------------------------------------------------------------------------


def long_log() -> list[Entry]:
    return [Entry(1, Op("k", number)) for number in range(300)]


def count_packed(value: Any, monkeypatch: pytest.MonkeyPatch) -> int:
    """Encode a value, and return how many commands of the class Op were packed for it."""
    packed: list[Op] = []
    with monkeypatch.context() as patch:
        patch.setattr(packing.struct_packer(Op), "pack", packed.append)
        labgob.encode(value)
    return len(packed)


@pytest.mark.parametrize("wrap", [list, message_class(Entry)], ids=["saved", "sent"])
def test_unchanged_entries_are_not_packed_again(wrap: Callable[[Any], Any], monkeypatch: pytest.MonkeyPatch) -> None:
    log = long_log()
    encode_until_reused(wrap(log))
    assert count_packed(wrap([*log, Entry(2, Op())]), monkeypatch) == 301 % 16


@pytest.mark.parametrize("equal", [True, 1.0])
def test_value_that_is_replaced_by_an_equal_one_is_saved_with_its_new_type(equal: Any) -> None:
    log = [Entry(1, Op(Argument=1)) for _ in range(300)]
    encode_until_reused(log)
    log[7].Command.Argument = equal
    assert labgob.decode(labgob.encode(log), list[Entry])[7].Command.Argument.__class__ is type(equal)


def test_command_that_changes_its_class_is_encoded_anew() -> None:
    log = long_log()
    encode_until_reused(log)
    log[7].Command.__class__ = dataclasses.make_dataclass(
        "Unregistered", [("Key", str), ("Number", int), ("Argument", int)]
    )
    assert "must be registered" in str(outcome(log))


def test_undeclared_field_of_a_reused_command_causes_the_warning() -> None:
    @dataclass
    class Late:
        Number: int = 0

    labgob.Register(Late)
    log = [Entry(1, Late()) for _ in range(300)]
    encode_until_reused(log)
    log[7].Command.Result = "x"
    with pytest.warns(labgob.LabgobWarning, match="undeclared field Result of Late"):
        labgob.encode(log)
    assert labgob.errorCount == 1


def test_registering_a_class_changes_the_encoding_of_reused_entries() -> None:
    late = dataclasses.make_dataclass("RegisteredLate", [("Term", int, 0)])
    log = [late(1) for _ in range(300)]
    encode_until_reused(log)
    labgob.Register(late)
    assert labgob.decode(labgob.encode(log), list) == log


def test_entry_that_contains_itself_is_an_error() -> None:
    log = long_log()
    log[0].Command.Argument = log[0].Command
    for _ in range(3):
        with pytest.raises(labgob.LabgobError, match=r"the item \[0\]"):
            labgob.encode(log)


def test_change_by_another_thread_during_the_encoding_is_not_kept() -> None:
    log = long_log()[:16]
    cache = long_lists.BlockCache()

    def pack(entries: list[Entry]) -> list[Any]:
        return [entry.Term for entry in entries]

    def pack_while_changed(entries: list[Entry]) -> list[Any]:
        if entries and terms:
            log[0].Term = terms.pop()
        return pack(entries)

    terms = [2, 1]  # the change comes when the block is recorded
    for _ in range(2):
        cache.pack(pack_while_changed, log)
    log[0].Term = 1
    assert msgspec.msgpack.encode(cache.pack(pack_while_changed, log)) == msgspec.msgpack.encode(pack(log))


@pytest.mark.parametrize(
    ("entry", "change"),
    [
        (lambda: Entry(1), lambda e, value: setattr(e, "Term", value)),
        (lambda: SlotEntry(1), lambda e, value: setattr(e, "Term", value)),
        (lambda: Entry(1, [1]), lambda e, value: e.Command.__setitem__(0, value)),
        (lambda: (1, {"k": Entry(1)}), lambda e, value: setattr(e[1]["k"], "Term", value)),
        (lambda: TupleEntry(1, {1}), lambda e, value: (e.Command.clear(), e.Command.add(value))),
    ],
    ids=["field", "slot", "list", "nested", "set"],
)
def test_change_that_is_undone_during_the_encoding_is_not_kept(entry: Any, change: Any) -> None:
    log = [entry() for _ in range(16)]
    cache = long_lists.BlockCache()
    is_racing = True

    def pack(entries: list[Any]) -> list[Any]:
        change(log[0], 2 if is_racing else 1)
        packed = list(map(repr, entries))
        change(log[0], 1)
        return packed

    for _ in range(3):
        cache.pack(pack, log)
    is_racing = False
    assert msgspec.msgpack.encode(cache.pack(pack, log)) == msgspec.msgpack.encode(pack(log))


def test_encoding_finalizes_no_entry() -> None:
    finalized = []

    @dataclass
    class Finalized:
        Term: int = 1

        def __del__(self) -> None:
            finalized.append(self.Term)

    log = [Finalized() for _ in range(32)]
    encode_until_reused(log)
    assert finalized == []


def test_item_that_moves_to_the_next_list_is_saved_there() -> None:
    log = [Entry(1, [1, 2]) for _ in range(300)]
    encode_until_reused(log)
    log[8].Command.insert(0, log[7].Command.pop())
    assert labgob.decode(labgob.encode(log), list[Entry]) == log


@pytest.mark.parametrize("wrap", [lambda op: [op], lambda op: {"op": op}], ids=["list", "dict"])
def test_unchanged_containers_are_not_packed_again(wrap: Callable[[Any], Any], monkeypatch: pytest.MonkeyPatch) -> None:
    log = [Entry(1, wrap(Op())) for _ in range(300)]
    encode_until_reused(log)
    assert count_packed(log, monkeypatch) == 300 % 16


@pytest.mark.parametrize("length", [16, 31, 2**16 - 1, 2**16])
def test_list_has_the_header_that_msgpack_gives_it(length: int) -> None:
    assert labgob.encode([1] * length) == msgspec.msgpack.encode([1] * length)


def test_block_with_an_unsupported_object_is_examined_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    log = [StructEntry(1, 1) for _ in range(300)]
    encode_until_reused(log)
    monkeypatch.delattr(long_lists, "Fingerprint")
    log[255].Command = 2
    assert labgob.decode(labgob.encode(log), list[StructEntry]) == log


def test_cache_lets_go_of_old_entries(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_lists, "MAX_CACHE_BYTES", 400_000)
    log = long_log()
    encode_until_reused(log)
    first = weakref.ref(log[0])
    for _ in range(2):
        log = copy.deepcopy(log)
        encode_until_reused(log)
    assert first() is None
