"""A value arrives equal, or labgob names the type to write."""

import enum
import io
import random
import re
import warnings
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, is_dataclass, make_dataclass
from typing import Any, Literal, NamedTuple, TypedDict

import msgspec
import pytest

import labgob
from labgob.headers import written_types

pytestmark = pytest.mark.quick


class Status(enum.Enum):
    SERVING = 1


class Level(enum.IntEnum):
    HIGH = 2


@dataclass
class Shard:
    Values: dict[str, str] = field(default_factory=dict)
    Last: Any = None


@dataclass
class BigShard(Shard):
    Size: int = 1


@dataclass
class Registered:
    Num: int = 0


class Pair(NamedTuple):
    term: int
    command: Any


KEYS = [(7, int), ("k", str), (b"b", bytes), (Status.SERVING, Status), (Level.HIGH, Level), ((1, 2), tuple[int, int])]
OBJECTS = [True, 0.5, None, Shard({"a": "1"}), Shard(Last=(1, {2})), Registered(3), Pair(1, (2, 3))]
SUBCLASSES = {base: type(f"My_{base.__name__}", (base,), {}) for base in (list, tuple, set, frozenset, dict)}


def draw(rng, depth):
    """Return a value, its full type, and a type that leaves some of this out."""
    if depth == 0:
        value, full = rng.choice([*KEYS, *((value, type(value)) for value in OBJECTS)])
        return value, full, rng.choice([full, Any])
    (key, of_key), (item, full, bare) = rng.choice(KEYS), draw(rng, rng.randrange(depth))
    value, full, bare = rng.choice(
        [
            ([item] * rng.choice([0, 1, 20]), list[full], list[bare]),
            ((key, item), tuple[of_key, full], tuple[Any, bare]),
            ({key: item}, dict[of_key, full], dict[of_key, bare]),
            ({key}, set[of_key], set[Any]),
            (frozenset([key]), frozenset[of_key], frozenset),
        ]
    )
    base = type(value)
    others = [OrderedDict, Counter, lambda items: defaultdict(int, items)] if base is dict else []
    return rng.choice([base, base, SUBCLASSES[base], *others])(value), full, rng.choice([bare, base, Any])


def round_trip(value, T):
    """Return the decoded value or None, and the error or the warnings."""
    labgob.Register(Registered)
    written_types.clear()  # so many types would share checksums
    w = io.BytesIO()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            labgob.NewEncoder(w).Encode(value)
            back = labgob.NewDecoder(io.BytesIO(w.getvalue())).Decode(T)
        except labgob.LabgobError as e:
            return None, str(e)
    return back, " ".join(str(warning.message) for warning in caught)


def alone(value, T):
    return value, T


def in_field(value, T):
    message = make_dataclass("Message", [("Field", T)])
    return message(value), message


def in_union(value, T):
    return in_field(value, T | float | None)


@pytest.mark.parametrize("place", [alone, in_field, in_union])
def test_value_arrives_equal_or_labgob_names_a_type(place):
    for seed in range(300):
        drawn, full, bare = draw(random.Random(seed), seed % 4)
        value, T = place(drawn, full)
        assert round_trip(value, T) == (value, ""), (seed, full)
        value, T = place(drawn, bare)
        back, said = round_trip(value, T)
        advice = ("write `", "give it the type `", "labgob.Register(", *(["encoded as `"] if place is alone else []))
        assert back == value or any(words in said for words in advice), (seed, value, bare, back, said)


def in_named_tuple(value, T):
    message = NamedTuple("Message", [("Field", T)])  # noqa: UP014
    return message(value), message


def in_defaultdict(value, T):
    message, cls = in_field(value, T)
    return defaultdict(int, k=message), dict[str, cls]


def classes_of(value):
    """Return the classes in a value. Those whose instances are equal, such as dict and Counter, count as one."""
    if is_dataclass(value):
        return type(value), classes_of(vars(value))
    if isinstance(value, dict):
        return dict, classes_of(list(value.items()))
    if isinstance(value, (list, tuple, set, frozenset)):
        return list(map(classes_of, value))
    return float if type(value) in (int, Level) else type(value)


@pytest.mark.parametrize("place", [alone, in_field, in_union, in_named_tuple, in_defaultdict])
def test_any_value_with_any_annotation_arrives_or_labgob_says_so_and_its_advice_works(place):
    for seed in [*range(200), 1231]:  # the last has a set in a union with frozenset
        rng = random.Random(seed)
        drawn, _, hint = draw(rng, seed % 3)
        if rng.random() < 0.3:
            drawn, hint = [drawn, draw(rng, seed % 2)[0]], list
        if place is not alone and rng.random() < 0.7:  # a caller of Decode may ask for another type on purpose
            hint = rng.choice(draw(rng, seed % 3)[1:])
        value, T = place(drawn, hint)
        back, said = round_trip(value, T)
        if not said:
            assert (back, classes_of(back)) == (value, classes_of(value)), (seed, hint)
        for advice in re.findall(r"(?:give it the type `|`d\.Decode\()(.*?)\)?`", said):
            value, T = (in_field if place is in_union else place)(drawn, eval(advice))
            assert round_trip(value, T) == (value, ""), (seed, advice)


def test_advised_type_also_decodes_the_next_state():
    assert round_trip((1, 2, [Shard()]), tuple)[1].endswith("`d.Decode(tuple[Any, Any, list[Shard]])`")
    assert round_trip((2, None, []), tuple[Any, Any, list[Shard]]) == ((2, None, []), "")


def test_changed_field_is_named_and_counts_as_no_mistake():
    errors = labgob.errorCount
    with pytest.warns(labgob.LabgobWarning, match="Message.Field holds `Status`") as caught:
        labgob.encode(in_field([Status.SERVING], list[int])[0])
    assert (caught[0].message.kind, labgob.errorCount) == ("changed", errors)


@pytest.mark.parametrize(
    ("value", "hint"),
    [(1, float), (Level.HIGH, int), (bytearray(b"b"), bytes), ((1,), Sequence[int]), ("a", Literal["a"]), (None, None)],
)
def test_well_typed_field_gets_no_warning(value, hint):
    assert round_trip(*in_field(value, hint))[1] == ""


@pytest.mark.parametrize(
    ("value", "target"), [(Registered(1), Shard), ({"k": "v"}, Shard()), ({1: [{"k": "v"}]}, dict[int, list[Shard]])]
)
def test_decoding_as_an_unrelated_dataclass_warns(value, target):
    assert "Shard has none of the encoded fields" in round_trip(value, target)[1]


def test_saving_a_log_of_tuples_does_not_describe_it(monkeypatch):
    monkeypatch.delattr("labgob.packing.describe")
    state = {"term": 1, "log": [(1, Registered(2))] * 20}
    assert round_trip(state, dict) == (state, "")


@pytest.mark.parametrize(
    ("value", "plain", "annotation"),
    [
        ([Status.SERVING], [1], "list[Status]"),
        ({3: Shard({"a": "1"})}, {3: {"Values": {"a": "1"}}}, "dict[int, Shard]"),
        (({3: Shard()}, Registered(2)), ({3: {}}, {"Num": 2}), "tuple[dict[int, Shard], Registered]"),
    ],
)
def test_bare_type_gives_the_released_result_and_the_type_that_works(value, plain, annotation):
    errors = labgob.errorCount
    back, said = round_trip(value, type(value))
    assert (back, labgob.errorCount) == (plain, errors)
    assert said.endswith(f"write `d.Decode({annotation})`")
    assert round_trip(value, eval(annotation)) == (value, "")


@pytest.mark.parametrize("value", [Counter("ab"), defaultdict(list, a=[1]), {Level.HIGH: 1}, {1: (2, Registered())}])
def test_equal_value_gets_no_warning(value):
    assert round_trip(value, dict) == (value, "")


def test_subclass_in_a_field_is_named():
    assert "give it the type `BigShard`" in round_trip(*in_field(BigShard(), Shard))[1]
    assert "write `dict` in place of `OrderedDict`" in round_trip(*in_field(OrderedDict(a=1), OrderedDict))[1]


def test_register_refuses_a_field_that_hides_its_type():
    hiding = field(default_factory=Shard)  # in `Shard: Shard = field(...)`, this is the annotation, too
    with pytest.raises(labgob.LabgobError, match=r"the field Shard of .*Op hides the type"):
        labgob.Register(make_dataclass("Op", [("Shard", hiding, hiding)]))


class Note(TypedDict):
    term: int


@pytest.mark.parametrize(
    ("value", "T", "words"),
    [
        ([Shard(), BigShard({"a": "1"}, Size=2)], list[Shard], "no type decodes `list[BigShard | Shard]`"),
        (*in_field({"term": 1, "index": 2}, Note), "Note does not declare the key 'index'"),
        (*in_field([None, Shard()], list), "write `list[Shard | None]`"),
        (*in_field([(1, Status.SERVING)], list), "write `list[tuple[Any, Status]]`"),
    ],
)
def test_message_is_about_the_whole_value(value, T, words):
    assert words in round_trip(value, T)[1]


def test_equal_value_of_another_type_gets_no_warning():
    assert round_trip([(0, None), Pair(1, 2)], list[Pair]) == ([(0, None), (1, 2)], "")
    assert round_trip(Counter({1: 2}), dict[int, float]) == ({1: 2}, "")


@pytest.mark.parametrize(
    ("value", "T"),
    [
        (frozendict({1: Shard(Last=Registered(2))}), frozendict[int, Shard]),
        (frozendict({1: Shard(Last=(1, 2))}), dict[int, Shard]),
        (frozendict({(1, 2): [Registered(2)]}), Any),
        (frozendict(a="1"), dict[str, str]),
    ],
)
def test_frozendict_arrives_equal_without_a_warning(value, T):
    assert round_trip(value, T) == (value, "")
    message, cls = in_field(value, T)
    assert round_trip(message, cls) == (message, "")


def test_frozendict_keeps_its_class_in_a_field_typed_any():
    assert type(round_trip(*in_field(frozendict(a=1), Any))[0].Field) is frozendict


NOBODY = sentinel("NOBODY")


@pytest.mark.parametrize(
    ("value", "T", "words"),
    [
        ([Shard()], Iterable[Shard], "Field has the type `collections.abc.Iterable["),
        (msgspec.Raw(b"\x01"), msgspec.Raw, "Field holds msgspec.Raw"),
        (msgspec.msgpack.Ext(1, b""), Any, "Field holds msgspec.msgpack.Ext"),
        (NOBODY, Any, "Field holds the sentinel NOBODY"),
        (NOBODY, int, "Field holds the sentinel NOBODY"),
        (3, int | NOBODY, "NOBODY"),
    ],
)
def test_what_labgob_does_not_carry_is_refused_by_name(value, T, words):
    assert words in round_trip(*in_field(value, T))[1]


def test_field_that_hides_its_type_in_a_union_is_named():
    @dataclass
    class Reply:
        Shard: Shard | None = None

    with pytest.raises(labgob.LabgobError, match=r"the field Shard of .*Reply hides the type"):
        labgob.encode(Reply())
