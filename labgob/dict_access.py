"""Let decoded dataclasses be read like dicts, as solutions for earlier releases expect."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from itertools import chain
from typing import Any

from labgob.annotations import dataclass_in
from labgob.packing import registered, struct_packer

__tracebackhide__ = True  # a failure points at the line that called, not in here


def allow_dict_access(value: Any, target: Any) -> None:
    """Let `LogEntry(**e)`, `e["Term"]` and `e.get("Term")` work for the registered dataclasses in a decoded value.

    `Decode(list)` returns such instances. In earlier releases it returned dicts, which solutions convert in these ways.
    """
    if registered and type(value) in (list, tuple, dict) and dataclass_in(target) is None:
        for cls in _classes_in(value).intersection(registered.values()):
            _add_dict_methods(cls)


def _classes_in(value: Any) -> set[type]:
    """Return the classes of a decoded value and of all objects inside it."""
    found: set[type] = set()
    seen: set[int] = set()  # a `__post_init__` may link dataclasses in a cycle
    level = [value]
    while level:
        classes = set(map(type, level))
        found |= classes
        inner: list[Any] = []
        for cls in classes:
            instances: Iterator[Any] = (each for each in level if type(each) is cls)
            if cls is dict:
                inner += chain.from_iterable(map(dict.values, instances))
            elif cls in (list, tuple):
                inner += chain.from_iterable(instances)
            elif dataclasses.is_dataclass(cls):
                new = [each for each in instances if id(each) not in seen]
                seen.update(map(id, new))
                for name in struct_packer(cls).public:
                    inner += (getattr(each, name, None) for each in new)
        level = inner
    return found


def _add_dict_methods(cls: type) -> None:
    names = [field.name for field in dataclasses.fields(cls)]
    methods = {
        "keys": lambda self: [name for name in names if not name.startswith("_")],
        "get": lambda self, name, default=None: getattr(self, name) if name in names else default,
        "__getitem__": lambda self, name: getattr(self, name),
    }
    for name, method in methods.items():
        if name not in names and not hasattr(cls, name):
            setattr(cls, name, method)
