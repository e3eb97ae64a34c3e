"""Tell quickly and exactly whether log entries, or the commands inside them, were changed in place.

An object counts as unchanged only if each field still holds the very same object. Equality would not do, because
`1 == True == 1.0`. Dataclasses, lists, dicts, sets, tuples, enums and plain values are supported; other classes are
not.

Recording also makes a private copy of the recorded state. The caller encodes the copy, because another thread may
change an entry while it is encoded, and change it back afterwards.
"""

import dataclasses
import enum
import functools
from collections.abc import Callable
from itertools import chain
from operator import is_
from typing import Any

from labgob.annotations import is_named_tuple

__tracebackhide__ = True  # a failure points at the line that called, not in here

MAX_DEPTH = 8  # of objects inside each other; it also ends cycles
_IMMUTABLE = frozenset({type(None), bool, int, float, str, bytes})

Row = tuple[Any, ...]
"""A dataclass instance, followed by the values of its fields."""

_ROW_FUNCTIONS = """
def new_instance({values}):
    instance = new(cls)
    {stores}
    return instance

def are_current(rows):
    for instance, {values} in rows:
        if type(instance) is not cls or {changed}:
            return False
    return True
"""


class RowFormat:
    """How to record the instances of a dataclass, and to tell later whether they have changed.

    Saving a long log spends its time in `are_current`. It is generated for the class, as `dataclasses` generates
    `__init__`, because an inner loop over the fields takes nearly twice as long.
    """

    def __init__(self, cls: Any, names: list[str]) -> None:
        self._names = names
        self._has_dict = cls.__dictoffset__ != 0  # not with slots
        if self._has_dict:
            changes = [f"len(held := instance.__dict__) != {len(names)}"]
            changes += [f"held[{name!r}] is not v{i}" for i, name in enumerate(names)]
            stores = ["held = instance.__dict__", *(f"held[{name!r}] = v{i}" for i, name in enumerate(names))]
        else:
            changes = [f"instance.{name} is not v{i}" for i, name in enumerate(names)]
            stores = [f"store(instance, {name!r}, v{i})" for i, name in enumerate(names)]
        values = ", ".join(f"v{i}" for i in range(len(names)))
        scope: dict[str, Any] = {"cls": cls, "new": object.__new__, "store": object.__setattr__}
        exec(_ROW_FUNCTIONS.format(values=values, stores="; ".join(stores), changed=" or ".join(changes)), scope)
        self.are_current: Callable[[list[Row]], bool] = scope["are_current"]
        self.new_instance: Callable[..., Any] = scope["new_instance"]  # from the values, without code of the class

    def values_of(self, instance: Any) -> list[Any] | None:
        """Return the values of the fields, or None if the instance's `__dict__` holds more or less than the fields."""
        if not self._has_dict:
            return [getattr(instance, name) for name in self._names]
        held = instance.__dict__
        return [held[name] for name in self._names] if len(held) == len(self._names) else None


@functools.lru_cache(maxsize=256)
def _row_format(cls: Any) -> RowFormat | None:
    """Return the format for a dataclass, or None if not all its fields are sent or its finalizer would see a copy."""
    if not dataclasses.is_dataclass(cls) or hasattr(cls, "__del__"):
        return None
    names = [field.name for field in dataclasses.fields(cls)]
    return RowFormat(cls, names) if names and not any(name.startswith("_") for name in names) else None


class Unsuitable(Exception):
    """A value could change without the fingerprint noticing it."""


class Fingerprint:
    """The state of some values and of all objects inside them."""

    def __init__(self) -> None:
        self._rows: dict[RowFormat, list[Row]] = {}
        self._visited: list[Any] = []  # the objects that `is_current` will read
        self._containers: list[Any] = []  # lists, sets, dicts, and a view of each dict's values
        self._lengths: list[int] = []  # of each container
        self._items: list[Any] = []  # of all containers

    def count_objects(self) -> int:
        return sum(map(len, self._rows.values())) + len(self._containers)

    def add(self, values: list[Any], depth: int = MAX_DEPTH) -> list[Any]:
        """Record the state of the values, and return copies that keep this state. Raises Unsuitable."""
        if _IMMUTABLE.issuperset(map(type, values)):
            return values
        if not depth:
            raise Unsuitable
        return [value if type(value) in _IMMUTABLE else self._record(value, depth - 1) for value in values]

    def _record(self, value: Any, depth: int) -> Any:
        """Record one object and the objects that it holds, and return its copy."""
        cls: Any = type(value)
        if row_format := _row_format(cls):
            parts = row_format.values_of(value)
            if parts is None:
                raise Unsuitable
            row = (value, *parts)
            self._rows.setdefault(row_format, []).append(row)
            self._visited += (row, getattr(value, "__dict__", None), *row)
            return row_format.new_instance(*self.add(parts, depth))
        if cls is list or cls is set:
            return cls(self.add(self._record_items(value), depth))
        if cls is dict:
            keys, items = self._record_items(value), self._record_items(value.values())
            return dict(zip(self.add(keys, depth), self.add(items, depth), strict=True))
        if cls is frozendict:
            return frozendict(zip(self.add(list(value), depth), self.add(list(value.values()), depth), strict=True))
        if cls is tuple or is_named_tuple(cls):
            return tuple.__new__(cls, self.add(list(value), depth))
        if isinstance(value, enum.Enum) and type(value.value) in _IMMUTABLE:
            return value
        raise Unsuitable

    def _record_items(self, container: Any) -> list[Any]:
        items = list(container)
        self._containers.append(container)
        self._lengths.append(len(items))
        self._items += items
        return items

    def is_current(self) -> bool:
        """Return whether each recorded field and container still holds the same objects."""
        # A log is scattered over the heap, and the loops below would wait for one object after another. Copying touches
        # all of them in a tight loop, so the processor fetches many at once. That saves a quarter of the time.
        self._visited.copy()
        try:
            for row_format, rows in self._rows.items():
                if not row_format.are_current(rows):
                    return False
            return not self._containers or self._containers_are_current()
        except KeyError, AttributeError, RuntimeError:  # a field was deleted, or another thread changes a dict
            return False

    def _containers_are_current(self) -> bool:
        if list(map(len, self._containers)) != self._lengths:
            return False
        return all(map(is_, chain.from_iterable(self._containers), self._items))
