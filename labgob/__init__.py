"""Encode RPC messages and saved state as bytes, and warn about two mistakes that lose data silently.

Arguments, replies and saved state travel as bytes. So two servers never share an object, and the network can count
bytes. The functions are those of the lab's own `labgob`:

    w = io.BytesIO()
    e = labgob.NewEncoder(w)
    e.Encode(rf.currentTerm)                   # any number of values, one after another
    e.Encode(rf.log)

    d = labgob.NewDecoder(io.BytesIO(data))
    rf.currentTerm = d.Decode(int)             # pass the type; the data is checked against it
    rf.log = d.Decode(list[LogEntry])
    d.Decode(reply)                            # or pass a dataclass instance, which is filled in place

What callers may rely on:

- Dataclasses are matched by field name. A field that the receiver's class does not have is ignored. A field that was
  not sent keeps its default, or its current value if an instance is filled in place.
- As in gob, a field is not sent if it holds the zero value of its type (`0`, `False`, `""`, `b""`, `None`, an empty
  container) and its declared default is that same value. So a reply object that is used for two calls keeps the True
  of the first call when the second reply says False. Elements of containers are always sent, and so is a value that is
  encoded on its own.
- Fields may be `bool`, `int`, `float`, `str`, `bytes`, `list`, `dict`, `set` and `tuple` (with or without element
  types), `Optional`, `Enum` and other dataclasses. Log entries and arguments may also be a `NamedTuple`, a `TypedDict`,
  a class of attrs or a `msgspec.Struct`. Replies must be dataclasses, and only their classes may have an `InitVar`. A
  field typed `int` holds at most 64 bits.
- A value in a field typed `Any` arrives equal and with its type: None, bool, int of any size, float, str, bytes, list,
  tuple, dict, set, and dataclasses that were passed to `Register`. So does a list, dict or tuple that is encoded on its
  own, such as a log of tuples, if it is decoded as `list`, `dict`, `tuple` or `Any`.
- A value that cannot be encoded or decoded raises `LabgobError`, which names the type and the field (`$.Term`). Reading
  past the end of the data raises it, too.
- Decoding never runs code that the data chooses.

Two mistakes break a Raft quietly, in Go and here. Each causes a `LabgobWarning` and increments `errorCount`:

- A field is never sent, because its name begins with `_` or because the class does not declare it.
- A value is decoded into an instance that already holds data, such as a reply object that is used for two calls. The
  old data remains in all fields that were not sent. Each such decoding is counted, but only the first for each class
  causes a warning.

Not promised: the encoding itself, which may change between releases, and the order of a set's elements.
"""

from __future__ import annotations

import copy
import dataclasses
import enum
import functools
import sys
import threading
import types
import typing
import warnings
from collections import abc
from collections.abc import Callable
from typing import Any, BinaryIO

import msgspec
from msgspec.msgpack import Ext

from labgob.annotations import (
    dataclass_in,
    field_types,
    is_foreign,
    is_named_tuple,
    kind_of,
    name_of,
    without_names,
    without_none,
)
from labgob.errors import LabgobError, LabgobWarning

__all__ = [
    "LabDecoder",
    "LabEncoder",
    "LabgobError",
    "LabgobWarning",
    "NewDecoder",
    "NewEncoder",
    "Register",
    "RegisterName",
    "dataclass_in",
    "decode",
    "decode_plain",
    "encode",
    "field_types",
    "fill",
    "plain",
    "plain_decoder",
    "zero",
]

__tracebackhide__ = True  # a failure points at the line that called, not in here

errorCount = 0
"""How many mistakes were noticed in this process so far, including those without a warning."""

on_encode: Callable[[Any, int], None] | None = None
"""Called after a value was encoded, with the value and its size in bytes. Simulators use it to charge time."""
on_decode: Callable[[Any, int], None] | None = None
"""Called before data is decoded, with the instance that will be filled, or None, and the size in bytes."""


# --- the lab's functions -------------------------------------------------------------------------------------------


def NewEncoder(w: BinaryIO) -> LabEncoder:
    """Return an encoder that writes to the binary file `w`, such as `io.BytesIO()`."""
    return LabEncoder(w)


def NewDecoder(r: BinaryIO) -> LabDecoder:
    """Return a decoder for the binary file `r`, which a LabEncoder has written."""
    return LabDecoder(r)


class LabEncoder:
    """Writes values to a file, each after its length in four bytes."""

    def __init__(self, w: BinaryIO) -> None:
        self._w = w

    def Encode(self, value: Any) -> None:
        """Append `value`. If it cannot be encoded, write nothing and raise LabgobError."""
        data = encode(value)
        self._w.write(len(data).to_bytes(4, "big") + data)


class LabDecoder:
    """Reads values from a file, in the order in which they were written."""

    def __init__(self, r: BinaryIO) -> None:
        self._r = r

    def Decode(self, target: Any) -> Any:
        """Read and return the next value.

        `target` is a type, such as `int`, `list[LogEntry]` or a dataclass, or a dataclass instance, which is filled in
        place. Raises LabgobError if there is no more data, or if the next value has another type.
        """
        if type(target) in _ZERO_TYPES and target is not None:
            example = "list[LogEntry]" if type(target) is list else type(target).__name__
            raise LabgobError(
                f"labgob: Decode takes a type, not the value {target!r:.40}, and returns what it has read: "
                f"write `x = d.Decode({example})`, not `d.Decode(x)`"
            )
        length = self._r.read(4)
        data = self._r.read(int.from_bytes(length, "big"))
        if len(length) < 4 or len(data) < int.from_bytes(length, "big"):
            raise LabgobError(f"labgob: no more data where {name_of(target)} was to be decoded")
        if dataclasses.is_dataclass(target) and not isinstance(target, type):
            return fill(data, target)
        value = decode(data, target)
        if type(value) in (list, tuple, dict) and dataclass_in(target) is None:
            for cls in list(_registered.values()):
                _allow_use_as_dict(cls)
        return value


def Register(T: type) -> None:
    """Allow instances of the dataclass `T` in fields typed `Any`. They travel under the name `module.T`."""
    RegisterName(f"{T.__module__}.{T.__qualname__}", T)


def RegisterName(name: str, T: type) -> None:
    """Do the same as Register, with another name.

    Raises LabgobError if `T` is not a dataclass, or if the name belongs to another class.
    """
    if not (isinstance(T, type) and dataclasses.is_dataclass(T)):
        raise LabgobError(f"labgob: Register takes a dataclass, not {T!r}")
    known = _registered.get(name)
    # The harness loads the solution again for each test. So a class with the same module and name is the same class.
    if known and (known.__module__, known.__qualname__) != (T.__module__, T.__qualname__):
        raise LabgobError(f"labgob: registering duplicate types for {name!r}: {known!r} and {T!r}")
    _registered[name] = T


# --- one value at a time -------------------------------------------------------------------------------------------


def encode(value: Any) -> bytes:
    """Encode one value, without the length that LabEncoder writes before it. Raises LabgobError."""
    kind: Any = type(value)
    try:
        data = _encoder.encode(
            _struct(kind).pack(value) if hasattr(kind, "__dataclass_fields__") else _pack_alone(value)
        )
    except (KeyError, TypeError, ValueError, OverflowError, RecursionError) as e:  # KeyError: a field was deleted
        path, part, annotation = _find_unencodable(value, "$", None)
        remedy = "" if dataclasses.is_dataclass(part) else ": use a dataclass, or lists and plain values"
        problem = f"holds {name_of(type(part))}, which no message can carry{remedy} ({e})"
        if isinstance(e, OverflowError):
            problem = "holds an int of more than 64 bits: use a smaller one, or give the field the type `Any`"
        elif annotation is list:
            problem = f"contains {name_of(type(part))}: write `list[{type(part).__name__}]`, not `list`"
        raise LabgobError(f"labgob: cannot encode {name_of(type(value))}: {path} {problem}") from None
    if on_encode is not None:
        on_encode(value, len(data))
    return data


def decode(data: bytes, T: Any) -> Any:
    """Decode one value as a new object of type `T`. Raises LabgobError."""
    if on_decode is not None:
        on_decode(None, len(data))
    try:
        _packer(T)  # warns about fields of T that are never sent
        try:
            return _decoder(T).decode(data)
        except msgspec.ValidationError:
            if dataclasses.is_dataclass(T):
                raise
            # Types that travel with the data, such as those of tuples, do not match annotations until they are decoded.
            return msgspec.convert(_decoder(Any).decode(data), T, builtin_types=(bytes,))
    except _UNDECODABLE as e:
        raise LabgobError(f"labgob: cannot decode {name_of(T)}: {_with_path(e, '$')}") from None


def fill(data: bytes, instance: Any) -> Any:
    """Decode one value into a dataclass instance, and return the instance. Raises LabgobError.

    As in Go, a field that was not sent keeps its value. If the instance holds anything but its defaults, data of an
    earlier use may remain, so that causes a warning.
    """
    if on_decode is not None:
        on_decode(instance, len(data))
    cls: Any = type(instance)
    struct = _struct(cls)
    struct.warn_if_used(instance)
    decoders = struct.decoders
    name = "$"
    try:
        for name, value in _fields_decoder.decode(data).items():
            if name in decoders:
                setattr(instance, name, decoders[name].decode(value))
    except (*_UNDECODABLE, AttributeError) as e:
        path = "$" if name == "$" else f"$.{name}"
        raise LabgobError(f"labgob: cannot decode {name_of(type(instance))}: {_with_path(e, path)}") from None
    return instance


def decode_plain(data: bytes | msgspec.Raw) -> Any:
    """Decode one value without its classes, for tools that show or compare messages. Raises LabgobError.

    A dataclass becomes a dict of the fields that were sent. A set becomes a sorted list, and so do the items of a dict
    whose keys are not plain values. Equal values have equal results. No code of the solution runs.
    """
    try:
        return _plain_decoder.decode(data)
    except _UNDECODABLE as e:
        raise LabgobError(f"labgob: cannot decode: {e}") from None


@functools.lru_cache(maxsize=256)
def plain_decoder(raw_list: str, fields: tuple[str, ...]) -> Callable[[bytes], dict[str, Any]]:
    """Return a faster `decode_plain` for a dataclass with these fields.

    It does not decode the elements of the list in the field `raw_list`, but returns them as msgspec.Raw. Equal bytes
    are equal elements, so a caller can skip those that it knows. The function raises msgspec's errors, also if the
    field holds something else than a list.
    """
    hints = {name: list[msgspec.Raw] if name == raw_list else Any for name in fields}
    message: Any = typing.TypedDict("message", hints, total=False)  # type: ignore[misc]
    decoder: msgspec.msgpack.Decoder[Any] = msgspec.msgpack.Decoder(message, ext_hook=_unpack_plain_ext)
    return decoder.decode


def zero(T: type) -> Any:
    """Return an instance of the dataclass `T` with all fields at their defaults.

    A field without a default gets the zero value of its type, as in Go: `0`, `False`, `""`, an empty container, None
    for an Optional, the first member of an Enum, and an instance of zero values for a dataclass.
    """
    return T(**{name: _zero_value(hint) for name, hint in _struct(T).required})


def _zero_value(hint: Any) -> Any:
    kind = kind_of(without_names(hint))
    if dataclasses.is_dataclass(kind):
        return zero(typing.cast(type, kind))
    if isinstance(kind, enum.EnumType):
        return next(iter(kind), None)
    if kind in (bool, int, float, str, bytes, list, dict, set, frozenset, tuple):
        return kind()
    return None


# --- warnings ------------------------------------------------------------------------------------------------------

_counting = threading.Lock()  # guards errorCount


def _warn(warning: LabgobWarning, *, silent: bool = False) -> None:
    """Count a mistake and, unless `silent`, issue the warning at the line that called labgob or labrpc.

    Frames of modules that set `__tracebackhide__` are skipped, as they belong to the harness.
    """
    global errorCount
    with _counting:
        errorCount += 1
    if silent:
        return
    depth, frame = 1, sys._getframe()
    while frame.f_back and (
        frame.f_globals["__name__"].partition(".")[0] in ("labgob", "labrpc")
        or frame.f_globals.get("__tracebackhide__")
    ):
        depth, frame = depth + 1, frame.f_back
    warnings.warn(warning, stacklevel=depth)


# --- packing: from objects to what msgspec encodes -----------------------------------------------------------------
#
# msgspec encodes, decodes and checks types. Before it encodes a value, two things must happen: private, undeclared and
# zero fields are left out, and in an `Any`, types that msgpack does not have are marked. `_packer(T)` returns the
# function that does this for values of type T, or None if there is nothing to do, so that plain data costs nothing.

_registered: dict[str, type] = {}
_PLAIN = frozenset({type(None), bool, float, str, bytes})
_ARRAYS = (list, tuple, set, frozenset)  # a field typed as one of them accepts the others
_TUPLE, _SET, _DICT, _BIG_INT, _STRUCT = range(1, 6)  # msgpack's codes for types that it does not have itself

_encoder = msgspec.msgpack.Encoder()
_fields_decoder = msgspec.msgpack.Decoder(dict[str, msgspec.Raw])


class _Struct:
    """How to send instances of a dataclass `Entry`, or of `Entry[int]`. Creating it warns about private fields."""

    def __init__(self, T: Any) -> None:
        self.T = T
        self.cls = cls = typing.get_origin(T) or T
        names = [f.name for f in dataclasses.fields(cls)]
        self.public = [name for name in names if not name.startswith("_")]
        self._declared = frozenset(names)
        # An instance whose __dict__ has this length holds no other attributes than the fields to send.
        self._length = len(names) if len(self.public) == len(names) else -1
        self._undeclared: set[str] = set()  # attributes that were warned about
        self._warned_of_use = False
        if T is not cls:
            self._undeclared = _struct(cls)._undeclared  # `Entry` has the warnings for `Entry[int]`
            return
        _warn_if_private(cls, names)

    @functools.cached_property
    def _fields(self) -> list[tuple[str, type | None, Callable[[Any], Any] | None]]:
        """For each field to send: its name, the type of its default if that is a zero value, and its packer.

        Computed at first use, because a dataclass may contain itself.
        """
        hints = field_types(self.T)
        defaults = {
            f.name: f.default if f.default_factory is dataclasses.MISSING else f.default_factory()
            for f in dataclasses.fields(self.cls)
        }
        zero_types = {name: type(default) for name, default in defaults.items() if _is_zero(default)}
        return [(name, zero_types.get(name), _packer(hints[name])) for name in self.public]

    @functools.cached_property
    def decoders(self) -> dict[str, msgspec.msgpack.Decoder[Any]]:
        hints = field_types(self.T)
        return {name: _decoder(hints[name]) for name in self.public}

    @functools.cached_property
    def required(self) -> list[tuple[str, Any]]:
        """The name and annotation of each field without a default."""
        hints = field_types(self.T)
        return [
            (f.name, hints[f.name])
            for f in dataclasses.fields(self.cls)
            if f.init and f.default is f.default_factory is dataclasses.MISSING
        ]

    @functools.cached_property
    def _defaults(self) -> list[tuple[str, Any]]:
        """The name of each field to send, with its value in a new instance, unless each caller must choose a value."""
        new = zero(self.cls)
        chosen = {
            name
            for name, hint in self.required
            if _zero_value(hint) is None and hint is not Any and type(None) not in typing.get_args(hint)
        }
        return [(name, getattr(new, name)) for name in self.public if name not in chosen]

    def pack(self, value: Any) -> Any:
        """Return the fields to send, by name. A value of another class is packed as such; the receiver checks it."""
        if type(value) is not self.cls:
            return _pack_value(value)
        held: Any = getattr(value, "__dict__", ())
        if len(held) != self._length:
            for name in held:
                self._warn_if_undeclared(name)
            held = {name: getattr(value, name) for name in self.public}
        packed = {}
        for name, zero_type, pack in self._fields:
            field = held[name]
            if field or type(field) is not zero_type:  # the exact type: False is sent if the default is 0
                packed[name] = pack(field) if pack is not None else field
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
            remedy = f"in the class it has no type: write `{name}: {type(value).__name__} = {value!r:.40}`"
        self._warn(
            f"labgob error: undeclared field {name} of {self.cls.__name__} "
            f"in RPC or persist/snapshot will break your Raft ({remedy})",
            "undeclared",
            name,
        )

    def _warn(self, message: str, kind: str, name: str, *, silent: bool = False) -> None:
        _warn(LabgobWarning(message, kind, self.cls.__name__, name), silent=silent)

    def warn_if_used(self, instance: Any) -> None:
        """Warn if a field of the instance does not hold its default. The warning names the first such field."""
        for name, default in self._defaults:
            value = getattr(instance, name, None)
            if value is not default and _differs(value, default, depth=3):
                silent, self._warned_of_use = self._warned_of_use, True
                self._warn(
                    f"labgob warning: Decoding into a non-default variable/field "
                    f"{self.cls.__name__}.{name} may not work",
                    "used",
                    name,
                    silent=silent,
                )
                return


def _warn_if_private(cls: type, names: list[str]) -> None:
    for name in names:
        if name.startswith("_"):
            message = (
                f"labgob error: private field {name} of {cls.__name__} in RPC or persist/snapshot will break your Raft"
            )
            _warn(LabgobWarning(message, "private", cls.__name__, name))


def _differs(value: Any, default: Any, depth: int) -> bool:
    """Compare a value with a default. In nested dataclasses, only the first `depth` levels count, as in Go."""
    if value is default:
        return False
    if dataclasses.is_dataclass(value) and type(value) is type(default):
        fields = dataclasses.fields(value)
        return depth > 1 and any(_differs(getattr(value, f.name), getattr(default, f.name), depth - 1) for f in fields)
    return bool(value != default)


_ZERO_TYPES = (bool, int, float, str, bytes, list, tuple, dict, set, frozenset, type(None))


def _is_zero(value: Any) -> bool:
    return not value and type(value) in _ZERO_TYPES


@functools.lru_cache(maxsize=256)  # bounded, because each trial loads new classes
def _struct(T: Any) -> _Struct:
    return _Struct(T)


# msgspec stores data on a class when it creates the first decoder for it, without a lock. The interpreter crashed when
# several threads did this at the same time.
_creating_decoder = threading.Lock()


@functools.lru_cache(maxsize=256)
def _decoder(T: Any) -> msgspec.msgpack.Decoder[Any]:
    with _creating_decoder:
        return msgspec.msgpack.Decoder(T, ext_hook=_unpack_ext)


@functools.lru_cache(maxsize=256)
def _packer(hint: Any) -> Callable[[Any], Any] | None:
    """Return the function that packs values with this annotation, or None if msgspec can encode them as they are."""
    hint = without_names(without_none(without_names(hint)))  # each packer accepts None
    kind = kind_of(hint)
    if kind in (Any, object, abc.Hashable):
        return _pack_any
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return _struct(hint).pack
    if isinstance(hint, typing.TypeVar) and not hint.__constraints__:
        return _pack_alone
    if is_named_tuple(kind) or typing.is_typeddict(kind):
        return functools.partial(_pack_items, hint)
    if is_foreign(kind):
        return functools.partial(_pack_foreign, hint)
    if kind in (typing.Union, types.UnionType):
        if Any in typing.get_args(hint):
            return _pack_any
        return _pack_value if any(map(_packer, typing.get_args(hint))) else None
    if kind in _ARRAYS:
        packers = [_packer(arm) for arm in typing.get_args(hint) or [Any] if arm is not ...]
        if not any(packers):
            return None
        if len(packers) == 1:
            pack = packers[0] or _same
            return lambda value: [pack(v) for v in value] if isinstance(value, _ARRAYS) else value
        return lambda value: (
            [(p or _same)(v) for p, v in zip(packers, value, strict=True)]
            if isinstance(value, (tuple, list)) and len(value) == len(packers)
            else value
        )
    if kind is dict:
        pack_item = _packer((typing.get_args(hint) or (Any, Any))[1]) or _same
        return lambda value: {k: pack_item(v) for k, v in value.items()} if isinstance(value, dict) else value
    return None


def _pack_foreign(T: Any, value: Any) -> Any:
    """Pack the fields of a value for which `is_foreign` holds, in a copy, so that the options of its class apply."""
    packers = [(name, pack) for name, pack in _item_packers(T).items() if pack is not _same]
    if not packers or type(value) is not (typing.get_origin(T) or T):
        return value
    packed = copy.copy(value)
    put = msgspec.structs.force_setattr if isinstance(value, msgspec.Struct) else object.__setattr__
    for name, pack in packers:
        put(packed, name, pack(getattr(value, name)))
    return packed


@functools.lru_cache(maxsize=256)
def _item_packers(T: Any) -> dict[str, Callable[[Any], Any]]:
    """The packer of each item of a NamedTuple or TypedDict, or of a class of attrs or msgspec, by name."""
    cls, hints = typing.get_origin(T) or T, field_types(T)
    if of_attrs := [field.name for field in getattr(cls, "__attrs_attrs__", ())]:
        _warn_if_private(cls, of_attrs)
    names = of_attrs or getattr(cls, "_fields", hints)
    return {name: _packer(hints.get(name, Any)) or _same for name in names}


def _pack_items(T: Any, value: Any) -> Any:
    """Pack a value whose annotation is the NamedTuple or TypedDict `T`."""
    packers = _item_packers(T)
    if isinstance(value, dict):
        return {k: packers.get(k, _same)(v) for k, v in value.items()}
    if isinstance(value, (tuple, list)) and len(value) == len(packers):
        return [pack(v) for pack, v in zip(packers.values(), value, strict=True)]
    return value


def _same(value: Any) -> Any:
    return value


def _pack_value(value: Any) -> Any:
    """Pack a value that has no annotation, such as a whole message. The receiver knows its type."""
    kind: Any = type(value)
    if kind in _PLAIN or kind is int:
        return value
    if hasattr(kind, "__dataclass_fields__"):
        return _struct(kind).pack(value)
    if kind in _ARRAYS:
        return [_pack_value(v) for v in value]
    if kind is dict:
        return {k: _pack_value(v) for k, v in value.items()}
    if is_foreign(kind):
        return (_packer(kind) or _same)(value)
    return _pack_items(kind, value) if is_named_tuple(kind) else value


def _pack_alone(value: Any) -> Any:
    """Pack a value that is no message, such as a saved log of tuples. Types travel with it, as in a field typed `Any`.

    Only the receiver knows dataclasses that are not registered, as in `Decode(list[LogEntry])`.
    """
    kind: Any = type(value)
    if kind in _PLAIN:
        return value
    if _is_unregistered_dataclass(kind):
        return _struct(kind).pack(value)
    if kind is list:
        kinds = set(map(type, value))
        is_log = len(kinds) == 1 and _is_unregistered_dataclass(kind := kinds.pop())  # a Raft saves it again and again
        pack = _struct(kind).pack if is_log else _pack_alone
        return [pack(v) for v in value]
    if kind is dict and all(map(_is_plain, value)):
        return {k: _pack_alone(v) for k, v in value.items()}
    try:
        return _pack_any(value)
    except TypeError:  # it contains a dataclass that is not registered, or another type
        return _pack_value(value)


def _is_unregistered_dataclass(kind: type) -> bool:
    return hasattr(kind, "__dataclass_fields__") and kind not in _registered.values()


def _pack_any(value: Any) -> Any:
    """Pack a value of a field typed `Any`: its type travels with it. Raises TypeError for an unregistered dataclass."""
    kind = type(value)
    if kind in _PLAIN:
        return value
    if kind is int:
        if -(1 << 63) <= value < 1 << 64:
            return value
        return Ext(_BIG_INT, value.to_bytes(value.bit_length() // 8 + 1, "big", signed=True))
    if kind is list:
        return [_pack_any(v) for v in value]
    if kind is dict:
        if all(map(_is_plain, value)):
            return {k: _pack_any(v) for k, v in value.items()}
        return _ext(_DICT, [[_pack_any(k), _pack_any(v)] for k, v in value.items()])
    if kind is tuple:
        return _ext(_TUPLE, [_pack_any(v) for v in value])
    if kind is set:
        return _ext(_SET, [_pack_any(v) for v in value])
    if dataclasses.is_dataclass(kind):
        for name, known in _registered.items():
            if known is kind:
                return _ext(_STRUCT, [name, _struct(kind).pack(value)])
        raise TypeError(f"a dataclass in a field typed Any must be registered: labgob.Register({kind.__name__})")
    raise TypeError(f"objects of type {kind.__name__} are not supported")


def _is_plain(value: Any) -> bool:
    """Return whether msgpack has a type for the value."""
    return type(value) in _PLAIN or (type(value) is int and -(1 << 63) <= value < 1 << 64)


def _ext(code: int, value: Any) -> Ext:
    return Ext(code, _encoder.encode(value))


def _unpack_ext(code: int, data: memoryview) -> Any:
    if code == _BIG_INT:
        return int.from_bytes(data, "big", signed=True)
    if code == _STRUCT:
        name, fields = _struct_decoder.decode(data)
        if name not in _registered:
            raise LabgobError(f"labgob: name not registered for interface: {name!r}; call labgob.Register for its type")
        return _decoder(_registered[name]).decode(fields)
    values = _decoder(Any).decode(data)
    if code == _TUPLE:
        return tuple(values)
    if code == _SET:
        return set(values)
    if code == _DICT:
        return dict(values)
    raise LabgobError(f"labgob: unknown kind of value ({code})")


_struct_decoder = msgspec.msgpack.Decoder(tuple[str, msgspec.Raw])


def _unpack_plain_ext(code: int, data: memoryview) -> Any:
    if code == _BIG_INT:
        return int.from_bytes(data, "big", signed=True)
    values = _plain_decoder.decode(data)
    if code == _STRUCT:
        return values[1]
    return tuple(values) if code == _TUPLE else sorted(values, key=repr)


_plain_decoder = msgspec.msgpack.Decoder(ext_hook=_unpack_plain_ext)


# msgspec's own errors and UnicodeDecodeError are ValueErrors; TypeError is an annotation that it does not support, or
# an unhashable key.
_UNDECODABLE = (ValueError, TypeError, OverflowError, RecursionError)


# --- errors --------------------------------------------------------------------------------------------------------


def _with_path(error: Exception, path: str) -> str:
    """Return msgspec's message with the full path of the field. msgspec knows only the end of it, or none."""
    text = str(error)
    if "`InitVar`" in text:
        text += ": pass this value to a function that creates the message"
    if " - at `$" in text:
        return text.replace(" - at `$", f" - at `{path}", 1)
    return f"{text} - at `{path}`"


def _find_unencodable(value: Any, path: str, hint: Any) -> tuple[str, Any, Any]:
    """Find the first part of a value that cannot be encoded, for an error message.

    `hint` is the annotation of `value`, or None. Returns the path of the part, the part, and None. If the part is a
    dataclass instance in a plain `list`, returns the path of the list, the instance, and `list`.
    """
    hint = without_none(hint)
    arguments = [argument for argument in typing.get_args(hint) if argument is not ...]
    of_element = None if hint is None else (arguments or [Any])[-1]
    parts: list[tuple[str, Any, Any]] = []
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        hints = field_types(type(value))
        parts = [(f"{path}.{name}", getattr(value, name), hints[name]) for name in _struct(type(value)).public]
    elif isinstance(value, dict):
        parts = [(f"{path}[{key!r}]", part, of_element) for key, part in value.items()]
    elif isinstance(value, (list, tuple, set)):
        parts = [(f"{path}[{i}]", part, of_element) for i, part in enumerate(value)]
    for where, part, of_part in parts:
        try:
            pack = _pack_value if of_part is None else _packer(of_part) or _same
            _encoder.encode(pack(part))
        except (TypeError, ValueError, OverflowError):
            is_entry = dataclasses.is_dataclass(part) or is_named_tuple(type(part)) or is_foreign(type(part))
            if hint is list and is_entry and type(part) not in _registered.values():
                return path, part, list
            return _find_unencodable(part, where, of_part)
        except RecursionError:
            return where, part, None
    return path, value, None


# --- earlier releases ----------------------------------------------------------------------------------------------


def _allow_use_as_dict(cls: type) -> None:
    """Let `LogEntry(**e)`, `e["Term"]` and `e.get("Term")` work for the instances `e` of a registered dataclass.

    `Decode(list)` returns such instances. In earlier releases it returned dicts, which solutions convert in these ways.
    """
    names = [field.name for field in dataclasses.fields(cls)]
    methods = {
        "keys": lambda self: [name for name in names if not name.startswith("_")],
        "get": lambda self, name, default=None: getattr(self, name) if name in names else default,
        "__getitem__": lambda self, name: getattr(self, name),
    }
    for name, method in methods.items():
        if name not in names and not hasattr(cls, name):
            setattr(cls, name, method)


plain = decode_plain
plain_but = plain_decoder
