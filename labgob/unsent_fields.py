"""Store the fields that were not sent in decoded dataclasses, so that they are like those that a constructor makes.

msgspec leaves out a missing field if the class has its default as an attribute. `vars(args)` would lack such a field.
"""

import dataclasses
import functools
import operator
import typing
from collections.abc import Callable, Iterable
from typing import Any

from labgob.annotations import field_types, is_foreign, kind_of, without_names
from labgob.records import is_record
from labgob.value_types import ARRAYS, MAPS

__tracebackhide__ = True  # a failure points at the line that called, not in here

_set_attribute = object.__setattr__  # also for frozen classes


def may_hold_dataclass(annotation: Any) -> bool:
    """Return whether a decoded value may need `complete`. A dataclass in an `Any` is completed when it is unpacked."""
    hint = without_names(annotation)
    kind = kind_of(hint)
    if is_record(kind) or isinstance(hint, typing.TypeVar):
        return True
    return kind is not typing.ClassVar and any(map(may_hold_dataclass, typing.get_args(hint)))


def complete(values: Iterable[Any]) -> None:
    """Store the defaults of missing fields in all dataclass instances among the values and inside them."""
    kind: Any = None
    for value in values:
        if type(value) is not kind:  # a log has thousands of entries of one class
            kind = type(value)
            defaults, length, parts_of = _plan(kind)
        if defaults and len(value.__dict__) != length:
            _set_attribute(value, "__dict__", defaults | value.__dict__)
        if parts_of and (parts := parts_of(value)):
            complete(parts)


@functools.lru_cache(maxsize=256)
def _plan(cls: Any) -> tuple[dict[str, Any], int, Callable[[Any], Iterable[Any]] | None]:
    """Return how to complete an instance of a class.

    The result has three items: the defaults of the fields in the instance's `__dict__`, in the constructor's order; the
    length of a `__dict__` that needs no change, or -1; and a function that returns the parts to look into, or None.
    """
    if issubclass(cls, ARRAYS):
        return {}, -1, iter
    if cls in MAPS:
        return {}, -1, cls.items
    if is_foreign(cls):
        return {}, -1, _getter(cls, field_types(cls))
    if not dataclasses.is_dataclass(cls):
        return {}, -1, None
    fields = dataclasses.fields(cls)
    defaults = {f.name: getattr(cls, f.name, None) for f in fields if _is_stored_by_constructor(cls, f)}
    # `__post_init__` may add attributes, and msgspec adds the results of factories last.
    has_all = len(defaults) == len(fields) and not hasattr(cls, "__post_init__")
    is_in_order = all(f.default_factory is dataclasses.MISSING for f in fields[:-1])
    return defaults, len(fields) if has_all and is_in_order else -1, _getter(cls, [f.name for f in fields])


def _is_stored_by_constructor(cls: Any, field: dataclasses.Field[Any]) -> bool:
    """Return whether `__init__` puts the field into `__dict__`, and not into a slot or a property."""
    is_assigned = field.init or field.default_factory is not dataclasses.MISSING
    owner = next((base for base in cls.__mro__ if field.name in vars(base)), None)
    return is_assigned and not (owner and hasattr(vars(owner)[field.name], "__set__"))


def _getter(cls: Any, names: Iterable[str]) -> Callable[[Any], Iterable[Any]] | None:
    """Return a function that gets the values of those fields that are sent and may hold a dataclass, or None."""
    hints = field_types(cls)
    nested = [name for name in names if not name.startswith("_") and may_hold_dataclass(hints[name])]
    if len(nested) == 1:  # such as the entries of AppendEntries
        return lambda value: part if type(part := getattr(value, nested[0])) is list else (part,)
    return operator.attrgetter(*nested) if nested else None
