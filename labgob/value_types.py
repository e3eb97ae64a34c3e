"""Describe the type of a value as an annotation, such as `dict[int, Shard]`."""

import enum
import functools
import operator
import typing
from collections.abc import Collection, Iterable, Iterator
from itertools import chain
from typing import Any, NamedTuple

from labgob.annotations import is_named_tuple, kind_of, without_names
from labgob.records import is_record

MAPS = (dict, frozendict)
ARRAYS = (list, tuple, set, frozenset)  # a field typed as one of them accepts the others
CONTAINERS = (*ARRAYS, *MAPS)
SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_OTHER_SIMPLE = (bytearray, memoryview)
_TEXT_MODULES = ("datetime", "decimal", "uuid")
MAX_FIXED_LENGTH = 8  # of tuples whose positions get a type each


class Description(NamedTuple):
    """The type of some values."""

    annotation: str  # exact; its checksum is part of saved data
    advice: str  # a type that decodes these values and similar ones, or "" if none is known


class ValueType:
    """The Description of a value, and the classes in it. It does not look into dataclasses, which have their own."""

    def __init__(self, value: Any) -> None:
        self.classes: set[type] = set()
        self.annotation, self.advice = self._describe([value], is_exact=True)

    def _describe(self, values: Collection[Any], is_exact: bool = False) -> Description:
        """Describe all values at one depth together, so that a long log needs no loop in Python.

        Unless `is_exact`, the advice for plain values is `Any`: votedFor is an int in one save, and None in the next.
        """
        classes = frozenset(map(type, values))
        self.classes |= classes
        kinds = set(map(base_of, classes))
        arms = []
        for kind in kinds:
            if kind not in CONTAINERS:
                arms.append(_describe_class(kind))
            elif len(kinds) == 1:
                arms.append(self._describe_containers(kind, values))
            else:
                arms.append(self._describe_containers(kind, [v for v in values if base_of(v.__class__) is kind]))
        union = arms[0] if len(arms) == 1 else _describe_union(arms)
        if classes <= SCALARS and not (is_exact and union.advice):
            return Description(union.annotation, "Any")
        return union

    def _describe_containers(self, kind: type, containers: Collection[Any]) -> Description:
        annotations, advice = zip(*self._describe_items(kind, containers), strict=True)
        annotation = f"{kind.__name__}[{', '.join(annotations)}]"
        return Description(annotation, f"{kind.__name__}[{', '.join(advice)}]" if all(advice) else "")

    def _describe_items(self, kind: type, containers: Collection[Any]) -> list[Description]:
        items: list[Any] = []
        for container in containers:
            items += container
        if kind in MAPS:
            values = list(values_in(containers))
            return [self._describe(items, is_exact=True), self._describe(values)]
        if kind is not tuple:
            return [self._describe(items)]
        length, *others = set(map(len, containers))
        if others or not 0 < length <= MAX_FIXED_LENGTH:
            return [self._describe(items), Description("...", "...")]
        return [self._describe(items[position::length]) for position in range(length)]


def describe(value: Any) -> Description:
    """Describe a value. A log whose entries have one class, which a Raft saves at each change, takes a quicker way."""
    if type(value) is list and value:
        cls: Any = type(value[0])
        is_entry = hasattr(cls, "__dataclass_fields__") or is_named_tuple(cls)
        if is_entry and operator.countOf(map(type, value), cls) == len(value):
            annotation = f"list[{cls.__name__}]"
            return Description(annotation, annotation)
    value_type = ValueType(value)
    return Description(value_type.annotation, value_type.advice)


_NONE = Description("None", "None")


@functools.lru_cache(maxsize=256)
def _describe_class(cls: type) -> Description:
    if cls is type(None):
        return _NONE
    return Description(cls.__name__, cls.__name__ if is_record(cls) or is_simple(cls) else "")


def is_simple(cls: Any) -> bool:
    """Return whether `cls` is a class without parts that labgob carries. msgspec's own list does not count."""
    if not isinstance(cls, type):
        return False
    return cls in SCALARS or cls in _OTHER_SIMPLE or issubclass(cls, enum.Enum) or is_text(cls)


def is_text(cls: Any) -> bool:
    """Return whether a class travels as text, so that the receiver needs the type."""
    return getattr(cls, "__module__", "") in _TEXT_MODULES


def values_in(maps: Iterable[Any]) -> Iterator[Any]:
    return chain.from_iterable(map(operator.methodcaller("values"), maps))


def _describe_union(arms: list[Description]) -> Description:
    """Advise only `T | None`: msgspec refuses a union whose arms look alike when they are encoded."""
    annotation = " | ".join(sorted(arm.annotation for arm in arms)) or "Any"
    advice = [arm.advice for arm in arms if arm != _NONE]
    if len(advice) == 1 and advice[0]:
        return Description(annotation, f"{advice[0]} | None")
    return Description(annotation, "")


@functools.lru_cache(maxsize=256)
def base_of(cls: type) -> type:
    """Return the built-in class whose values equal the values of `cls`, such as dict for Counter; or else `cls`."""
    if cls is bytearray:
        return bytes
    bases = () if is_named_tuple(cls) else (bool, int, float, str, bytes, *CONTAINERS)
    return next((base for base in bases if issubclass(cls, base)), cls)


def is_bare(hint: Any) -> bool:
    """Whether an annotation leaves a type open, as `list` and `dict[int, Any]` do. Fields of classes do not count."""
    hint = without_names(hint)
    if arguments := typing.get_args(hint):
        return any(map(is_bare, arguments))
    return kind_of(hint) in (Any, object, *CONTAINERS)
