"""Show the fields of a message as its class declares them. On the wire, an enum is a number and a tuple is a list."""

import annotationlib
import enum
import typing
from collections.abc import Mapping
from typing import Any

import labgob


class MemberName(str):
    """The name of an enum's member, which prints without quotes, as in `status=Status.WRONG_GROUP`."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def as_declared(fields: Mapping[str, Any], cls: type) -> dict[str, Any]:
    """Restore the enums and tuples in the fields of a message that was decoded without its class."""
    annotations: dict[str, Any] = {}
    for base in reversed(cls.__mro__):
        annotations |= annotationlib.get_annotations(base, format=annotationlib.Format.FORWARDREF)
    defaults = {field.name: field.default for field in labgob.sent_fields(cls)}
    return {name: _as_declared(value, annotations.get(name), defaults.get(name)) for name, value in fields.items()}


def _as_declared(value: object, annotation: Any, default: object) -> object:
    is_union = typing.get_origin(annotation) is typing.Union
    # An annotation may be a string whose module is gone, so the default's class counts, too.
    for option in (*(typing.get_args(annotation) if is_union else [annotation]), type(default)):
        if type(value) is list and (typing.get_origin(option) or option) is tuple:
            return tuple(value)
        if (
            type(value) is int and isinstance(option, type) and issubclass(option, enum.Enum)
        ):  # a text is clear as it is
            for name, member in option.__members__.items():
                if member.value == value:
                    return MemberName(f"{option.__name__}.{name}")
    return value
