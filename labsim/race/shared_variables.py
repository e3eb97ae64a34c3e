"""The variables that threads may share, found by the object that holds them.

An attribute is a variable, and so is a variable that functions share. A list has a variable for each element, and one
for its length and order. A dict, a set or a deque is one variable.

The variables of an object are forgotten when the object dies, because a new object may get its address.
"""

import sys
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from types import FunctionType, MemberDescriptorType, ModuleType
from typing import Any

from labsim.race.access_history import Access, Variable

CONTAINERS = (list, dict, set, deque, bytearray)


class Activation:
    """A call of a function whose variables inner functions use. The race detector treats them as its attributes."""

    __slots__ = ("__weakref__", "function")

    def __init__(self, function: str) -> None:
        self.function = function


class BlockHistory(Variable):
    """The reads of a block of `labsim.race.deep_reads`. They count for all objects that follow this history."""

    __slots__ = ("is_followed_by_all",)

    def __init__(self) -> None:
        super().__init__(lambda: None)
        self.is_followed_by_all = False  # of the block's objects


class Variables:
    """The variables of a dict, a set or a deque: `whole` alone. Other objects also have variables for their parts."""

    def __init__(self, find_object: Callable[[], object]) -> None:
        self.find_object = find_object
        self.whole = Variable(find_object)  # for other objects: the parts that have no variable of their own yet
        self.parts: dict[Any, Variable] = {}
        self.block_history: BlockHistory | None = None  # has reads that these variables lack
        self._known_reads: Sequence[Access] = ()  # in that history, which the variables have already

    def follow(self, block_history: BlockHistory) -> None:
        """Let the reads that a block records from now on count as reads of all these variables."""
        self.block_history, self._known_reads = block_history, block_history.reads

    def catch_up(self) -> None:
        """Copy the reads that the block has recorded since `follow`, and stop following it."""
        if self.block_history is not None:
            for read in self.block_history.reads:
                if read not in self._known_reads:
                    for variable in self.all():
                        variable.record_read(read)
            self.block_history.is_followed_by_all = False
            self.block_history = None

    def part(self, key: object) -> Iterable[Variable]:
        """The variables of an element or an attribute."""
        return (self.whole,)

    def all(self) -> Iterable[Variable]:
        return (self.whole, *self.parts.values())

    def length(self) -> Iterable[Variable]:
        return (self.whole,)

    def structure(self) -> Iterable[Variable]:
        """The variables that are written when elements are added, removed or reordered."""
        return self.all()


class ListVariables(Variables):
    """The variables of a list: one for its length, and one for each element."""

    def __init__(self, find_object: Callable[[], object]) -> None:
        super().__init__(find_object)
        self._length = Variable(find_object)

    def part(self, key: object) -> Iterable[Variable]:
        if not isinstance(key, int):
            return self.all()
        variable = self.parts.get(key)
        if variable is None:
            variable = self.parts[key] = self.whole.copy()
        return (variable,)

    def length(self) -> Iterable[Variable]:
        return (self._length,)

    def structure(self) -> Iterable[Variable]:
        variables = (self._length, *self.all())
        self.parts.clear()
        return variables


class Attributes(Variables):
    """The attributes of an object, a class, a module or an Activation. The object's `__dict__` has the same ones."""

    def __init__(self, find_object: Callable[[], object], of_class: Callable[[type], dict[str, object]]) -> None:
        super().__init__(find_object)
        self._of_class = of_class  # returns the attributes that objects find in a class

    def part(self, key: object) -> Iterable[Variable]:
        obj, name = self.find_object(), str(key)
        if _has_setter(self._of_class(type(obj)).get(name)):  # `obj.name` is no variable, but `obj.__dict__[name]` is
            return (self.parts.setdefault((name,), self.whole.copy(name)),)
        variable = self.parts.get(name) or self.new_attribute(obj, name, False)
        return (variable,) if variable is not None else ()

    def new_attribute(self, obj: object, name: str, is_write: bool) -> Variable | None:
        """The variable of an attribute that has not been accessed, or None if the attribute is no variable."""
        if not self._is_variable(obj, name, is_write):
            return None
        self.parts[name] = self.whole.copy(name)
        return self.parts[name]

    def _is_variable(self, obj: object, name: str, is_write: bool) -> bool:
        if isinstance(obj, Activation):
            return True
        if isinstance(obj, (type, ModuleType)):
            return is_write or _is_data(vars(obj).get(name))
        in_class = self._of_class(type(obj)).get(name, _MISSING)  # the program may have changed the object's class
        if isinstance(in_class, MemberDescriptorType):  # of __slots__
            return True
        if _has_setter(in_class):
            return False
        return is_write or name in getattr(obj, "__dict__", ()) or (in_class is not _MISSING and _is_data(in_class))


_MISSING = object()


def _has_setter(in_class: object) -> bool:
    """Whether an attribute of a class is a property or the like: code that may take a lock runs at each access."""
    return hasattr(type(in_class), "__set__") and not isinstance(in_class, MemberDescriptorType)


def _is_data(value: object) -> bool:
    """Whether an attribute of a class or a module is a variable, and no function, class, module or property."""
    return not (callable(value) or isinstance(value, ModuleType) or hasattr(type(value), "__get__"))


def _attributes_of_class(cls: type) -> dict[str, object]:
    """What instances find in the class and its bases."""
    return {name: value for base in reversed(cls.__mro__) for name, value in vars(base).items()}


class SharedVariables:
    """The variables of all objects that the program has accessed."""

    def __init__(self) -> None:
        self._by_id: dict[int, Variables] = {}
        self._kept: dict[int, object] = {}  # objects without weak references, so that no new one gets their addresses
        self._forget_at = _FORGET_AT
        self._kind: Callable[[type], type[Variables] | None] = cache(_kind)  # of each of the program's classes
        self._attributes_of_class: Callable[[type], dict[str, object]] = cache(_attributes_of_class)

    def of(self, obj: object) -> Variables | None:
        """The variables of an object, or None if it has none that threads can share."""
        found = self._by_id.get(id(obj))
        if found is None:
            return self._add(obj)
        if found.block_history is not None:
            found.catch_up()
        return found

    def attribute(self, obj: object, name: str, is_write: bool) -> Variable | None:
        """The variable behind an attribute, or None if there is none: for a method, a property or a missing name."""
        variables = self._by_id.get(id(obj)) or self._add(obj)
        if not isinstance(variables, Attributes):
            return None
        if variables.block_history is not None:
            variables.catch_up()
        return variables.parts.get(name) or variables.new_attribute(obj, name, is_write)

    def _add(self, obj: object) -> Variables | None:
        cls = type(obj)
        kind = self._kind(cls)
        if kind is None:
            return None
        key = id(obj)
        find_object: Callable[[], object]
        if cls.__weakrefoffset__:
            find_object = weakref.ref(obj, lambda _: self._by_id.pop(key, None))
        else:
            find_object = partial(self._kept.get, key)
            self._keep(obj)
        variables = Attributes(find_object, self._attributes_of_class) if kind is Attributes else kind(find_object)
        self._by_id[key] = variables
        return variables

    def add_dict(self, obj: object) -> None:
        """Record accesses to the object's `__dict__` as accesses to its attributes."""
        variables, names = self.of(obj), vars(obj)
        if variables is not None and type(names) is dict:
            self._keep(names)
            self._by_id[id(names)] = variables

    def _keep(self, obj: object) -> None:
        """Keep an object alive, so that no other one gets its address."""
        self._kept[id(obj)] = obj
        if len(self._kept) >= self._forget_at:
            self._forget_unused()

    def _forget_unused(self) -> None:
        """Release the objects that nothing else refers to."""
        unused = {0: object()}  # like an object that only `_kept` refers to
        for key in list(self._kept):
            if sys.getrefcount(self._kept[key]) == sys.getrefcount(unused[0]):
                del self._kept[key], self._by_id[key]
        self._forget_at = max(_FORGET_AT, 2 * len(self._kept))

    def objects(self) -> Iterator[object]:
        """The objects that have variables; None for one that has died."""
        return (variables.find_object() for variables in list(self._by_id.values()))

    def attributes_of(self, obj: object) -> dict[str, Any]:
        """The values of an object's own attributes."""
        attributes: dict[str, Any] | None = getattr(obj, "__dict__", None)
        if attributes is None:
            of_class = self._attributes_of_class(type(obj)).items()
            slots = (name for name, value in of_class if isinstance(value, MemberDescriptorType) and hasattr(obj, name))
            attributes = {name: getattr(obj, name) for name in slots}
        return attributes


_FORGET_AT = 1000  # how many objects are kept before the unused ones are released


def _kind(cls: type) -> type[Variables] | None:
    if issubclass(cls, list):
        return ListVariables
    if issubclass(cls, CONTAINERS):
        return Variables
    if cls is super or isinstance(cls.__getattribute__, FunctionType):
        return None  # the first only finds what classes hold; the second may take a lock
    if hasattr(cls, "_local__impl") or getattr(vars(cls).get("__dataclass_params__"), "frozen", False):
        return None  # the first is a threading.local
    has_attributes = cls.__dictoffset__ or any(
        isinstance(v, MemberDescriptorType) for v in _attributes_of_class(cls).values()
    )
    return Attributes if has_attributes else None
