"""Read a solution's objects without running its code: no property, `__iter__`, `__eq__`, `__hash__` or `__repr__`."""

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from enum import Enum
from types import GetSetDescriptorType, MemberDescriptorType, SimpleNamespace
from typing import Any, Literal

from labwatch.state.values import (
    PRESENT,
    Deque,
    FrozenDict,
    FrozenMembers,
    Members,
    Object,
    Opaque,
    Tuple,
    Value,
    value_text,
)

Shape = Literal["plain", "list", "dict", "set", "object", "opaque"]
_Namespace = Mapping[str, Any]  # the `__dict__` of a class

# Values beyond these limits are recorded as Opaque. Both numbers are guesses.
MAX_DEPTH = 6  # levels of values inside each other
MAX_KEYS = 1000  # A dict or set needs a limit, because each of its changes compares all of its keys.

PLAIN = (type(None), bool, int, float, str, bytes)
_CONTAINERS: dict[type, tuple[Shape, type]] = {  # with the class of their copies
    list: ("list", tuple),
    deque: ("list", Deque),
    tuple: ("list", Tuple),
    dict: ("dict", dict),
    frozendict: ("dict", FrozenDict),
    set: ("set", Members),
    frozenset: ("set", FrozenMembers),
}


class Inspector:
    """Reads values. `is_own` tells whether the module with a given name belongs to the solution."""

    def __init__(self, is_own: Callable[[str], bool]) -> None:
        self._is_own = is_own
        self._classes: dict[int, _Class] = {}  # by id, because a metaclass may define `__hash__`

    def _class_of(self, value: object) -> _Class:
        cls = type(value)
        return self._classes.get(id(cls)) or self._classes.setdefault(id(cls), _Class(cls, self._is_own))

    def shape(self, value: object) -> Shape:
        cls = self._class_of(value)
        if cls.shape in ("dict", "set") and cls.container.__len__(value) > MAX_KEYS:
            return "opaque"
        return cls.shape

    def length(self, container: object) -> int:
        return self._class_of(container).container.__len__(container)  # type: ignore[no-any-return]

    def items(self, value: object, start: int = 0) -> list[Any]:
        """Return the items of a list from an index on, or the members of a set."""
        container = self._class_of(value).container
        if container is list:
            return list.__getitem__(value, slice(start, None))  # type: ignore[call-overload,no-any-return]
        return list(container.__iter__(value))[start:]

    def pairs(self, value: Any) -> list[tuple[Any, Any]]:
        """Return the keys and values of a dict, or each member of a set with None."""
        cls = self._class_of(value)
        if cls.shape == "dict":
            return list(cls.container.items(value))
        return [(member, None) for member in self.items(value)]

    def attributes(self, value: object) -> dict[str, Any]:
        """Return an object's attributes, and the lists, dicts and sets that it inherits from the solution's classes."""
        cls = self._class_of(value)
        if not (cls.slots or cls.shared):
            return cls.dict_of(value)
        found = dict(cls.shared)
        for name, slot in cls.slots.items():
            try:
                found[name] = slot(value)
            except AttributeError:  # not set yet
                continue
        return found | cls.dict_of(value)

    def has_method(self, value: object, name: str) -> bool:
        """Whether the solution's classes define a method for a value; without a `name`, any capitalized one."""
        methods = self._class_of(value).methods
        return name in methods if name else any(method[:1].isupper() for method in methods)

    def is_of_class(self, value: object, name: str) -> bool:
        """Whether one of an object's `attributes` is inherited."""
        cls = self._class_of(value)
        return name in cls.shared and name not in cls.dict_of(value)

    def leaf(self, value: Any) -> Value:
        """Copy a value without its contents."""
        cls = self._class_of(value)
        if cls.shape == "plain":
            return value  # type: ignore[no-any-return]
        if cls.is_enum:
            return Opaque(f"{cls.name}.{cls.dict_of(value).get('_name_')}")
        if type(value) is sentinel:
            return Opaque(value.__name__)
        if cls.shape in ("dict", "set") and self.shape(value) == "opaque":
            return Opaque(f"<{cls.name} of more than {MAX_KEYS} items>")
        return Opaque(f"<{cls.name}>")

    def key(self, value: object) -> Any:
        """Copy a key of a dict, or a member of a set. The result is hashable, and differs for different keys."""
        cls = self._class_of(value)
        if cls.container is tuple:
            return Tuple(map(self.key, self.items(value)))
        if cls.shape == "plain" or cls.is_enum or type(value) is sentinel:
            return self.leaf(value)
        return _ObjectKey(value_text(self.copy(value, 2)), id(value))

    def copy(self, value: object, depth: int = MAX_DEPTH) -> Value:
        """Copy a value with its contents, down to a depth."""
        match self.shape(value) if depth else "opaque":
            case "list":
                return self.like(value, (self.copy(item, depth - 1) for item in self.items(value)))
            case "dict":
                return self.like(value, {self.key(key): self.copy(part, depth - 1) for key, part in self.pairs(value)})
            case "set":
                return self.like(value, dict.fromkeys(map(self.key, self.items(value)), PRESENT))
            case "object":
                fields = self.attributes(value).items()
                return Object(self.name(value), {name: self.copy(part, depth - 1) for name, part in fields})
        return self.leaf(value)

    def like(self, container: object, parts: Iterable[Any]) -> Value:
        """Return the copy of a container, given the copies of its parts."""
        _, cls = _CONTAINERS[self._class_of(container).container]
        copy: Value = cls(parts)
        return copy

    def name(self, value: object) -> str:
        """The name of a value's class."""
        return self._class_of(value).name


class _ObjectKey(Opaque):
    """An object as a key. Two objects that look the same are different keys."""

    __slots__ = ("_identity",)
    _identity: int

    def __init__(self, text: str, identity: int) -> None:
        super().__init__(text)
        object.__setattr__(self, "_identity", identity)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _ObjectKey) and other._identity == self._identity

    def __hash__(self) -> int:
        return self._identity


class _Class:
    """How to read the instances of a class."""

    def __init__(self, cls: type, is_own: Callable[[str], bool]) -> None:
        # A metaclass may run the solution's code in `cls.__mro__` or `==`. Hence the descriptors of `type`, and `is`.
        self._cls = cls  # so that no other class gets its id
        bases: tuple[type, ...] = type.__dict__["__mro__"].__get__(cls)
        namespaces = [type.__dict__["__dict__"].__get__(base) for base in bases]
        solution_namespaces = [namespace for namespace in namespaces if is_own(_module_name(namespace))]

        self.name: str = type.__dict__["__name__"].__get__(cls)
        self.methods: set[str] = set()
        for namespace in solution_namespaces:
            self.methods.update(name for name, value in namespace.items() if callable(value))
        self.is_enum = any(base is Enum for base in bases)
        self.container: Any = _container_among(bases)
        self.shared = _shared_containers(solution_namespaces)
        self.slots = _slot_getters(namespaces)
        self.dict_of = _dict_getter(namespaces)

        is_dataclass = any("__dataclass_fields__" in namespace for namespace in namespaces)
        is_data = bool(solution_namespaces) or cls is SimpleNamespace or is_dataclass
        is_for_threads = any(_module_name(namespace) in ("threading", "queue") for namespace in namespaces)
        tuple_fields = _named_tuple_fields(namespaces) if self.container is tuple else None
        self.shape: Shape = "opaque"
        if any(cls is plain for plain in PLAIN):
            self.shape = "plain"
        elif tuple_fields:
            self.shape = "object"
            self.slots = {name: _item_getter(index) for index, name in enumerate(tuple_fields)}
            self.shared = {}
        elif self.container is not None:
            self.shape, _ = _CONTAINERS[self.container]
        elif is_data and not self.is_enum and not is_for_threads:
            self.shape = "object"


def _module_name(namespace: _Namespace) -> str:
    name = namespace.get("__module__")
    return name if type(name) is str else ""


def _container_among(bases: tuple[type, ...]) -> type | None:
    for base in bases:
        if any(base is container for container in _CONTAINERS):
            return base
    return None


def _shared_containers(namespaces: list[_Namespace]) -> dict[str, Any]:
    """The class attributes that are mutable containers, which all instances share."""
    containers = {}
    for namespace in reversed(namespaces):  # a subclass overrides its bases
        for name, value in namespace.items():
            is_mutable = any(type(value) is kind for kind in (list, dict, set, deque))
            if not name.startswith("__") and is_mutable:
                containers[name] = value
    return containers


def _slot_getters(namespaces: list[_Namespace]) -> dict[str, Callable[[object], Any]]:
    getters: dict[str, Callable[[object], Any]] = {}
    for namespace in namespaces[:-1]:  # without `object`
        for name, value in namespace.items():
            if type(value) is MemberDescriptorType and not name.startswith("__"):
                getters[name] = value.__get__
    return getters


def _dict_getter(namespaces: list[_Namespace]) -> Callable[[object], dict[str, Any]]:
    """A function that returns an instance's `__dict__`, or an empty dict if it has none."""
    for namespace in namespaces:
        descriptor = namespace.get("__dict__")
        if type(descriptor) is GetSetDescriptorType or type(descriptor) is MemberDescriptorType:
            return descriptor.__get__
    return lambda _: {}


def _named_tuple_fields(namespaces: list[_Namespace]) -> Any:
    for namespace in namespaces:
        if "_fields" in namespace:
            return namespace["_fields"]
    return None


def _item_getter(index: int) -> Callable[[Any], Any]:
    return lambda items: tuple.__getitem__(items, index)
