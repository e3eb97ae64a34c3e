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

Two mistakes break a Raft quietly, in Go and here. Each causes a `LabgobWarning` and increments `errorCount`:

- A field is never sent, because its name begins with `_` or because the class does not declare it. Go calls
  this a lower-case field; packing.py warns of it.
- A value is decoded into an instance that already holds data, such as a reply object that is used for two calls. The
  old data remains in each field that was not sent, and as in gob, a field with its zero value is not sent.
  unpacking.py warns of this.

The section "Encoding" of docs/api.md lists the types that can be sent, and says how each arrives.
"""

import dataclasses
from collections.abc import Callable
from typing import Any, BinaryIO

import msgspec

from labgob.annotations import check_field_names, field_types, name_of
from labgob.by_parts import decode_record
from labgob.decode_check import check_decoded
from labgob.error_messages import describe_undecodable, describe_unencodable
from labgob.errors import LabgobError, LabgobWarning
from labgob.headers import alternative_with, read_header, write_header, written_type
from labgob.packing import (
    encoder,
    has_own_layout,
    pack_alone,
    pack_by_name,
    pack_saved,
    register,
    registered,
    struct_packer,
)
from labgob.records import ZERO_TYPES, Field, record_in_field, sent_fields, type_as_text
from labgob.unpacking import (
    UNDECODABLE,
    convert,
    decode_plain,
    decoder,
    fields_decoder,
    plain_decoder,
    struct_filler,
    zero,
)

__all__ = [
    "Field", "LabDecoder", "LabEncoder", "LabgobError", "LabgobWarning", "NewDecoder", "NewEncoder", "Register",
    "RegisterName", "decode", "decode_plain", "encode", "field_types", "fill", "plain_decoder", "record_in_field",
    "sent_fields", "type_as_text", "zero",
]  # fmt: skip

__tracebackhide__ = True  # a failure points at the line that called, not in here

_UNENCODABLE = (KeyError, TypeError, ValueError, OverflowError, RecursionError)  # KeyError: a field was deleted

errorCount = 0
"""How many mistakes were noticed in this process so far, including those without a warning."""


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
        try:
            packed, lost_type = pack_saved(value)
            data = encoder.encode(packed)
        except _UNENCODABLE as e:
            raise LabgobError(describe_unencodable(value, e)) from None
        if on_encode is not None:
            on_encode(value, len(data))
        self._w.write(write_header(len(data), lost_type) + data)


class LabDecoder:
    """Reads values from a file, in the order in which they were written."""

    def __init__(self, r: BinaryIO) -> None:
        self._r = r

    def Decode(self, target: Any) -> Any:
        """Read and return the next value.

        `target` is a type, such as `int`, `list[LogEntry]` or a dataclass, or a dataclass instance, which is filled in
        place. Raises LabgobError if there is no more data, or if the next value has another type.
        """
        if type(target) in ZERO_TYPES and target is not None:
            example = "list[LogEntry]" if type(target) is list else type(target).__name__
            raise LabgobError(
                f"labgob: Decode takes a type, not the value {target!r:.40}, and returns what it has read: "
                f"write `x = d.Decode({example})`, not `d.Decode(x)`"
            )
        header = self._r.read(4)
        length, of_type = read_header(header)
        data = self._r.read(length)
        if len(header) < 4 or len(data) < length:
            raise LabgobError(f"labgob: no more data where {name_of(target)} was to be decoded")
        if dataclasses.is_dataclass(target) and not isinstance(target, type):
            check_decoded(fill(data, target), type(target), data, of_type)
            return target
        try:
            value = decode(data, alternative_with(of_type, target))
        except LabgobError as e:
            if written := written_type(of_type):
                raise LabgobError(f"{e}; the value was encoded as `{written.annotation}`") from None
            raise
        check_decoded(value, target, data, of_type)
        return value


def Register(T: type) -> None:
    """Allow the dataclass `T` in fields typed `Any` and in unions. It travels under the name `module.T`."""
    RegisterName(f"{T.__module__}.{T.__qualname__}", T)


def RegisterName(name: str, T: type) -> None:
    """Do the same as Register, with another name.

    Raises LabgobError if `T` is not a dataclass, or if the name belongs to another class.
    """
    if not (isinstance(T, type) and dataclasses.is_dataclass(T)):
        raise LabgobError(f"labgob: Register takes a dataclass, not {T!r}")
    check_field_names(T)
    known = registered.get(name)
    # The harness loads the solution again for each test. So a class with the same module and name is the same class.
    if known and (known.__module__, known.__qualname__) != (T.__module__, T.__qualname__):
        raise LabgobError(f"labgob: registering duplicate types for {name!r}: {known!r} and {T!r}")
    register(name, T)


# --- one value at a time -------------------------------------------------------------------------------------------

before_encode: Callable[[], None] | None = None
"""Called before `encode` reads its value. Simulators use it to stall a thread."""
on_encode: Callable[[Any, int], None] | None = None
"""Called after a value was encoded, with the value and its size in bytes. Simulators use it to charge time."""
on_decode: Callable[[Any, int], None] | None = None
"""Called before data is decoded, with the instance that will be filled, or None, and the size in bytes."""


def encode(value: Any, *, by_name: bool = False) -> bytes:
    """Encode one value, without the length that LabEncoder writes before it. Raises LabgobError.

    `by_name` is for messages: then even a NamedTuple has the names of its fields, so that tools can read them.
    """
    if before_encode is not None:
        before_encode()
    kind: Any = type(value)
    try:
        if hasattr(kind, "__dataclass_fields__"):
            packed = struct_packer(kind).pack(value)
        elif by_name and has_own_layout(kind):
            packed = pack_by_name(value)
        else:
            packed = pack_alone(value)
        data = encoder.encode(packed)
    except _UNENCODABLE as e:
        raise LabgobError(describe_unencodable(value, e)) from None
    if on_encode is not None:
        on_encode(value, len(data))
    return data


def decode(data: bytes, T: Any, *, by_name: bool = False) -> Any:
    """Decode one value as a new object of type `T`. `by_name` must be as in `encode`. Raises LabgobError."""
    if on_decode is not None:
        on_decode(None, len(data))
    try:
        if by_name and not hasattr(T, "__dataclass_fields__") and has_own_layout(T):
            return decode_record(T, decoder, data, by_name=True)
        try:
            return decoder(T)(data)
        except msgspec.ValidationError:
            if dataclasses.is_dataclass(T):
                raise
            return convert(data, T)
    except UNDECODABLE as e:
        raise LabgobError(describe_undecodable(T, e)) from None


def fill(data: bytes, instance: Any) -> Any:
    """Decode one value into a dataclass instance, and return the instance. Raises LabgobError.

    As in Go, a field that was not sent keeps its value. If a field that may be left out does not hold its default,
    data of an earlier use may remain. Each such decoding increments `errorCount`, and the first for each class warns.
    """
    if on_decode is not None:
        on_decode(instance, len(data))
    cls: Any = type(instance)
    filler = struct_filler(cls)
    filler.warn_if_used(instance)
    decoders = filler.decoders
    name = "$"
    try:
        for name, value in fields_decoder.decode(data).items():
            if name in decoders:
                setattr(instance, name, decoders[name](value))
    except (*UNDECODABLE, AttributeError) as e:
        path = "$" if name == "$" else f"$.{name}"
        raise LabgobError(describe_undecodable(cls, e, path)) from None
    return instance
