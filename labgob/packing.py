"""Pack values: turn objects into what msgspec encodes.

msgspec encodes, decodes and checks types. Before it encodes a value, two things must happen: private, undeclared and
zero fields are left out, and in an `Any`, types that msgpack does not have are marked. `packer(T)` returns the function
that does this for values of type T, or None if there is nothing to do, so that plain data costs nothing.
"""

import copy
import dataclasses
import functools
import operator
import types
import typing
from collections.abc import Callable
from itertools import chain
from typing import Any

import msgspec
from msgspec.msgpack import Ext

from labgob.annotations import (
    field_types,
    is_foreign,
    is_interface,
    is_named_tuple,
    kind_of,
    name_of,
    without_names,
    without_none,
)
from labgob.errors import LabgobWarning, warn, warn_of_change
from labgob.field_check import OPEN_TYPES, field_check, warn_of_field
from labgob.long_lists import BlockCache
from labgob.records import is_zero, sent_fields
from labgob.value_types import (
    ARRAYS,
    CONTAINERS,
    MAPS,
    SCALARS,
    Description,
    ValueType,
    base_of,
    describe,
    is_bare,
    is_simple,
    values_in,
)

__tracebackhide__ = True  # a failure points at the line that called, not in here

_PLAIN = frozenset({type(None), bool, float, str, bytes})
TUPLE, SET, DICT, BIG_INT, STRUCT, FROZEN_DICT = range(1, 7)  # msgpack's codes for types that it does not have itself

type FieldPacker = tuple[str, type | None, type | None, Callable[[Any], Any]]
"""A field to send: its name, the type of its default if that is a zero value, a class that it sends as it is,
and its packer for all other values."""

registered: dict[str, type] = {}
"""The dataclasses that a field typed `Any` may hold, by the names under which they travel."""
_registered_names: dict[type, str] = {}  # the first name of each registered class

encoder = msgspec.msgpack.Encoder()
block_cache = BlockCache()


def register(name: str, cls: type) -> None:
    """Add a dataclass to `registered`. That changes how its instances are encoded."""
    global _registered_names
    if registered.get(name) is not cls:
        registered[name] = cls
        _registered_names = {known: first for first, known in reversed(list(registered.items()))}
        block_cache.clear()


class StructPacker:
    """How to send instances of a dataclass `Entry`, or of `Entry[int]`. Creating it warns about private fields."""

    def __init__(self, T: Any) -> None:
        self.T = T
        self.cls = cls = typing.get_origin(T) or T
        names = [f.name for f in dataclasses.fields(cls)]
        self.public = [field.name for field in sent_fields(cls)]
        self._declared = frozenset(names)
        # An instance whose __dict__ has this length holds no other attributes than the fields to send.
        self._length = len(names) if len(self.public) == len(names) else -1
        self._has_dict = cls.__dictoffset__ != 0  # not with slots
        self._fields: list[FieldPacker] = []
        self._undeclared: set[str] = set()  # attributes that were warned about
        if T is not cls:
            self._undeclared = struct_packer(cls)._undeclared  # `Entry` has the warnings for `Entry[int]`
            return
        _warn_if_private(cls, names)

    def _find_fields(self) -> list[FieldPacker]:
        """Compute `_fields`. That waits for the first use, because a dataclass may contain itself.

        A cached_property would slow down every access to this object, and so the packing of a log.
        """
        defaults = {
            f.name: f.default if f.default_factory is dataclasses.MISSING else f.default_factory()
            for f in dataclasses.fields(self.cls)
        }
        zero_types = {name: type(default) for name, default in defaults.items() if is_zero(default)}
        self._fields = [(name, zero_types.get(name), *_field_packer(self.T, name)) for name in self.public]
        return self._fields

    def pack(self, value: Any) -> Any:
        """Return the fields to send, by name. A value of another class is packed as such; its field checks it."""
        if type(value) is not self.cls:
            return pack_value(value)
        held: Any = value.__dict__ if self._has_dict else ()
        if len(held) != self._length:
            for name in held:
                self._warn_if_undeclared(name)
            held = {name: getattr(value, name) for name in self.public}
        packed = {}
        for name, zero_type, plain_type, pack in self._fields or self._find_fields():
            field = held[name]
            if field or type(field) is not zero_type:  # the exact type: False is sent if the default is 0
                packed[name] = field if type(field) is plain_type else pack(field)
        return packed

    def _warn_if_undeclared(self, name: str) -> None:
        if name in self._declared or name in self._undeclared:
            return
        # Python itself stores the value of a cached_property, and the type T of `Message[T]()`. They need not be sent.
        if hasattr(getattr(self.cls, name, None), "__get__") or name == "__orig_class__":
            return
        self._undeclared.add(name)
        remedy = "declare it in the class to have it sent"
        if name in vars(self.cls):
            value = vars(self.cls)[name]
            remedy = "in the class it has no type"
            if value is not None:
                remedy += f": write `{name}: {type(value).__name__} = {value!r:.40}`"
        message = (
            f"labgob error: undeclared field {name} of {self.cls.__name__} "
            f"in RPC or persist/snapshot will break your Raft ({remedy})"
        )
        warn(LabgobWarning(message, "undeclared", self.cls.__name__, name))


def _field_packer(T: Any, name: str) -> tuple[type | None, Callable[[Any], Any]]:
    """Return a class that a field sends as it is, or None, and the function that packs and checks any value of it."""
    check = field_check(T, name)
    hint = without_none(field_types(T).get(name, Any))
    pack = packer(hint)
    pack_and_check = check.around(pack or same)
    if pack is None:
        return hint if isinstance(hint, type) else None, pack_and_check
    if kind_of(hint) is not list:
        return None, pack_and_check
    item, *_ = typing.get_args(hint) or [Any]
    pack_each = check.around_each(item, packer(item) or same)

    def pack_list(value: Any) -> Any:
        """The cache spares unchanged log entries the check, too."""
        return block_cache.pack(pack_each, value) if type(value) is list else pack_and_check(value)

    return None, pack_list


def _warn_if_private(cls: type, names: list[str]) -> None:
    for name in names:
        if name.startswith("_"):
            message = (
                f"labgob error: private field {name} of {cls.__name__} in RPC or persist/snapshot will break your Raft"
            )
            warn(LabgobWarning(message, "private", cls.__name__, name))


@functools.lru_cache(maxsize=256)  # bounded, because each trial loads new classes
def struct_packer(T: Any) -> StructPacker:
    return StructPacker(T)


@functools.lru_cache(maxsize=256)
def packer(hint: Any) -> Callable[[Any], Any] | None:
    """Return the function that packs values with this annotation, or None if msgspec can encode them as they are."""
    hint = without_names(without_none(without_names(hint)))  # each packer accepts None
    kind = kind_of(hint)
    if kind in OPEN_TYPES or is_interface(hint):
        return _pack_any
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return struct_packer(hint).pack
    if isinstance(hint, typing.TypeVar) and not hint.__constraints__:
        return pack_alone
    if is_named_tuple(kind) or typing.is_typeddict(kind):
        return functools.partial(_pack_items, hint)
    if is_foreign(kind):
        return functools.partial(_pack_foreign, hint)
    if kind in (typing.Union, types.UnionType):
        if Any in map(without_names, typing.get_args(hint)):
            return _pack_any
        return functools.partial(_pack_union, hint) if any(map(packer, typing.get_args(hint))) else None
    if kind in ARRAYS:
        packers = [packer(arm) for arm in typing.get_args(hint) or [Any] if arm is not ...]
        if not any(packers):
            return None
        if len(packers) == 1:
            return _array_packer(packers[0] or same)
        return _row_packer([pack or same for pack in packers])
    if kind in MAPS:
        _, item = typing.get_args(hint) or (Any, Any)
        return functools.partial(_pack_dict, packer(item))
    if is_simple(kind) or kind in (None, typing.Literal) or isinstance(hint, typing.TypeVar):
        return None
    return functools.partial(_refuse, hint)


class UnknownType(TypeError):
    """A value has an annotation that labgob does not know."""

    def __init__(self, hint: Any) -> None:
        super().__init__(f"the type `{name_of(hint)}` is not supported")
        self.hint = hint


def _refuse(hint: Any, value: Any) -> None:
    """msgspec would accept some such values, and decode their parts without their classes."""
    if value is not None:
        encoder.encode(pack_value(value))  # a value that cannot be sent with any type gets the plainer error
        raise UnknownType(hint)


def _row_packer(packers: list[Callable[[Any], Any]]) -> Callable[[Any], Any]:
    """Return the function that packs a tuple of a fixed length, given the packer of each position."""

    def pack_row(value: Any) -> Any:
        if isinstance(value, (tuple, list)) and len(value) == len(packers):
            return [*map(operator.call, packers, value)]
        return value

    return pack_row


def _pack_dict(pack_item: Callable[[Any], Any] | None, value: Any) -> Any:
    if not isinstance(value, MAPS):
        return value
    if pack_item is None:
        return dict(value)
    return {k: pack_item(v) for k, v in value.items()}


def _pack_union(hint: Any, value: Any) -> Any:
    """Pack a value as its arm of a union demands."""
    for arm in typing.get_args(hint):
        kind = kind_of(arm)
        accepted = next((family for family in ((set, frozenset), MAPS) if kind in family), kind)
        if kind in CONTAINERS and isinstance(value, accepted):
            try:
                return (packer(arm) or same)(value)
            except TypeError:  # the value can still be sent, without its type
                warn_of_field(f"a field typed `{name_of(hint)}`", ValueType(value).annotation, value)
    return pack_value(value)


def _array_packer(pack: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Return the function that packs a list, tuple or set, given the packer of its elements."""

    def pack_each(values: Any) -> list[Any]:
        return [pack(v) for v in values]

    def pack_array(value: Any) -> Any:
        if type(value) is list:
            return block_cache.pack(pack_each, value)
        return pack_each(value) if isinstance(value, ARRAYS) else value

    return pack_array


def _pack_foreign(T: Any, value: Any) -> Any:
    """Pack the fields of a value for which `is_foreign` holds, in a copy, so that the options of its class apply."""
    packers = _item_packers(T)
    if type(value) is not (typing.get_origin(T) or T):
        return value
    packed = value
    put = msgspec.structs.force_setattr if isinstance(value, msgspec.Struct) else object.__setattr__
    for name, pack in packers.items():
        field = getattr(value, name, None)
        packed_field = pack(field)
        if packed_field is not field:
            if packed is value:
                packed = copy.copy(value)
            put(packed, name, packed_field)
    return packed


@functools.lru_cache(maxsize=256)
def _item_packers(T: Any) -> dict[str, Callable[[Any], Any]]:
    """The packer of each item of a NamedTuple or TypedDict, or of a class of attrs or msgspec, by name."""
    cls = typing.get_origin(T) or T
    if of_attrs := [field.name for field in getattr(cls, "__attrs_attrs__", ())]:
        _warn_if_private(cls, of_attrs)
    return {field.name: _field_packer(T, field.name)[1] for field in sent_fields(cls)}


def _pack_items(T: Any, value: Any) -> Any:
    """Pack a value whose annotation is the NamedTuple or TypedDict `T`."""
    packers = _item_packers(T)
    if isinstance(value, MAPS):
        if typing.is_typeddict(kind_of(T)) and (undeclared := value.keys() - packers.keys()):
            key = min(map(repr, undeclared))
            warn_of_change(f"{name_of(T)} does not declare the key {key}, so it does not arrive: declare it")
        return {k: packers.get(k, same)(v) for k, v in value.items()}
    if isinstance(value, (tuple, list)) and len(value) == len(packers):
        return [*map(operator.call, packers.values(), value)]
    return value


def same(value: Any) -> Any:
    return value


def pack_value(value: Any) -> Any:
    """Pack a value that has no annotation, such as a whole message. The receiver knows its type."""
    kind: Any = type(value)
    if kind in _PLAIN or kind is int:
        return value
    if hasattr(kind, "__dataclass_fields__"):
        return struct_packer(kind).pack(value)
    if kind in ARRAYS:
        return [pack_value(v) for v in value]
    if kind in MAPS:
        return {k: pack_value(v) for k, v in value.items()}
    if is_foreign(kind):
        return (packer(kind) or same)(value)
    if base_of(kind) in CONTAINERS:
        return _pack_subclass(value)
    if is_named_tuple(kind):
        return _pack_items(kind, value)
    if is_simple(kind) or base_of(kind) in SCALARS:
        return value
    raise _unsupported(kind)


def pack_by_name(value: Any) -> dict[str, Any]:
    """Pack a value for which `has_own_layout` holds, with the names of its fields."""
    kind: Any = type(value)
    return {name: pack(getattr(value, name)) for name, pack in _item_packers(kind).items()}


def has_own_layout(cls: Any) -> bool:
    """Return whether msgspec may encode the fields of a class by position, or under other names."""
    return is_named_tuple(cls) or (isinstance(cls, type) and issubclass(cls, msgspec.Struct))


def _unsupported(kind: type) -> TypeError:
    return TypeError(f"objects of type {kind.__name__} are not supported")


def _pack_subclass(value: Any) -> Any:
    """Pack a container such as a defaultdict. msgspec encodes it by itself, unless types must travel in a field."""
    kind: Any = type(value)
    classes = ValueType(value).classes.difference(SCALARS, CONTAINERS, [kind])
    if any(map(_has_bare_field, classes)):
        try:
            return pack_value(base_of(kind)(value))
        except TypeError as e:
            warn_of_change(f"a field inside a {kind.__name__} does not arrive equal ({e}): give it its full type")
    elif classes:
        _check_fields([value])
    return value


def _check_fields(values: list[Any]) -> None:
    """Check the fields of all dataclasses in values that are not packed."""
    for cls in dict.fromkeys(map(type, values)):
        if cls in SCALARS:
            continue
        instances: list[Any] = [value for value in values if type(value) is cls]
        if dataclasses.is_dataclass(cls):
            for field in sent_fields(cls):
                column = [getattr(instance, field.name, None) for instance in instances]
                field_check(cls, field.name).check_unpacked(column)
                _check_fields(column)
        elif issubclass(cls, MAPS):
            _check_fields(list(values_in(instances)))
        elif issubclass(cls, ARRAYS):
            _check_fields(list(chain.from_iterable(instances)))


def _has_bare_field(hint: Any, *outer: Any) -> bool:
    """Whether a class in an annotation has a field such as `Command: Any`, at any depth."""
    if hint in outer:
        return False
    has_fields = hasattr(hint, "__dataclass_fields__") or is_named_tuple(hint)
    fields = field_types(hint).values() if has_fields else ()
    inner = (*fields, *typing.get_args(hint))
    return is_interface(hint) or any(map(is_bare, fields)) or any(_has_bare_field(part, *outer, hint) for part in inner)


def pack_saved(value: Any) -> tuple[Any, Description | None]:
    """Pack a value for LabEncoder. Also return its type if the encoded form does not tell its classes, or else None."""
    kind: Any = type(value)
    if hasattr(kind, "__dataclass_fields__"):
        return struct_packer(kind).pack(value), describe(value)
    if kind in SCALARS:
        return _pack_any(value), None
    last: Any = type(value[-1]) if kind is list and value else None
    if not (_is_unregistered_dataclass(last) or is_named_tuple(last)):  # the attempt would fail for such a log
        try:  # success proves that no class is lost, so a log of tuples needs no second walk
            return _pack_any(value), None
        except TypeError:
            pass
    return pack_alone(value), describe(value)


def pack_alone(value: Any) -> Any:
    """Pack a value that is no message, such as a saved log of tuples. Types travel with it, as in a field typed `Any`.

    Only the receiver knows dataclasses that are not registered, as in `Decode(list[LogEntry])`.
    """
    kind: Any = type(value)
    if kind in _PLAIN:
        return value
    if _is_unregistered_dataclass(kind):
        return struct_packer(kind).pack(value)
    if kind is list:
        return block_cache.pack(_pack_each_alone, value)
    if kind is dict and all(map(_is_plain, value)):
        return {k: pack_alone(v) for k, v in value.items()}
    if kind not in CONTAINERS and base_of(kind) in CONTAINERS and _has_registered(value):
        return pack_alone(base_of(kind)(value))  # such as a defaultdict, whose items may be decoded as a union
    try:
        return _pack_any(value)
    except TypeError:  # it contains a dataclass that is not registered, or another type
        return pack_value(value)


def _has_registered(container: Any) -> bool:
    return bool(_registered_names) and not ValueType(container).classes.isdisjoint(_registered_names)


def _pack_each_alone(values: list[Any]) -> list[Any]:
    kinds = set(map(type, values))
    is_log = len(kinds) == 1 and _is_unregistered_dataclass(kind := kinds.pop())
    pack = struct_packer(kind).pack if is_log else pack_alone
    return [pack(v) for v in values]


def _is_unregistered_dataclass(kind: type) -> bool:
    return hasattr(kind, "__dataclass_fields__") and kind not in _registered_names


def _pack_any(value: Any) -> Any:
    """Pack a value of a field typed `Any`: its type travels with it. Raises TypeError for an unregistered dataclass."""
    kind: Any = type(value)
    if kind is int:
        if value.bit_length() < 64 or -(1 << 63) <= value < 1 << 64:  # the first test is quicker
            return value
        return Ext(BIG_INT, value.to_bytes(value.bit_length() // 8 + 1, "big", signed=True))
    if kind in _PLAIN:
        return value
    if kind in _registered_names:
        return Ext(STRUCT, encoder.encode((_registered_names[kind], struct_packer(kind).pack(value))))
    if kind is list:
        return _pack_list_of_any(value)
    if kind is dict:
        if all(map(_is_plain, value)):
            return {k: _pack_any(v) for k, v in value.items()}
        return _ext(DICT, [[_pack_any(k), _pack_any(v)] for k, v in value.items()])
    if kind is frozendict:
        return _ext(FROZEN_DICT, _pack_any(dict(value)))
    if kind is tuple:
        return _ext(TUPLE, [_pack_any(v) for v in value])
    if kind is set:
        return _ext(SET, [_pack_any(v) for v in value])
    if hasattr(kind, "__dataclass_fields__"):
        raise TypeError(f"a dataclass in an Any or in a union must be registered: labgob.Register({kind.__name__})")
    raise _unsupported(kind)


_pack_list_of_any = _array_packer(_pack_any)


def _is_plain(value: Any) -> bool:
    """Return whether msgpack has a type for the value."""
    return type(value) in _PLAIN or (type(value) is int and -(1 << 63) <= value < 1 << 64)


def _ext(code: int, value: Any) -> Ext:
    return Ext(code, encoder.encode(value))
