"""Detect a solution that changes the harness.

SavedAttributes has the functions, classes, methods and constants of some modules before a solution is loaded. It finds
every assignment to them, but it does not protect against code that also changes this module.
"""

import operator
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from types import FunctionType, ModuleType
from typing import Any

from labrpc.harness.failures import LabFailure

__tracebackhide__ = True


class SavedAttributes:
    def __init__(self, modules: Iterable[ModuleType]) -> None:
        owners = [owner for module in modules for owner in (module, *_classes(module))]
        self._namespaces = [(owner, vars(owner).copy()) for owner in owners]
        values = chain.from_iterable(before.values() for _, before in self._namespaces)
        self._functions = [(f, f.__code__, f.__defaults__) for f in values if type(f) is FunctionType]

    def _replaced(self) -> Iterator[tuple[Any, str, Any]]:
        """The protected names that have another value now: the module or class, the name, and the old value."""
        for owner, before in self._namespaces:
            now = vars(owner)
            if not all(map(operator.is_, map(now.get, before), before.values())):  # quicker than the loop
                for name, value in before.items():
                    if now.get(name) is not value and _is_protected(name, value):
                        yield owner, name, value

    def restore(self) -> list[str]:
        """Undo all changes. Return the full names of what had changed, such as "raft.config.Config.checkOneLeader"."""
        changed = []
        for owner, name, value in list(self._replaced()):
            setattr(owner, name, value)
            changed.append(f"{_name(owner)}.{name}")
        for function, code, defaults in self._functions:
            if function.__code__ is not code or function.__defaults__ is not defaults:
                function.__code__, function.__defaults__ = code, defaults
                changed.append(_name(function))
        return changed


def refuse_changes(changed: Sequence[str]) -> None:
    """Raise LabFailure if `SavedAttributes.restore` has found changes."""
    if changed:
        raise LabFailure(
            f"the solution changed {', '.join(changed[:3])}",
            "the lab judges it with the original harness",
            cause="changed",
        )


def _is_protected(name: str, value: Any) -> bool:
    """Whether a value is a function, a class or a constant. Other values may change."""
    if isinstance(value, (int, float, str)):
        return name[0].isupper()
    return callable(value) or isinstance(value, (staticmethod, classmethod, property))


def _classes(module: ModuleType) -> list[type]:
    return [value for value in vars(module).values() if isinstance(value, type) and value.__module__ == module.__name__]


def _name(owner: Any) -> str:
    return owner.__name__ if isinstance(owner, ModuleType) else f"{owner.__module__}.{owner.__qualname__}"
