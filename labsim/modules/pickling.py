"""Pickle objects of the library's modules that a world executes again, such as loggers and random generators.

pickle looks for a class in `sys.modules`, finds the process's own, and refuses the world's. So these objects name their
classes themselves.
"""

import sys
from types import FrameType, ModuleType
from typing import Any, NamedTuple

from labsim.code_origin import is_in_world

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here


class _Reference(NamedTuple):
    """A class or a function."""

    module: str
    name: str


def make_picklable(module: ModuleType, *classes: Any) -> None:
    """Let pickle accept the instances of these classes of a module, and of their subclasses."""

    def refer_to(value: object) -> object:
        name = getattr(value, "__name__", "")
        if name and vars(module).get(name) is value:
            return _Reference(module.__name__, name)
        return value

    def reduce(instance: object, protocol: int) -> tuple[Any, ...]:
        reduced: Any = object.__reduce_ex__(instance, protocol)
        function, arguments, *state = reduced
        return _rebuild, tuple(map(refer_to, (function, *arguments))), *state

    for cls in classes:
        cls.__reduce_ex__ = reduce


def _rebuild(*call: object) -> object:
    function, *arguments = map(_resolve, call)
    return function(*arguments)


def _resolve(value: object) -> Any:
    """Look a reference up in the caller's world, or else in the process."""
    if not isinstance(value, _Reference):
        return value
    frame: FrameType = sys._getframe()
    while frame.f_back is not None and not is_in_world(frame):
        frame = frame.f_back
    return getattr(frame.f_builtins["__import__"](value.module), value.name)
