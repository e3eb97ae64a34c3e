"""Decode a value part by part, where msgspec cannot decode it as a whole.

msgspec refuses every type with an interface in it (labgob.annotations.is_interface), however deep. It also expects a
NamedTuple as a list, whereas a message has the names of its fields. Each part without such an obstacle goes to msgspec.
"""

import dataclasses
import functools
import typing
from collections.abc import Callable
from typing import Any

import msgspec

from labgob.annotations import arms_of, field_types, is_interface, kind_of, without_names, without_none
from labgob.records import is_record, sent_fields
from labgob.value_types import CONTAINERS, MAPS

__tracebackhide__ = True  # a failure points at the line that called, not in here

type DecoderOf = Callable[[Any], Callable[[Any], Any]]
"""Returns the function that decodes bytes as a type."""

_NONE = msgspec.msgpack.encode(None)
_split = msgspec.msgpack.Decoder(list[msgspec.Raw] | dict[Any, msgspec.Raw]).decode
_fields_of = functools.lru_cache(maxsize=256)(sent_fields)  # a log has thousands of records


def has_interface(annotation: Any, *outer: Any) -> bool:
    """Return whether a type is an interface, or has one among its arguments or in the fields of its records."""
    if is_interface(annotation):
        return True
    hint = without_names(annotation)
    if hint in outer or typing.get_origin(hint) is typing.Literal:
        return False
    parts = list(typing.get_args(hint))
    if fields := sent_fields(kind_of(hint)):
        parts += [field_types(hint).get(field.name) for field in fields]
    return any(has_interface(part, *outer, hint) for part in parts)


def decoder_by_parts(annotation: Any, decoder: DecoderOf) -> Callable[[Any], Any]:
    """Return the decoder of a type for which `has_interface` holds. It raises ValueError, as msgspec's do."""
    if is_interface(annotation):
        return functools.partial(_decode_interface, annotation, decoder)
    hint = without_names(annotation)
    if is_record(kind_of(hint)):
        return functools.partial(decode_record, hint, decoder)
    if kind_of(hint) in CONTAINERS:
        return functools.partial(_decode_container, hint, decoder)
    if (other := without_none(hint)) is not hint:
        return lambda data: None if bytes(data) == _NONE else decoder(other)(data)
    raise TypeError(f"the alternatives of `{hint}` look alike when they are encoded: write `Any`")


def _decode_interface(annotation: Any, decoder: DecoderOf, data: Any) -> Any:
    value = decoder(Any)(data)
    if type(value) is dict and not any(kind_of(arm) in (Any, *MAPS) for arm in arms_of(annotation)):
        raise ValueError(f"the data does not say which class of `{annotation}` it is: pass each to labgob.Register")
    return value


def _decode_container(hint: Any, decoder: DecoderOf, data: Any) -> Any:
    kind, arguments = kind_of(hint), typing.get_args(hint)
    if kind in MAPS:
        key, item = arguments
        parts = decoder(dict[key, msgspec.Raw])(data)  # type: ignore[valid-type]
        return kind({name: decoder(item)(part) for name, part in parts.items()})
    parts = decoder(list[msgspec.Raw])(data)
    is_row = kind is tuple and arguments[-1] is not ...
    items = arguments if is_row else [arguments[0]] * len(parts)
    return kind(decoder(item)(part) for item, part in zip(items, parts, strict=True))


def decode_record(hint: Any, decoder: DecoderOf, data: Any, *, by_name: bool = False) -> Any:
    """Decode a record. With `by_name`, its fields have their names instead of their keys."""
    cls, hints = kind_of(hint), field_types(hint)
    parts = _split(data)
    if isinstance(parts, list):
        parts = dict(enumerate(parts))
    values = {}
    for field in _fields_of(cls):
        key = field.name if by_name else field.key
        if key not in parts:
            continue
        try:
            values[field.name] = decoder(hints.get(field.name, Any))(parts[key])
        except msgspec.ValidationError as e:
            problem, _, path = str(e).partition(" - at `$")
            raise msgspec.ValidationError(f"{problem} - at `$.{field.name}{path or '`'}") from None
    return _new_dataclass(cls, values) if dataclasses.is_dataclass(cls) else cls(**values)


def _new_dataclass(cls: Any, values: dict[str, Any]) -> Any:
    """Make an instance as msgspec does: without `__init__`, but with `__post_init__`."""
    instance = object.__new__(cls)
    for field in dataclasses.fields(cls):
        if field.name in values:
            value = values[field.name]
        elif field.default_factory is not dataclasses.MISSING:
            value = field.default_factory()
        elif field.default is not dataclasses.MISSING:
            value = field.default
        else:
            raise msgspec.ValidationError(f"Object missing required field `{field.name}`")
        object.__setattr__(instance, field.name, value)
    if hasattr(instance, "__post_init__"):
        instance.__post_init__()
    return instance
