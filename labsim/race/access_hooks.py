"""The functions that instrumented code calls before each access to what threads may share.

`labsim.race.instrument` puts the calls into the code; its docstring shows where. A hook passes the access on to the
race detector, and returns the object that the code is about to use. Each access is also a scheduling point: another
thread may run before it.
"""

import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import asdict, astuple, is_dataclass
from functools import cache, wraps
from random import Random
from types import CodeType, FrameType, FunctionType, MethodWrapperType, ModuleType, WrapperDescriptorType
from typing import Any, Protocol

from labsim.race.access_history import ThreadAccesses, Variable
from labsim.race.attributes import attribute, overrides
from labsim.race.deep_reads import STATE_METHODS, Reach
from labsim.race.shared_variables import CONTAINERS, Activation, SharedVariables, Variables
from labsim.scheduler.core import Scheduler

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

_OPERATORS = ("__iadd__", "__iand__", "__imul__", "__ior__", "__isub__", "__ixor__")
_CHANGING_METHODS = {
    *_OPERATORS, "__delitem__", "add", "append", "appendleft", "clear", "difference_update", "discard",
    "extend", "extendleft", "insert", "intersection_update", "move_to_end", "pop", "popitem", "popleft", "remove",
    "resize", "reverse", "rotate", "setdefault", "sort", "subtract", "symmetric_difference_update", "take_bytes",
    "update",
}  # fmt: skip
_METHODS_WITHOUT_ELEMENTS = {"__delattr__", "__getattribute__", "__hash__", "__init__", "__setattr__"}


class AccessRecorder(Protocol):
    """The part of labsim.race.detector.RaceDetector that the hooks use."""

    variables: SharedVariables
    modules: dict[int, ModuleType]

    def record(self, variables: Iterable[Variable], is_write: bool, frame: FrameType | None = None) -> None: ...
    def record_read(self, variable: Variable, thread: ThreadAccesses, frame: FrameType) -> None: ...
    def read_everything(self, obj: object, reach: Reach = ...) -> None: ...


class AccessHooks:
    """The hooks of one world. `share` is the probability that another thread runs before an access."""

    Activation = Activation
    slice = slice

    def __init__(self, detector: AccessRecorder, scheduler: Scheduler, random: Random, share: float) -> None:
        self._record = detector.record
        self._record_read = detector.record_read
        self._read_everything = detector.read_everything
        self._variables = detector.variables
        self._modules = detector.modules
        self._scheduler = scheduler
        self._random = random.random
        self._share = share
        self.pattern = cache(self._pattern)  # creating a class takes time

    def _scheduling_point(self) -> None:
        if self._random() < self._share:
            self._scheduler.preempt("access")

    def module(self) -> ModuleType:
        """The owner of the caller's global variables."""
        return self._modules[id(sys._getframe(1).f_globals)]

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

    def _container(self, obj: Any, methods: tuple[str, ...] = ()) -> Variables | None:
        """The variables of a container that is about to be used through one of its `methods`; None for other objects.

        A method of the program may take a lock first. So `call` records the access, when it calls the inherited one.
        """
        if not isinstance(obj, CONTAINERS):
            return None
        if type(obj) not in CONTAINERS and overrides(type(obj), methods):
            return None
        self._scheduling_point()
        return self._variables.of(obj)

    def get_item(self, obj: Any, index: Any) -> Any:
        """`obj[index]`"""
        self._read_item(obj, index, ("__getitem__",))
        return obj[index]

    def _read_item(self, obj: Any, index: Any, methods: tuple[str, ...]) -> None:
        variables = self._container(obj, methods)
        if variables is not None:
            inserts = isinstance(obj, defaultdict) and not dict.__contains__(obj, index)
            self._record(variables.part(_from_start(obj, index)), inserts)

    def set_item(self, obj: Any, index: Any, methods: tuple[str, ...] = ("__setitem__",)) -> Any:
        """Record that `obj[index]` is written. Return the index."""
        variables = self._container(obj, methods)
        if variables is not None:
            is_slice = isinstance(index, slice)
            self._record(variables.structure() if is_slice else variables.part(_from_start(obj, index)), True)
        return index

    def delete_item(self, obj: Any, index: Any) -> Any:
        """Record `del obj[index]`. Return the index."""
        self.change(obj, ("__delitem__",))
        return index

    def augment_item(self, obj: Any, index: Any, value: Any) -> Any:
        """Record `obj[index] += value`. Return the value."""
        self.set_item(obj, index)
        return value

    def call(self, obj: Any, name: str, /, *args: Any, **kwargs: Any) -> Any:
        """`obj.name(...)`, if a method of containers has this name."""
        if name == "__setattr__":
            self._inherited_setattr(getattr(obj, name), *args)
        if name == "__getstate__" and not overrides(obj, (name,)):  # the inherited method reads all attributes
            instance = args[0] if args else getattr(obj, name).__self__
            if (variables := self._variables.of(instance)) is not None:
                self._record(variables.all(), False)
        if isinstance(obj, CONTAINERS):
            self._use(obj, name, obj, *args)
        elif isinstance(obj, super):
            self._use(obj, name, obj.__self__, *args)  # type: ignore[attr-defined]
        elif isinstance(obj, type) and issubclass(obj, CONTAINERS):  # dict.pop(self, key)
            self._use(obj, name, *args)
        else:
            self.read(obj, name)
        return getattr(obj, name)(*args, **kwargs)

    def _use(self, owner: Any, name: str, container: Any = None, index: Any = None, *_: Any) -> None:
        """Record what the method `owner.name` does with a container, unless it is the program's own."""
        # `isinstance` would call the program's `__getattribute__`.
        if not issubclass(type(container), CONTAINERS) or name in _METHODS_WITHOUT_ELEMENTS:
            return
        if type(owner) not in CONTAINERS and overrides(owner, (name,)):
            return
        if name == "__getitem__":
            self._read_item(container, index, ())
        elif name == "__setitem__":
            self.set_item(container, index, ())
        elif name == "__len__":
            self.length(container, ())
        elif name in _CHANGING_METHODS:
            self.change(container)
        else:
            self.whole(container, ())

    def _inherited_setattr(self, method: Any, *args: Any) -> None:
        """Record the write of an attribute by the `__setattr__` that Python's own classes have."""
        if isinstance(method, MethodWrapperType):  # super().__setattr__(name, value)
            self._write(method.__self__, args[0])
        elif isinstance(method, WrapperDescriptorType):  # object.__setattr__(obj, name, value)
            self._write(*args[:2])

    def whole(self, obj: Any, methods: tuple[str, ...] = ("__iter__",)) -> Any:
        """Record that all elements are read, if the object is a container."""
        variables = self._container(obj, methods)
        if variables is not None:
            self._record(variables.all(), False)
        return obj

    def search(self, obj: Any) -> Any:
        """Record `element in obj`."""
        return self.whole(obj, ("__contains__",))

    def text(self, obj: Any) -> Any:
        """Record that the object is formatted."""
        return self.whole(obj, ("__format__", "__repr__", "__str__"))

    def length(self, obj: Any, methods: tuple[str, ...] = ("__bool__", "__len__")) -> Any:
        """Record that the length is read, if the object is a container."""
        variables = self._container(obj, methods)
        if variables is not None:
            self._record(variables.length(), False)
        return obj

    def deep(self, obj: Any, reach: Reach = Reach.ATTRIBUTES) -> Any:
        """Record that the object, and everything that it holds, is read."""
        self._scheduling_point()
        self._read_everything(obj, reach)
        return obj

    def pickled(self, obj: Any) -> Any:
        return self.deep(obj, Reach.STATE)

    def nested(self, obj: Any) -> Any:
        return self.deep(obj, Reach.CONTAINERS)

    def state_method(self, method: Any) -> Any:
        """Decorate `__getstate__` and the like, and the `default` of a JSON encoder: their caller reads the result."""

        @wraps(method)
        def call(*args: Any, **kwargs: Any) -> Any:
            state = method(*args, **kwargs)
            caller = sys._getframe(1)
            if caller.f_globals.get("__name__") == "json.encoder":
                self.nested(state)
            elif method.__name__ in STATE_METHODS and _copies_deeply(caller.f_code, method.__name__):
                self.pickled(state)
            return state

        return call

    def converter(self, function: Callable[[Any], Any] | None) -> Callable[[Any], Any] | None:
        """Wrap the `default` of `json.dumps`, which decides what is read of other objects than containers."""
        if function is None:
            return None

        def convert(obj: Any) -> Any:
            has_generated_text = is_dataclass(obj) and not overrides(obj, ("__repr__", "__str__"))
            prints_all_fields = function in (repr, str) and has_generated_text
            if function in (asdict, astuple) or prints_all_fields:
                self.deep(obj)
            result = function(obj)
            if type(result) is dict and result is getattr(obj, "__dict__", None):
                self._variables.add_dict(obj)
            return self.nested(result)

        return convert

    def change(self, obj: Any, methods: tuple[str, ...] = ()) -> Any:
        """Record that elements are added, removed or reordered, if the object is a container."""
        variables = self._container(obj, methods)
        if variables is not None:
            self._record(variables.structure(), True)
        return obj

    def change_by(self, obj: Any, operand: Any) -> Any:
        """Record `obj += operand`, or another operator. Return the operand."""
        self.change(obj, _OPERATORS)
        return operand


def _copies_deeply(caller: CodeType, method: str) -> bool:
    """Whether `deepcopy` or pickle has asked for a state. Pickle has no frames, so its caller's names must tell."""
    if caller.co_name == "deepcopy":
        return True
    return "dumps" in caller.co_names and method not in caller.co_names


def _from_start(obj: Any, index: Any) -> Any:
    """The index of a list's element, counted from the beginning."""
    if isinstance(index, int) and index < 0 and isinstance(obj, list):
        return index + list.__len__(obj)  # the `__len__` of a subclass may take a lock that the thread holds
    return index
