"""The fields of message classes, as servers declare them to the judge.

A message travels as bytes, without the fields that hold their zero value. The paper's rules and the columns must know
these fields, too. So a server declares a class (`declare`) before the first Call that uses it, and the judge makes a
dataclass with the same fields (`stand_in`), which has no methods and no line of the submission. If a server declares
nothing, or wrong fields, some rules cannot be checked, and the report names them.
"""

import dataclasses
import functools
import keyword
import typing
from typing import Any

import labgob
from labrun.run.isolated.protocol import frames as wire
from labwatch.wording import shown

_PLAIN = (bool, int, float, str)


def declare(name: wire.Class, cls: type) -> wire.Declare:
    """Return the declaration of a class, without the types of annotations that cannot be evaluated."""
    return wire.Declare(name, [(*field, _nested(labgob.record_in_field(cls, field[0]))) for field in _fields(cls)])


def _fields(cls: type) -> list[tuple[str, wire.Plain]]:
    fields = [field for field in labgob.sent_fields(cls) if len(field.name) <= wire.MAX_NAME]
    return [(field.name, _plain(field.plain_default)) for field in fields[: wire.MAX_FIELDS]]


def _plain(default: Any) -> wire.Plain:
    if type(default) not in _PLAIN:
        return None
    if isinstance(default, int):
        return default if abs(default) < 1 << 63 else None
    return None if isinstance(default, str) and len(default) > wire.MAX_NAME else typing.cast(Any, default)


def _nested(cls: type | None) -> tuple[str, list[tuple[str, wire.Plain]]] | None:
    """The name and the fields of a record inside a message, if these travel under their names."""
    if cls is None or any(field.key != field.name for field in labgob.sent_fields(cls)):
        return None
    return shown(cls.__name__, wire.MAX_NAME), _fields(cls)


def stand_in(declared: wire.Declare) -> type:
    """A dataclass with the declared fields. Equal declarations give the same class."""
    fields = tuple((f, default, nested and (nested[0], tuple(nested[1]))) for f, default, nested in declared.fields)
    return _make(declared.about[1].rpartition(".")[2], fields)


@functools.lru_cache(maxsize=256)
def _make(name: str, fields: tuple[tuple[str, wire.Plain, Any], ...]) -> type:
    attributes: dict[str, tuple[str, Any, Any]] = {}
    for field, default, nested in fields:
        if field.isidentifier() and not keyword.iskeyword(field) and not field.startswith("_"):
            holds = Any if nested is None else list[_make(nested[0], tuple((*f, None) for f in nested[1]))]  # type: ignore[misc]
            attributes[field] = field, holds, dataclasses.field(default=default)
    made = dataclasses.make_dataclass("Message", attributes.values(), init=False, repr=False, eq=False)
    made.__name__ = made.__qualname__ = shown(name, 60)
    return made
