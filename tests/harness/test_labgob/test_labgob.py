"""Tests of labgob: values survive encoding, and a warning tells what is lost."""

import dataclasses
import enum
import functools
import io
import random
import subprocess
import sys
import threading
import types
import warnings
from collections import namedtuple
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal, NamedTuple, NewType, Optional, TypedDict, TypeVar

import msgspec
import pytest

import labgob


@dataclass
class T2:
    T2a: dict[int, str] = field(default_factory=dict)
    T2b: Any = None


@dataclass
class T1:
    T1int0: int = 0
    T1int1: int = 0
    T1string0: str = ""
    T1string1: str = ""


@dataclass
class T3:
    T3list: list[T1] = field(default_factory=list)
    T3map: dict[int, T1] = field(default_factory=dict)
    T3any: Any = None


@dataclass
class Reply:
    X: int = 0
    Nested: T1 = field(default_factory=T1)


def make_private() -> type:
    """Return a new class for each test, because labgob warns about each class only once."""

    @dataclass
    class Private:
        Yes: int = 0
        _no: int = 0

    # Resolvable for get_type_hints although the class is local.
    Private.__annotations__ = {"Yes": int, "_no": int}
    return Private


@pytest.fixture(autouse=True)
def _errors_counted_from_zero(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(labgob, "errorCount", 0)
    with warnings.catch_warnings():
        warnings.simplefilter("error", labgob.LabgobWarning)
        yield


def roundtrip(value: Any, T: Any = None) -> Any:
    w = io.BytesIO()
    labgob.NewEncoder(w).Encode(value)
    return labgob.NewDecoder(io.BytesIO(w.getvalue())).Decode(T or type(value))


def test_encoded_values_decode_to_equal_values() -> None:
    labgob.Register(T2)
    struct = T1(1, 2, "6.824", "lab")
    nested = T3([T1(3), T1(4)], {7: T1(5), -8: T1(6)}, T2({1: "one"}, [T2()]))
    w = io.BytesIO()
    e = labgob.NewEncoder(w)
    for value in (12, -13, struct, nested):
        e.Encode(value)
    d = labgob.NewDecoder(io.BytesIO(w.getvalue()))
    assert [d.Decode(int), d.Decode(int), d.Decode(T1), d.Decode(T3)] == [12, -13, struct, nested]
    assert labgob.errorCount == 0


def test_private_field_is_not_sent_and_warned_about_once() -> None:
    Private = make_private()
    with pytest.warns(labgob.LabgobWarning) as seen:
        back = roundtrip([{1: Private(1, 2)}, {2: Private(3, 4)}], list[dict[int, Private]])  # type: ignore[valid-type]
    assert back == [{1: Private(1, 0)}, {2: Private(3, 0)}]
    assert [str(w.message) for w in seen] == [
        "labgob error: private field _no of Private in RPC or persist/snapshot will break your Raft"
    ]
    assert labgob.errorCount == 1


def test_undeclared_field_is_not_sent_and_warned_about_once() -> None:
    @dataclass
    class Args:
        pass

    args = Args()
    args.Foo = 1  # type: ignore[attr-defined]
    with pytest.warns(labgob.LabgobWarning, match="undeclared field Foo of Args in RPC") as seen:
        assert not hasattr(roundtrip(args), "Foo")
        roundtrip(args)
    assert len(seen) == labgob.errorCount == 1
    assert seen[0].filename == __file__  # the line of the student's call, not one inside labgob


def test_cached_property_gives_no_warning() -> None:
    @dataclass(frozen=True)
    class Entry:
        Command: str = ""

        @functools.cached_property
        def size(self) -> int:
            return len(self.Command)

    entry = Entry("abc")
    assert entry.size == 3
    assert roundtrip(entry) == entry
    assert labgob.errorCount == 0


Item = TypeVar("Item")


@dataclass
class Box[Item]:
    Content: Item | None = None
    Others: list[Item] = field(default_factory=list)


def test_generic_dataclass_gives_no_warning() -> None:
    assert roundtrip(Box[int](3)) == Box(3)  # Python sets __orig_class__ on the instance
    assert labgob.errorCount == 0


def test_field_typed_with_a_type_variable_keeps_registered_types() -> None:
    labgob.Register(T2)
    box = Box(T2({1: "a"}), [T2({}, (1, 2))])
    assert roundtrip(box) == box
    assert labgob.decode(labgob.encode(box), Box[T2]) == box


def test_receiver_may_name_the_type_in_a_generic_dataclass() -> None:
    box = Box(T1(3), [T1(4)])
    assert labgob.decode(labgob.encode(box), Box[T1]) == box


def test_warning_about_untyped_field_shows_the_correction() -> None:
    @dataclass
    class Args:
        Term = 0

    args = Args()
    args.Term = 3
    with pytest.warns(labgob.LabgobWarning, match="it has no type: write `Term: int = 0`"):
        labgob.encode(args)


def test_decoding_into_a_used_reply_warns_once() -> None:
    data = labgob.encode(Reply())
    used = Reply(X=99)
    with pytest.warns(labgob.LabgobWarning, match="non-default variable/field Reply.X may not work") as seen:
        assert labgob.fill(data, used) is used
    assert used.X == 99  # a zero was not sent
    assert len(seen) == labgob.errorCount == 1


@pytest.mark.parametrize(("used", "complaints"), [(Reply(Nested=T1(5)), 1), (Reply(Nested=T1(0)), 0)])
def test_used_reply_is_detected_in_nested_dataclasses(used: Reply, complaints: int) -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        labgob.fill(labgob.encode(Reply()), used)
    assert labgob.errorCount == complaints


def test_field_that_is_always_sent_may_hold_any_value() -> None:
    @dataclass
    class Answer:
        Term: int
        Conflict: int = -1
        Success: bool = False

    data = labgob.encode(Answer(0))
    assert labgob.fill(data, Answer(-1, 0)) == Answer(0)
    assert labgob.errorCount == 0
    with pytest.warns(labgob.LabgobWarning, match="Answer.Success"):
        labgob.fill(data, Answer(-1, 0, Success=True))


def test_repeated_warnings_are_counted_but_printed_once() -> None:
    @dataclass
    class Fresh:  # a new class, because labgob warns about each class only once
        X: int = 0

    with pytest.warns(labgob.LabgobWarning) as seen:
        for _ in range(3):
            labgob.fill(labgob.encode(Fresh()), Fresh(X=99))
    assert (len(seen), labgob.errorCount) == (1, 3)


def test_each_class_gets_its_own_warning_about_used_replies() -> None:
    @dataclass
    class VoteReply:
        X: int = 0

    @dataclass
    class AppendReply:
        X: int = 0

    with pytest.warns(labgob.LabgobWarning) as seen:
        for cls in (VoteReply, AppendReply):
            labgob.fill(labgob.encode(cls()), cls(X=99))
    assert [str(w.message).split()[7] for w in seen] == ["VoteReply.X", "AppendReply.X"]


@dataclass
class Zeros:
    """Each field declares its type's zero value."""

    Bool: bool = False
    Int: int = 0
    Float: float = 0.0
    Str: str = ""
    Bytes: bytes = b""
    Maybe: int | None = None
    List: list[int] = field(default_factory=list)
    Dict: dict[str, int] = field(default_factory=dict)
    Set: set[int] = field(default_factory=set)
    Tuple: tuple[int, ...] = ()


USED = Zeros(True, 1, 1.0, "a", b"a", 0, [0], {"": 0}, {0}, (0,))


def test_zero_value_equal_to_default_is_not_sent() -> None:
    used = dataclasses.replace(USED)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        labgob.fill(labgob.encode(Zeros()), used)
    assert used == USED
    assert roundtrip(Zeros()) == Zeros()
    assert roundtrip(USED) == USED


@dataclass
class Odd:
    """Fields without a default, or with a default that is not the zero value of their type."""

    Required: int
    MinusOne: int = -1
    Yes: bool = True
    Text: str = "x"
    Full: list[int] = field(default_factory=lambda: [1])
    Loose: Any = 0
    Nested: T1 = field(default_factory=T1)


def test_zero_value_different_from_default_is_sent() -> None:
    zeros = Odd(0, 0, False, "", [], False, T1())
    assert roundtrip(zeros) == zeros
    assert type(roundtrip(zeros).Loose) is bool  # False is not the 0 that was declared
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        used = labgob.fill(labgob.encode(zeros), Odd(1, 1, True, "y", [2], 3, T1(7)))
    assert used == zeros


@dataclass
class Painted:
    Term: int
    Hue: Colour
    Last: Entry
    Size: Literal["S", "L"]


def test_new_reply_with_required_fields_gives_no_warning() -> None:
    new = Painted(0, next(iter(Colour)), Entry(0, None), "S")
    assert labgob.fill(labgob.encode(Painted(1, *dataclasses.astuple(new)[1:])), new).Term == 1
    assert labgob.errorCount == 0


def test_reused_reply_keeps_true_when_false_arrives() -> None:
    """As in Go, where the lab's tests then see commands counted that a follower has refused."""

    @dataclass
    class AppendReply:
        Term: int = 0
        Success: bool = False

    reply = AppendReply()
    labgob.fill(labgob.encode(AppendReply(1, True)), reply)
    with pytest.warns(labgob.LabgobWarning, match="AppendReply.Term"):
        labgob.fill(labgob.encode(AppendReply(2, False)), reply)
    assert reply == AppendReply(2, True)


def test_zeros_outside_dataclass_fields_are_sent() -> None:
    assert roundtrip([0, False, "", None, []], list[Any]) == [0, False, "", None, []]
    assert roundtrip(0) == 0
    assert roundtrip([Zeros(), USED], list[Zeros]) == [Zeros(), USED]


FIRST_USE = """
import dataclasses, sys, threading
import labgob

sys.setswitchinterval(1e-5)
for round in range(200):
    Entry = dataclasses.make_dataclass("Entry", [("Term", int, 0), ("Command", object, None)])
    Args = dataclasses.make_dataclass(
        "Args", [(f"Field{i}", list[Entry], dataclasses.field(default_factory=list)) for i in range(6)]
    )
    data = labgob.encode(Args(Field0=[Entry(1, 2)]))
    start = threading.Barrier(4)

    def decode():
        start.wait()
        assert labgob.decode(data, Args).Field0 == [Entry(1, 2)]

    threads = [threading.Thread(target=decode) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
"""


def test_threads_can_decode_a_new_class_concurrently() -> None:
    """The first RequestVotes after Make do this. With msgspec alone, the interpreter crashed here every time."""
    done = subprocess.run([sys.executable, "-c", FIRST_USE], capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")


class Colour(enum.Enum):
    RED = "red"


@dataclass
class Everything:
    a_bool: bool = False
    an_int: int = 0
    a_float: float = 0.0
    a_str: str = ""
    some_bytes: bytes = b""
    bare_list: list = field(default_factory=list)  # type: ignore[type-arg]
    bare_dict: dict = field(default_factory=dict)  # type: ignore[type-arg]
    bare_set: set = field(default_factory=set)  # type: ignore[type-arg]
    bare_tuple: tuple = ()  # type: ignore[type-arg]
    a_list: list[T1] = field(default_factory=list)
    a_dict: dict[tuple[int, int], set[str]] = field(default_factory=dict)
    a_tuple: tuple[int, T1, Any] = (0, T1(), None)
    many: tuple[T1, ...] = ()
    maybe: Optional[T1] = None  # noqa: UP045  both spellings must work
    either: int | None = None
    colour: Colour = Colour.RED
    itself: Everything | None = None


def test_fields_of_every_type_are_decoded_as_declared() -> None:
    value = Everything(
        True, 5, 1.5, "x", b"\0\xff", [1, (2, 3)], {1: (4,)}, {(5, 6)}, (7, [8]), [T1(9)], {(1, 2): {"a"}},
        (10, T1(11), (12,)), (T1(13), T1(14)), T1(15), 16, Colour.RED, Everything(maybe=T1(17)),
    )  # fmt: skip
    assert roundtrip(value) == value
    assert roundtrip(Everything()) == Everything()


@pytest.mark.parametrize(
    "value",
    [
        None, True, False, 0, -1, 2**63, 2**64, -(2**63) - 1, 10**40, -(10**40), 1.0, -0.5, "", "é", b"\0", [], (), {},
        set(), (1, (2, [3, (4,)])), [(1,), {2, 3}], {"a": (1,), 5: {6}}, {(1, 2): {(3,)}, None: b""}, T2({1: "x"}, (T2(),)),
    ],
    ids=repr,
)  # fmt: skip
def test_any_field_preserves_value_and_type(value: object) -> None:
    labgob.Register(T2)
    back = roundtrip(T2(T2b=value)).T2b
    assert back == value
    assert repr(back) == repr(value)  # compares types at all levels: 1, True and 1.0 are equal, but their reprs differ


@dataclass
class Op:
    Key: str = ""
    Path: tuple[int, ...] = ()


@dataclass
class OptionalFields:
    command: Any | None = None
    log: list | None = None  # type: ignore[type-arg]


def test_optional_fields_preserve_value_and_type() -> None:
    labgob.Register(Op)
    log = [(1, (2, "x")), (2, Op("x", (1, 2)))]
    assert roundtrip(OptionalFields(log, log)) == OptionalFields(log, log)
    assert roundtrip(OptionalFields()) == OptionalFields()


def test_log_of_tuples_is_restored_as_it_was_saved() -> None:
    """A Raft may save its log without a dataclass of its own, with commands of a class that the service registered."""
    labgob.Register(Op)
    log = [(1, Op("x", (1, 2))), (2, ("x", 1 << 70)), (3, {4, 5}), (3, {(6, 7): Op("y")})]
    for T in (list, list[Any], list[tuple], list[tuple[int, Any]], Any):  # type: ignore[type-arg]
        assert roundtrip(log, T) == log
    for T in (dict, dict[str, Any], Any):  # type: ignore[type-arg]
        assert roundtrip({"term": 1, "log": log}, T) == {"term": 1, "log": log}


@dataclass
class Sequences:
    pairs: list[tuple[int, Any]] = field(default_factory=list)
    few: tuple[tuple[int, Any], ...] = ()


def test_list_for_a_tuple_and_the_reverse_keep_the_types_of_their_elements() -> None:
    labgob.Register(Op)
    log: Any = [[1, Op("x")], [2, (3, 4)]]
    pairs = [(1, Op("x")), (2, (3, 4))]
    with pytest.warns(labgob.LabgobWarning, match="does not arrive equal"):
        assert roundtrip(Sequences(tuple(log), log)) == Sequences(pairs, tuple(pairs))


class Entry(NamedTuple):
    term: int
    command: Any
    before: Entry | None = None


Untyped = namedtuple("Untyped", "term command")


class Keyed(TypedDict):
    term: int
    command: Any


@dataclass
class Logs:
    named: list[Entry] = field(default_factory=list)
    untyped: list[Untyped] = field(default_factory=list)
    keyed: list[Keyed] = field(default_factory=list)


def test_log_of_named_tuples_keeps_the_types_of_commands() -> None:
    labgob.Register(Op)
    named = [Entry(1, Op("x")), Entry(2, (3, 4), Entry(1, Op("y")))]
    logs = Logs(named, [Untyped(1, Op("x"))], [{"term": 1, "command": Op("x")}])
    assert repr(roundtrip(logs)) == repr(logs)  # a named tuple equals a tuple
    assert repr(roundtrip(named, list[Entry])) == repr(named)
    assert repr(roundtrip(logs.untyped, list[Untyped])) == repr(logs.untyped)
    with pytest.raises(labgob.LabgobError, match=r"write `list\[Entry\]`, not `list`"):
        roundtrip(OptionalFields(log=[Entry(1, 2)]))


@dataclass
class Record:
    term: int = 0
    command: Any = None


class Struct(msgspec.Struct):
    term: int
    command: Any
    before: Struct | None = None


class Row[Item](msgspec.Struct, frozen=True, array_like=True, tag=True):
    command: Item


Log = NewType("Log", list[Record])
Term = NewType("Term", int)
Bound = TypeVar("Bound", bound=object)


@dataclass
class Annotated[Bound: object]:
    """The annotations with which a Raft may describe its log and its commands."""

    sequence: Sequence[Record] = ()
    mapping: Mapping[int, Record] = field(default_factory=dict)
    renamed: Log | None = None
    final: Final[list[Record]] = field(default_factory=list)  # type: ignore[misc]
    boxes: list[Box[Any]] = field(default_factory=list)
    pairs: Box[tuple[int, str]] | None = None
    bound: Bound | None = None
    hashable: Hashable = None
    structs: list[Struct] = field(default_factory=list)
    rows: list[Row[Any]] = field(default_factory=list)


def test_commands_keep_their_types_however_the_log_is_annotated() -> None:
    labgob.Register(Op)
    for command in (Op("x"), (3, (4, 5))):
        log = [Record(1, command)]
        sent: Annotated[Any] = Annotated(
            sequence=log,
            mapping={1: log[0]},
            renamed=Log(log),
            final=log,
            boxes=[Box(command)],
            pairs=Box((1, "a"), [(2, "b")]),
            bound=command,
            hashable=(1, (2, 3)),
            structs=[Struct(1, command, Struct(2, command))],
            rows=[Row(command)],
        )
        assert roundtrip(sent) == sent
        assert roundtrip(sent.structs, list[Struct]) == sent.structs
        assert roundtrip(sent.structs[0]) == sent.structs[0]


def test_classes_of_attrs_keep_the_types_of_commands() -> None:
    attrs = pytest.importorskip("attrs")
    Entry = attrs.make_class(
        "Entry", {"term": attrs.field(type=int), "command": attrs.field()}, frozen=True, slots=True
    )
    log = [Entry(1, (2, 3))]
    assert roundtrip(log, list[Entry]) == log
    with pytest.raises(labgob.LabgobError, match=r"write `list\[Entry\]`, not `list`"):
        roundtrip(OptionalFields(log=log))


def test_private_field_of_an_attrs_class_is_warned_about() -> None:
    attrs = pytest.importorskip("attrs")
    Private = attrs.make_class("Private", {"_term": attrs.field(type=int, default=0)})
    with pytest.warns(labgob.LabgobWarning, match="private field _term of Private"):
        assert roundtrip([Private(3), Private(4)], list[Private]) == [Private(), Private()]
    assert labgob.errorCount == 1


def test_type_parameters_and_aliases() -> None:
    source = """
from __future__ import annotations
from dataclasses import dataclass
from typing import Any

type Entries[T] = list[Entry[T]]

@dataclass
class Entry[T]:
    command: T | None = None

@dataclass
class Args[T]:
    entries: Entries[T] | None = None
    others: Entries[Any] | None = None
"""
    module: Any = types.ModuleType("generic")
    sys.modules["generic"] = module
    try:
        exec(source, vars(module))
        log = [module.Entry((1, 2))]
        assert roundtrip(module.Args(log, log)) == module.Args(log, log)
        assert roundtrip(log, list[module.Entry[Any]]) == log
        assert labgob.record_in_field(module.Args, "entries") is module.Entry
    finally:
        del sys.modules["generic"]


def test_value_without_fields_is_decoded_as_the_type_that_the_receiver_names() -> None:
    labgob.Register(Op)
    everything = Everything(a_dict={(1, 2): {"a"}}, a_tuple=(10, T1(11), (12,)), some_bytes=b"\0", bare_set={(5, 6)})
    assert roundtrip([(1, everything)], list[tuple[int, Everything]]) == [(1, everything)]
    assert roundtrip([(1, Op("x"))], list[tuple[int, Op]]) == [(1, Op("x"))]
    assert roundtrip([Op("x")], list[Op]) == [Op("x")]
    assert roundtrip([(1, 2)], list[list[int]]) == [[1, 2]]
    assert roundtrip([(1, b"ab")], list[tuple[int, bytes]]) == [(1, b"ab")]
    assert roundtrip({(1, 2): {3}}, dict[tuple[int, int], set[int]]) == {(1, 2): {3}}
    assert roundtrip((Colour.RED, {1}), tuple[Colour, frozenset[int]]) == (Colour.RED, frozenset({1}))
    with pytest.raises(labgob.LabgobError, match="Expected `bytes`, got `str`"):
        roundtrip([(1, "abcd")], list[tuple[int, bytes]])


def test_fields_are_matched_by_name() -> None:
    @dataclass
    class Old:
        Term: int = 0
        Gone: str = "gone"

    @dataclass
    class New:
        Term: int = 0
        Fresh: int = 7

    assert labgob.decode(labgob.encode(Old(3)), New) == New(3, 7)
    assert labgob.fill(labgob.encode(Old(3)), New()) == New(3, 7)


@dataclass
class Holder:
    Command: Any = None
    Entries: list[T2] = field(default_factory=list)
    Number: int = 0


@pytest.mark.parametrize(
    ("value", "path", "kind"),
    [
        (Holder(Command=threading.Lock()), "the field Command", "lock"),
        (Holder(Entries=[T2(), T2(T2b=lambda: 0)]), "the field Entries[1].T2b", "function"),
        (Holder(Command={"k": [1, sys.stdout]}), "the field Command['k'][1]", type(sys.stdout).__name__),
        (Holder(Command=object()), "the field Command", "object"),
        (Holder(Number=2**70), "the field Number", "int"),
        (threading.Lock(), "the value", "lock"),
    ],
    ids=lambda v: v if isinstance(v, str) else "",
)
def test_encoding_error_names_path_and_type_of_the_value(value: object, path: str, kind: str) -> None:
    w = io.BytesIO()
    with pytest.raises(labgob.LabgobError) as e:
        labgob.NewEncoder(w).Encode(value)
    assert f"{path} holds " in str(e.value)
    assert kind in str(e.value)
    assert w.getvalue() == b""


def test_recursive_list_cannot_be_encoded() -> None:
    loop: list[Any] = []
    loop.append(loop)
    with pytest.raises(labgob.LabgobError):
        labgob.encode(Holder(Command=loop))


def test_error_for_unregistered_dataclass_suggests_register() -> None:
    with pytest.raises(labgob.LabgobError, match=r"Command holds .*Reply.*labgob.Register\(Reply\)"):
        labgob.encode(Holder(Command=Reply()))


def test_error_for_untyped_list_shows_the_correction() -> None:
    @dataclass
    class Args:
        Entries: list = field(default_factory=list)  # type: ignore[type-arg]

    with pytest.raises(labgob.LabgobError, match=r"the field Entries contains .*T1: write `list\[T1\]`, not `list`"):
        labgob.encode(Args([T1()]))


def test_decode_with_value_instead_of_type_shows_correction() -> None:
    w = io.BytesIO()
    labgob.NewEncoder(w).Encode(5)
    term = 0
    with pytest.raises(labgob.LabgobError, match=r"write `x = d.Decode\(int\)`, not `d.Decode\(x\)`"):
        labgob.NewDecoder(io.BytesIO(w.getvalue())).Decode(term)


def test_register_rejects_other_types_and_duplicate_names() -> None:
    with pytest.raises(labgob.LabgobError, match="takes a dataclass"):
        labgob.Register(int)
    labgob.RegisterName("in.use", T1)
    labgob.RegisterName("in.use", T1)
    with pytest.raises(labgob.LabgobError, match="duplicate types for 'in.use'"):
        labgob.RegisterName("in.use", T2)


@pytest.mark.parametrize(
    ("sent", "T", "message"),
    [
        (T1(T1int0="no"), T1, "Expected `int`, got `str` for the field T1int0"),  # type: ignore[arg-type]
        ({"X": 1, "Nested": {"T1int1": None}}, Reply, "Expected `int`, got `None` for the field Nested.T1int1"),
        ({"T1int0": {"a": 1}}, T1, "Expected `int`, got a dataclass or a dict for the field T1int0"),
        ("text", int, "Expected `int`, got `str`"),
    ],
    ids=["field", "nested", "dict", "whole"],
)
def test_type_error_names_field_and_both_types(sent: object, T: type, message: str) -> None:
    for decode in (labgob.decode, lambda data, T: labgob.fill(data, T())):
        if T is int and decode is not labgob.decode:
            continue
        with pytest.raises(labgob.LabgobError) as e:
            decode(labgob.encode(sent), T)
        assert message in str(e.value)


def test_decoding_past_the_end_raises() -> None:
    for data in (b"", b"\0\0", b"\0\0\0\x05ab"):
        with pytest.raises(labgob.LabgobError, match="no more data where int was to be decoded"):
            labgob.NewDecoder(io.BytesIO(data)).Decode(int)


@pytest.mark.parametrize(
    ("fields", "is_hidden"),
    [
        ("Term: int = 0; LastTerm: Term = 0", True),
        ("Terms: list[Term] | None = None; Last: Term = 0; Term: int = 0", True),
        ("Term: int = 0; Terms: list[Term] = field(default_factory=list)", True),
        ("Term: Optional[Term] = None", True),
        ("Term: Optional[int] = None; Last: Optional[int] = None", False),
        ("Term: int = 0; LastTerm: int = 0", False),
        ("Term: int | None = None; Voted: int | None = None", False),
        ("Term: Literal[0, 1] = 0", False),
        ("LastTerm: Term = 0", False),
    ],
)
def test_field_that_shadows_another_fields_type_is_reported(monkeypatch, fields: str, is_hidden: bool) -> None:
    module: Any = types.ModuleType("aliases")
    monkeypatch.setitem(sys.modules, "aliases", module)
    source = f"from dataclasses import *\nfrom typing import *\ntype Term = int\n@dataclass\nclass Args: {fields}"
    exec(compile(source, "aliases.py", "exec", dont_inherit=True), vars(module))
    if is_hidden:
        with pytest.raises(labgob.LabgobError, match="field Term of .*Args hides the type"):
            labgob.encode(module.Args())
    else:
        assert labgob.decode(labgob.encode(module.Args()), module.Args) == module.Args()


def test_field_that_shadows_its_type_is_reported() -> None:
    red = next(iter(Colour))
    Shirt = dataclasses.make_dataclass("Shirt", [("Colour", red, red)])  # as `Colour: Colour = Colour.RED` does
    Shirt.__module__ = __name__
    with pytest.raises(labgob.LabgobError, match="field Colour of .*Shirt hides the type of the same name: rename"):
        labgob.encode(Shirt())


def test_unknown_name_in_annotation_is_reported() -> None:
    @dataclass
    class Typo:
        X: Misspelt = 0  # type: ignore[name-defined]  # noqa: F821

    with pytest.raises(labgob.LabgobError, match="Typo is annotated with an unknown name.*Misspelt"):
        labgob.encode(Typo())


@dataclass
class Derived:
    total: int = 0
    log: dataclasses.InitVar[Any] = None


def test_init_variable_is_reported_with_a_remedy() -> None:
    with pytest.raises(
        labgob.LabgobError, match="not supported: pass this value to a function that creates the message"
    ):
        roundtrip(Derived())


def test_zero_returns_defaults_and_go_zero_values() -> None:
    @dataclass
    class Z:
        a: int
        b: str
        c: list[int]
        d: Optional[int]  # noqa: UP045
        e: T1
        f: bool
        h: Term
        i: Sequence[int]
        j: Colour
        g: int = 42

    assert labgob.zero(Z) == Z(0, "", [], None, T1(), False, 0, [], next(iter(Colour)), 42)


def test_decoding_corrupt_bytes_raises_only_labgob_error() -> None:
    rng = random.Random("hostile")
    good = labgob.encode(T3([T1(1)], {1: T1(2)}, (1, {2})))
    for _ in range(3000):
        data = bytearray(good)
        for _ in range(rng.randint(1, 4)):
            data[rng.randrange(len(data))] = rng.randrange(256)
        for T in (T3, Any):
            try:
                labgob.decode(bytes(data[: rng.randint(0, len(data))]), T)
            except labgob.LabgobError:
                pass


@pytest.mark.parametrize("key", [1 << 64, -(1 << 63) - 1, (1 << 64) - 1])
def test_dict_keys_of_any_size_arrive(key: int) -> None:
    @dataclass
    class Loose:
        Done: Any = None

    assert labgob.decode(labgob.encode(Loose({key: 1})), Loose) == Loose({key: 1})
    for T in (dict, dict[int, int], Any):
        assert labgob.decode(labgob.encode({key: 1}), T) == {key: 1}


def test_error_for_a_big_int_in_a_typed_field_states_the_limit() -> None:
    @dataclass
    class Typed:
        Client: int = 0
        Done: dict[int, int] = field(default_factory=dict)

    for value, path in ((Typed(1 << 64), "Client"), (Typed(Done={1 << 64: 1}), "Done")):
        with pytest.raises(
            labgob.LabgobError, match=rf"the field {path} holds an int of more than 64 bits: use a smaller"
        ):
            labgob.encode(value)


def test_registered_entries_of_a_plain_list_arrive_as_instances_of_an_unchanged_class() -> None:
    @dataclass(frozen=True, slots=True)
    class Saved:
        Term: int
        Command: Any = None

    labgob.Register(Saved)
    w = io.BytesIO()
    labgob.NewEncoder(w).Encode([Saved(0), Saved(2, "x")])
    log = labgob.NewDecoder(io.BytesIO(w.getvalue())).Decode(list)
    assert log == [Saved(0), Saved(2, "x")]
    assert not any(hasattr(Saved, name) for name in ("__getitem__", "keys", "get"))


@dataclass(frozen=True)
class Sparse:
    First: int = 0
    Sent: int = 0
    Command: Any = None


class NamedSparse(NamedTuple):
    Part: Sparse


class KeyedSparse(TypedDict):
    Part: Sparse


class StructOfSparse(msgspec.Struct):
    Part: Sparse


@dataclass
class Wrapper[Item]:
    Part: Item


SPARSE = Sparse(Sent=1)
PLACES: dict[str, tuple[Any, Any, Any]] = {  # the type, a value that contains SPARSE, and how to find it there
    "alone": (Sparse, SPARSE, lambda v: v),
    "list": (list[Sparse], [Sparse(1, 1, 1), SPARSE], lambda v: v[1]),
    "set": (frozenset[Sparse], frozenset({SPARSE}), lambda v: next(iter(v))),
    "dict of lists": (dict[int, list[Sparse | None]], {1: [None, SPARSE]}, lambda v: v[1][1]),
    "tuple": (tuple[int, Sparse], (1, SPARSE), lambda v: v[1]),
    "NamedTuple": (NamedSparse, NamedSparse(SPARSE), lambda v: v.Part),
    "TypedDict": (KeyedSparse, {"Part": SPARSE}, lambda v: v["Part"]),
    "Struct": (StructOfSparse, StructOfSparse(SPARSE), lambda v: v.Part),
    "generic": (Wrapper[Sparse], Wrapper(SPARSE), lambda v: v.Part),
    "Any": (Any, [(SPARSE,)], lambda v: v[0][0]),
}


@pytest.mark.parametrize(("T", "value", "find"), PLACES.values(), ids=PLACES)
def test_received_dataclass_has_all_fields_in_vars(T: Any, value: Any, find: Any) -> None:
    if T is Any:
        labgob.Register(Sparse)
    Message = dataclasses.make_dataclass("Message", [("Term", int, 0), ("Part", T, None)])
    data = labgob.encode(Message(Part=value))
    args, reply = labgob.decode(data, Message), labgob.fill(data, Message())
    assert list(vars(args)) == ["Term", "Part"]
    for received in (args.Part, reply.Part, roundtrip(value, T)):
        assert list(vars(find(received)).items()) == [("First", 0), ("Sent", 1), ("Command", None)]


def test_vars_of_a_received_dataclass_are_those_of_its_constructor() -> None:
    @dataclass(slots=True)
    class Slotted:
        InSlot: int = 0

    @dataclass
    class Unusual(Slotted):
        Empty: list[int] = field(default_factory=list)
        Zero: int = 0
        NotAssigned: int = field(default=0, init=False)
        Sent: int = 0

        def __post_init__(self) -> None:
            self.Sent = abs(self.Sent)

    sent = Unusual(Sent=1)
    assert list(vars(roundtrip(sent)).items()) == list(vars(sent).items())


def test_error_in_a_command_names_the_class_of_the_command():
    @dataclass
    class Write:
        Value: str = ""

    @dataclass
    class Carrier:
        Command: Any = None

    class Pair(NamedTuple):
        Key: str

    labgob.Register(Write)
    with pytest.raises(labgob.LabgobError, match=r"cannot decode \S*Write: .* for the field Value"):
        labgob.decode(labgob.encode(Carrier(Write(None))), Carrier)
    with pytest.raises(labgob.LabgobError, match=r"make it a dataclass, and call labgob.Register\(Pair\)"):
        labgob.encode(Carrier(Pair("k")))
