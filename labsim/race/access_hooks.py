"""The functions that instrumented code calls before each access to what threads may share.

`labsim.race.instrument` puts the calls into the code; its docstring shows where. A hook passes the access on to the
race detector, and returns the object that the code is about to use. Each access is also a scheduling point: another
thread may run before it.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Iterable
from functools import cache
from random import Random
from types import FrameType, FunctionType, MethodWrapperType, WrapperDescriptorType
from typing import Any, Protocol

from labsim.race.access_history import ThreadState, Variable
from labsim.race.attributes import attribute
from labsim.race.shared_variables import CONTAINERS, Activation, SharedVariables, Variables
from labsim.scheduler.core import Scheduler

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

_CHANGING_METHODS = {
    "__delitem__", "__iadd__", "__setitem__", "add", "append", "appendleft", "clear", "difference_update", "discard",
    "extend", "extendleft", "insert", "intersection_update", "move_to_end", "pop", "popitem", "popleft", "remove",
    "reverse", "rotate", "setdefault", "sort", "subtract", "symmetric_difference_update", "update",
}  # fmt: skip


class Recorder(Protocol):
    """The part of labsim.race.detector.Detector that the hooks use."""

    variables: SharedVariables

    def record(self, variables: Iterable[Variable], is_write: bool, frame: FrameType | None = None) -> None: ...
    def record_read(self, variable: Variable, thread: ThreadState, frame: FrameType) -> None: ...
    def read_everything(self, obj: object) -> None: ...


class AccessHooks:
    """The hooks of one world. `share` is the probability that another thread runs before an access."""

    Activation = Activation
    slice = slice

    def __init__(self, detector: Recorder, scheduler: Scheduler, random: Random, share: float) -> None:
        self._record = detector.record
        self._record_read = detector.record_read
        self._read_everything = detector.read_everything
        self._variables = detector.variables
        self._scheduler = scheduler
        self._random = random.random
        self._share = share
        self.pattern = cache(self._pattern)  # creating a class takes time

    def _scheduling_point(self) -> None:
        if self._random() < self._share:
            self._scheduler.preempt("access")

    def read(self, obj: Any, name: str) -> Any:
        # Most accesses come here, so the scheduling point is written out.
        if self._random() < self._share:
            self._scheduler.preempt("access")
        variable = self._variables.attribute(obj, name, False)
        if variable is not None and variable.last_epoch is not self._scheduler.current.actor.epoch:
            self._record_read(variable, self._scheduler.current.actor, sys._getframe(1))
        return obj

    def write(self, obj: Any, name: str) -> Any:
        self._scheduling_point()
        if not isinstance(type(obj).__setattr__, FunctionType):  # it may take a lock; `call` records the write
            self._write(obj, name)
        return obj

    def _write(self, obj: Any, name: str) -> None:
        variable = self._variables.attribute(obj, name, True)
        if variable is not None:
            self._record((variable,), True)

    def assign(self, obj: Any, name: str, value: Any) -> Any:
        """Record the write of an attribute whose new value has just been computed. Return this value."""
        self.write(obj, name)
        return value

    def augment(self, obj: Any, name: str, value: Any) -> Any:
        """`obj.name += value` also changes the object behind the attribute, if that is a container."""
        self.write(obj, name)
        return self.change_by(attribute(obj, name), value)

    def getattr(self, obj: Any, name: str, *default: Any) -> Any:
        return getattr(self.read(obj, name), name, *default)

    def hasattr(self, obj: Any, name: str) -> bool:
        return hasattr(self.read(obj, name), name)

    def setattr(self, obj: Any, name: str, value: Any) -> None:
        setattr(self.write(obj, name), name, value)

    def delattr(self, obj: Any, name: str) -> None:
        delattr(self.write(obj, name), name)

    def vars(self, obj: Any) -> Any:
        """`vars(obj)` or `obj.__dict__`."""
        self._variables.add_dict(obj)
        return vars(obj)

    def _pattern(self, cls: Any, positions: int, *names: str) -> Any:
        """Return a class for a pattern `cls(...)` that also records the attributes that the pattern reads.

        These are `names`, and one of `cls.__match_args__` for each of the `positions`.
        """
        by_position = getattr(cls, "__match_args__", ())
        if not isinstance(cls, type) or positions > len(by_position):
            return cls  # such as `int(x)`, which reads no attribute

        def is_instance(_: type, obj: Any) -> bool:
            if not isinstance(obj, cls):
                return False
            for name in (*by_position[:positions], *names):
                self.read(obj, name)
            return True

        metaclass = type("Pattern", (type,), {"__instancecheck__": is_instance})
        return metaclass(cls.__name__, (), {"__match_args__": by_position})

    def _container(self, obj: Any) -> Variables | None:
        """The variables of a container that is about to be used; None for other objects."""
        if not isinstance(obj, CONTAINERS):
            return None
        self._scheduling_point()
        return self._variables.of(obj)

    def get_item(self, obj: Any, index: Any) -> Any:
        """`obj[index]`"""
        variables = self._container(obj)
        if variables is not None:
            inserts = isinstance(obj, defaultdict) and index not in obj
            self._record(variables.part(_from_start(obj, index)), inserts)
        return obj[index]

    def set_item(self, obj: Any, index: Any) -> Any:
        """Record that `obj[index]` is written. Return the index."""
        variables = self._container(obj)
        if variables is not None:
            is_slice = isinstance(index, slice)
            self._record(variables.structure() if is_slice else variables.part(_from_start(obj, index)), True)
        return index

    def augment_item(self, obj: Any, index: Any, value: Any) -> Any:
        """Record `obj[index] += value`. Return the value."""
        self.set_item(obj, index)
        return value

    def call(self, obj: Any, name: str, /, *args: Any, **kwargs: Any) -> Any:
        """`obj.name(...)`, if a method of containers has this name."""
        if name == "__setattr__":
            self._inherited_setattr(getattr(obj, name), *args)
        if not isinstance(obj, CONTAINERS):
            self.read(obj, name)
        elif name in _CHANGING_METHODS:
            self.change(obj)
        else:
            self.whole(obj)
        return getattr(obj, name)(*args, **kwargs)

    def _inherited_setattr(self, method: Any, *args: Any) -> None:
        """Record the write of an attribute by the `__setattr__` that Python's own classes have."""
        if isinstance(method, MethodWrapperType):  # super().__setattr__(name, value)
            self._write(method.__self__, args[0])
        elif isinstance(method, WrapperDescriptorType):  # object.__setattr__(obj, name, value)
            self._write(*args[:2])

    def whole(self, obj: Any) -> Any:
        """Record that all elements are read, if the object is a container."""
        variables = self._container(obj)
        if variables is not None:
            self._record(variables.all(), False)
        return obj

    def length(self, obj: Any) -> Any:
        """Record that the length is read, if the object is a container."""
        variables = self._container(obj)
        if variables is not None:
            self._record(variables.length(), False)
        return obj

    def deep(self, obj: Any) -> Any:
        """Record that the object, and everything that it holds, is read."""
        self._scheduling_point()
        self._read_everything(obj)
        return obj

    def change(self, obj: Any) -> Any:
        """Record that elements are added, removed or reordered, if the object is a container."""
        variables = self._container(obj)
        if variables is not None:
            self._record(variables.structure(), True)
        return obj

    def change_by(self, obj: Any, operand: Any) -> Any:
        """Record `obj += operand` or `del obj[operand]`. Return the operand."""
        self.change(obj)
        return operand


def _from_start(obj: Any, index: Any) -> Any:
    """The index of a list's element, counted from the beginning."""
    return index + len(obj) if isinstance(index, int) and index < 0 and isinstance(obj, list) else index
