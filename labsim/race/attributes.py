"""Read the attributes of a program's objects without running any code of the program."""

import inspect
from collections.abc import Iterable, Mapping
from types import GetSetDescriptorType, MemberDescriptorType
from typing import Any

from labsim.code_origin import is_library
from labsim.scheduler.primitives import Lock


def attribute(obj: object, name: str) -> Any:
    """The value of an attribute, or None."""
    variables = _attributes(obj)
    if name in variables:
        return variables[name]
    found = next((vars(base)[name] for base in type(obj).__mro__ if name in vars(base)), None)
    try:
        return found.__get__(obj) if isinstance(found, MemberDescriptorType) else None
    except AttributeError:
        return None


def overrides(owner: object, methods: Iterable[str]) -> bool:
    """Whether the program has written one of these methods of a class or an object."""
    for name in methods:
        method: Any = getattr(owner, name, None)
        code = getattr(inspect.unwrap(method), "__code__", None)
        if code is not None and not is_library(code.co_filename):
            return True
    return False


def lock_of(value: object) -> object:
    """Return the value if it is a simulated lock, or the lock inside a Condition, or else None."""
    if issubclass(type(value), Lock):
        return value
    return lock_of(attribute(value, "_lock")) if type(value).__name__ == "Condition" else None


def _attributes(obj: object) -> Mapping[str, Any]:
    """The object's `__dict__`, unless its class has replaced that."""
    for base in type(obj).__mro__:
        found = vars(base).get("__dict__")
        if found is not None:
            is_original = isinstance(found, (GetSetDescriptorType, MemberDescriptorType))
            return found.__get__(obj) if is_original else {}
    return {}
