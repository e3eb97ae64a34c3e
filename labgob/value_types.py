"""Describe the type of a value as an annotation, such as `dict[int, Shard]`."""

from __future__ import annotations

import functools
import typing
from collections.abc import Collection
from itertools import chain
from typing import Any

from labgob.annotations import is_named_tuple, kind_of, without_names

CONTAINERS = (list, tuple, dict, set, frozenset)
MAX_FIXED_LENGTH = 8  # of tuples whose positions get a type each


class ValueType:
    """The annotation of a value, and the classes in it. It does not look into dataclasses, which have their own."""

    def __init__(self, value: Any) -> None:
        self.classes: set[type] = set()
        self.annotation = self._describe([value])

    def _describe(self, values: Collection[Any]) -> str:
        """Describe all values at one depth together, so that a long log needs no loop in Python."""
        classes = set(map(type, values))
        self.classes |= classes
        kinds = {cls: base_of(cls) for cls in classes}
        distinct, arms = set(kinds.values()), []
        for kind in distinct:
            if kind in CONTAINERS:
                of_kind = values if len(distinct) == 1 else [v for v in values if kinds[type(v)] is kind]
                arms.append(f"{kind.__name__}[{self._describe_items(kind, of_kind)}]")
            else:
                arms.append("None" if kind is type(None) else kind.__name__)
        return " | ".join(sorted(arms)) or "Any"

    def _describe_items(self, kind: type, containers: Collection[Any]) -> str:
        items = list(chain.from_iterable(containers))
        if kind is dict:
            return f"{self._describe(items)}, {self._describe(list(chain.from_iterable(map(dict.values, containers))))}"
        if kind is not tuple:
            return self._describe(items)
        length, *others = set(map(len, containers))
        if others or not 0 < length <= MAX_FIXED_LENGTH:
            return f"{self._describe(items)}, ..."
        return ", ".join(self._describe(items[position::length]) for position in range(length))


@functools.lru_cache(maxsize=256)
def base_of(cls: type) -> type:
    """Return the built-in class whose values equal the values of `cls`, such as dict for Counter; or else `cls`."""
    if cls is bytearray:
        return bytes
    bases = () if is_named_tuple(cls) else (bool, int, float, str, bytes, *CONTAINERS)
    return next((base for base in bases if issubclass(cls, base)), cls)


def is_bare(hint: Any, *outer: Any) -> bool:
    """Whether an annotation leaves a type open, as `list` and `dict[int, Any]` do. Fields of classes do not count."""
    hint = without_names(hint)
    if hint in outer:  # a `type` alias may contain itself
        return False
    if arguments := typing.get_args(hint):
        return any(is_bare(argument, *outer, hint) for argument in arguments)
    return kind_of(hint) in (Any, object, *CONTAINERS)
