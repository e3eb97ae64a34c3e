"""Check that the value of a field fits its annotation, so that it arrives equal.

msgspec encodes a value by its class, and decodes it by the annotation. If the two differ, it often converts without an
error: an Enum to a str, a dataclass to a dict or to another dataclass. The check compares only classes, because a trial
decoding would run the solution's `__post_init__` and `__eq__`.
"""

import enum
import functools
import types
import typing
from collections import abc
from collections.abc import Callable, Collection, Iterable
from itertools import chain
from typing import Any

import msgspec

from labgob.annotations import arms_of, field_types, is_interface, is_named_tuple, kind_of
from labgob.errors import warn_of_change
from labgob.value_types import CONTAINERS, MAPS, SCALARS, ValueType, base_of, is_text, values_in

__tracebackhide__ = True  # a failure points at the line that called, not in here

OPEN_TYPES = (Any, object, abc.Hashable)


class _Place:
    """A field, or the keys or items of its containers at one depth. A dataclass there checks its own fields."""

    def __init__(self, hint: Any, is_key: bool = False) -> None:
        self._arms = _arms_of(hint)
        self._is_key = is_key
        self.is_open = any(arm in OPEN_TYPES or isinstance(arm, typing.TypeVar) for arm in self._arms)
        self.is_open |= is_interface(hint)
        if self.is_open and is_key:  # keys travel without their types
            self.is_open = False
            self._arms = [*SCALARS, tuple]
        self.fitting: set[type] = set()  # the classes seen so far whose instances need no further look
        self._inner: dict[type, list[_Place]] = {}  # by the class of a container: a place for each argument of its type
        self._rows: set[tuple[type, ...]] = set()  # the classes in tuples that need no further look

    def find_misfit(self, values: Collection[Any]) -> type | None:
        """Return the class of a part of the values that does not arrive equal, or None."""
        if self._rows and self._are_known_rows(values):
            return None
        if self.is_open or self.fitting.issuperset(map(type, values)):
            return None
        values = list(values)  # another thread may change them
        for cls in dict.fromkeys(map(type, values)):
            if not self._admits(cls):
                return cls
            if cls in self._inner:
                containers = [value for value in values if type(value) is cls]
                if misfit := self._find_inside(cls, containers):
                    return misfit
        return None

    def _are_known_rows(self, values: Collection[Any]) -> bool:
        """Return whether all values are tuples of classes that have fitted before, as in a log of tuples."""
        for value in values:  # noqa: SIM110 - a generator takes twice as long for one entry
            if type(value) is not tuple or (*map(type, value),) not in self._rows:
                return False
        return True

    def _note_rows(self, rows: list[Any]) -> None:
        places = self._inner[tuple]
        for classes in {(*map(type, row),) for row in rows if len(row) == len(places)}:
            if all(place.is_open or cls in place.fitting for place, cls in zip(places, classes, strict=True)):
                self._rows.add(classes)

    def _admits(self, cls: type) -> bool:
        """Return whether the annotation has an arm for a class. If so, add the class to `fitting` or `_inner`."""
        if cls in self.fitting or cls in self._inner:
            return True
        arm = next((arm for arm in self._arms if _fits(cls, arm)), None)
        if arm is None and not self._is_refused(cls):
            return False
        arguments = [argument for argument in typing.get_args(arm) if argument is not ...]
        if kind_of(arm) in MAPS:
            key, item = arguments or (Any, Any)
            self._inner[cls] = [_Place(key, is_key=True), _Place(item)]
        elif kind_of(arm) in CONTAINERS:
            self._inner[cls] = [_Place(item, self._is_key) for item in arguments or [Any]]
        else:
            self.fitting.add(cls)
        return True

    def _is_refused(self, cls: type) -> bool:
        """Return whether the receiver raises an error for a class without an arm. That needs no warning, too."""
        if cls in SCALARS:
            return cls is types.NoneType or not any(map(_is_made_from_scalar, self._arms))
        return cls in CONTAINERS and SCALARS.issuperset(self._arms)

    def _find_inside(self, cls: type, containers: list[Any]) -> type | None:
        """Look at the items of all containers together, so that a long log needs no loop in Python."""
        places = self._inner[cls]
        columns: Iterable[Iterable[Any]]
        if issubclass(cls, MAPS):
            columns = chain.from_iterable(containers), values_in(containers)
        elif len(places) == 1:
            columns = [chain.from_iterable(containers)]
        else:
            columns = zip(*containers, strict=False)  # the receiver refuses a tuple of another length
        for place, column in zip(places, columns, strict=False):
            if misfit := place.find_misfit(list(column)):
                return misfit
        if cls is tuple:
            self._note_rows(containers)
        return None


def _arms_of(hint: Any) -> list[Any]:
    """Return the alternatives of an annotation. Those of a Literal are the classes of its values."""
    arms: list[Any] = []
    for arm in arms_of(hint):
        arms += map(type, typing.get_args(arm)) if typing.get_origin(arm) is typing.Literal else [arm]
    return arms


def _fits(cls: type, arm: Any) -> bool:
    """Return whether an instance of `cls` may be decoded as `arm`. The items of a container do not count."""
    origin = typing.get_origin(arm) or arm
    if not isinstance(origin, type):
        return origin is not None  # an unknown form of annotation is left to msgspec
    if origin is not kind_of(arm):  # a field typed `Sequence` asks for no particular class
        return issubclass(cls, origin)
    return _family_of(cls) is _family_of(origin)


def _family_of(cls: type) -> type:
    """Return the same class for all classes whose instances can be equal, such as set and frozenset."""
    if is_named_tuple(cls):
        return tuple
    base = base_of(cls)
    relatives: dict[type, type] = {frozenset: set, frozendict: dict, int: float, memoryview: bytes}
    return relatives.get(base, base)


def _is_made_from_scalar(arm: Any) -> bool:
    return isinstance(arm, enum.EnumType) or is_text(arm)


class FieldCheck:
    """The check of one field of a class. It warns once for each class that does not fit."""

    def __init__(self, T: Any, name: str) -> None:
        self._field = f"{kind_of(T).__name__}.{name}"
        self._place = _Place(field_types(T).get(name, Any))
        self._warned: set[type] = set()

    def around(self, pack: Callable[[Any], Any]) -> Callable[[Any], Any]:
        """Return a packer that also checks the value."""
        place = self._place
        if place.is_open:  # the packer sends the value's type, or raises an error
            return pack

        def pack_and_check(value: Any) -> Any:
            packed = pack(value)
            if type(value) not in place.fitting and (misfit := place.find_misfit([value])):
                self._warn(misfit, value, packed)
            return packed

        return pack_and_check

    def around_each(self, item: Any, pack: Callable[[Any], Any]) -> Callable[[list[Any]], list[Any]]:
        """For a field typed `list[item]`: return a function that packs and checks some of its elements."""
        find_misfit = _Place(item).find_misfit
        usual = item if isinstance(item, type) and base_of(item) not in CONTAINERS else None

        def pack_each(values: list[Any]) -> list[Any]:
            packed = []
            are_usual = True
            for value in values:
                packed.append(pack(value))
                if type(value) is not usual:
                    are_usual = False
            if not are_usual and (misfit := find_misfit(values)):
                self._warn(misfit, values, packed)
            return packed

        return pack_each

    def check_unpacked(self, values: list[Any]) -> None:
        """Check the values of many instances that msgspec encodes by itself."""
        if self._place.find_misfit(values):
            for value in values:
                if misfit := self._place.find_misfit([value]):
                    self._warn(misfit, value, value)

    def _warn(self, misfit: type, value: Any, packed: Any) -> None:
        if misfit in self._warned:
            return
        msgspec.msgpack.encode(packed)  # a value that cannot be sent at all gets only the error
        self._warned.add(misfit)
        warn_of_field(self._field, misfit.__name__, value)


field_check = functools.lru_cache(maxsize=1024)(FieldCheck)  # bounded, because each trial loads new classes


def warn_of_field(field: str, misfit: str, value: Any) -> None:
    """Warn that a field's value does not arrive equal, because of a part of the type `misfit`."""
    remedy = "convert the value to the field's type"
    if advice := ValueType(value).advice:
        remedy += f", or, if the field holds only such values, give it the type `{advice}`"
    warn_of_change(f"{field} holds `{misfit}`, which its type does not name, so it does not arrive equal: {remedy}")
