"""The fields of records: dataclasses, NamedTuples, TypedDicts, and the classes of attrs and msgspec.

Tools that show or judge messages learn their fields from here. No code of the solution runs.
"""

import annotationlib
import contextlib
import dataclasses
import enum
import sys
import typing
from dataclasses import MISSING
from types import SimpleNamespace
from typing import Any, NamedTuple

import msgspec

from labgob.annotations import is_foreign, is_named_tuple, without_names

ZERO_TYPES = (bool, int, float, str, bytes, list, tuple, dict, frozendict, set, frozenset, type(None))


class Field(NamedTuple):
    """A field that is sent."""

    name: str
    key: str | int  # its name or position in a record that is part of another value. A message has only names
    default: Any = MISSING
    factory: Any = MISSING  # of the default
    zero: type | None = None  # the class of the zero value that is left out, if one is

    @property
    def plain_default(self) -> Any:
        """The default as it travels. For a member of an enum, that is its value."""
        return self.default._value_ if isinstance(self.default, enum.Enum) else self.default


def is_record(cls: Any) -> bool:
    is_dataclass = isinstance(cls, type) and dataclasses.is_dataclass(cls)
    return is_dataclass or is_named_tuple(cls) or is_foreign(cls) or typing.is_typeddict(cls)


def record_in(annotation: Any) -> type | None:
    """Return the record in an annotation, such as Entry in `list[Entry]`, or None."""
    hint = without_names(annotation)
    kind: Any = typing.get_origin(hint) or hint
    return kind if is_record(kind) else next(filter(None, map(record_in, typing.get_args(hint))), None)


def record_in_field(cls: type, name: str) -> type | None:
    """Return the record in the annotation of one field, or None if there is none or the annotation is invalid."""
    with contextlib.suppress(Exception):  # the solution can write anything there
        annotation, owner = _annotation_of(cls, name)
        # The modules of a simulated world may be gone from `sys.modules`, but a method still has their globals.
        made_in = getattr(vars(owner).get("__init__"), "__globals__", None)
        if made_in is None and owner.__module__ in sys.modules:
            made_in = vars(sys.modules[owner.__module__])
        parameters = {parameter.__name__: parameter for parameter in owner.__type_params__}
        alone = SimpleNamespace(__annotations__={name: annotation})
        return record_in(annotation) or record_in(typing.get_type_hints(alone, made_in, parameters)[name])
    return None


def type_as_text(cls: type, name: str) -> str:
    """Return the annotation of a field without evaluating it, or "" if it has none."""
    annotation, _ = _annotation_of(cls, name)
    return annotation if isinstance(annotation, str) else annotationlib.type_repr(annotation)


def _annotation_of(cls: type, name: str) -> tuple[Any, type]:
    """Return the annotation of a field, and the class that declares it."""
    for owner in cls.__mro__:
        annotations = annotationlib.get_annotations(owner, format=annotationlib.Format.FORWARDREF)
        if name in annotations:
            return annotations[name], owner
    return "", cls


def sent_fields(cls: Any) -> list[Field]:
    """Return the fields of a record that are sent, in their order. Other classes have none."""
    if not is_record(cls):
        return []
    if dataclasses.is_dataclass(cls):
        return [_of_dataclass(field) for field in dataclasses.fields(cls) if not field.name.startswith("_")]
    if is_named_tuple(cls):
        defaults = getattr(cls, "_field_defaults", {})
        return [Field(name, position, defaults.get(name, MISSING)) for position, name in enumerate(cls._fields)]
    if typing.is_typeddict(cls):
        return [Field(name, name) for name in sorted(cls.__required_keys__ | cls.__optional_keys__)]
    if issubclass(cls, msgspec.Struct):
        return _of_struct(cls)
    return [_of_attrs(field) for field in cls.__attrs_attrs__ if not field.name.startswith("_")]


def is_zero(value: Any) -> bool:
    return type(value) in ZERO_TYPES and not value


def _of_dataclass(field: dataclasses.Field[Any]) -> Field:
    zero: Any = None
    if is_zero(field.default):
        zero = type(field.default)
    elif field.default_factory in ZERO_TYPES:
        zero = field.default_factory
    return Field(field.name, field.name, field.default, field.default_factory, zero)


def _of_struct(cls: Any) -> list[Field]:
    names, config = cls.__struct_fields__, cls.__struct_config__
    keys = cls.__struct_encode_fields__
    if config.array_like:
        first = 0 if config.tag is None else 1
        keys = range(first, first + len(names))
    defaults = dict(zip(reversed(names), reversed(cls.__struct_defaults__), strict=False))
    return [_with_default(name, key, defaults.get(name, MISSING)) for name, key in zip(names, keys, strict=True)]


def _of_attrs(field: Any) -> Field:
    has_default = type(field.default).__name__ != "_Nothing"  # the project does not depend on attrs
    return _with_default(field.name, field.name, field.default if has_default else MISSING)


def _with_default(name: str, key: str | int, default: Any) -> Field:
    """attrs and msgspec both store a factory in the place of the default."""
    if type(default).__name__ == "Factory":
        return Field(name, key, factory=default.factory)
    return Field(name, key, MISSING if default is msgspec.NODEFAULT else default)
