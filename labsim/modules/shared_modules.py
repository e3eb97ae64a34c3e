"""Modules without state, which a process executes once for all its worlds.

Executing a module for each world takes time, and Python must then specialise its code for the new classes. A process
has only one open world. So one copy of a module is enough if its global names, such as `threading` and `time`, refer to
the modules of the open world. Between worlds, they refer to the modules of the process.

A module can be shared if it changes none of its own variables, and if its top level uses the other modules of a world
only in plain `import` statements: a lock or `from time import sleep` there would belong to the first world. It
must not use `lazy import` either, because the first use of such a name assigns to the module.

The next world executes all shared modules again if a program has assigned to one of them or to one of their classes, or
if one of them has a class, base class or function from a module that is not shared.
"""

import builtins
import operator
import sys
from collections.abc import Callable, Collection, Mapping
from types import ModuleType
from typing import Any, ClassVar

_ADDED_BY_PYTHON = frozenset({"__annotations__", "__init__", "__slotnames__"})  # to a class, at its first use

_known: dict[str, tuple[ModuleType, dict[str, str]]] = {}
"""By path: the module, and the name of the world's module that each of its variables refers to."""


class SharedModules:
    """The shared modules in one world."""

    builtins: ClassVar[dict[str, Any]] = {}  # of all shared modules, with the `__import__` of the open world

    def __init__(self, names: Collection[str]) -> None:
        self.names = names
        self._self_contained = True
        self._paths: list[str] = []
        self._namespaces: list[tuple[Mapping[str, Any], list[object]]] = []  # of modules and classes, with their values

    def find(self, path: str) -> ModuleType | None:
        """Return the module that an earlier world has executed, or None."""
        return _known[path][0] if path in _known else None

    def add(self, path: str, module: ModuleType, modules_of_world: Mapping[str, ModuleType]) -> None:
        """Keep a module that this world has just executed for later worlds."""
        names = {id(other): name for name, other in modules_of_world.items()}
        _known[path] = module, {key: names[id(value)] for key, value in vars(module).items() if id(value) in names}
        for value in filter(callable, vars(module).values()):
            origins = {getattr(each, "__module__", None) for each in getattr(value, "__mro__", [value])}
            if origins.intersection(modules_of_world).difference(self.names):
                self._self_contained = False

    def bind(self, path: str, import_module: Callable[[str], ModuleType]) -> None:
        """Let a module's variables refer to the modules of this world."""
        module, imports = _known[path]
        self._paths.append(path)
        vars(module).update({variable: import_module(name) for variable, name in imports.items()})
        classes = [c for c in vars(module).values() if isinstance(c, type) and c.__module__ == module.__name__]
        self._namespaces += [(names, list(names.values())) for names in map(vars, [module, *classes])]

    def release(self) -> None:
        """Let the modules refer to those of the process. Forget all of them if they cannot be used again."""
        for path in self._paths:
            if path.endswith("__init__.py"):
                _forget_submodules(*_known[path])
        reusable = self._self_contained and all(_is_unchanged(*namespace) for namespace in self._namespaces)
        self.builtins.update(vars(builtins))
        for module, imports in map(_known.__getitem__, self._paths):
            vars(module).update({variable: sys.modules.get(name) for variable, name in imports.items()})
        if not reusable:
            _known.clear()


def _forget_submodules(package: ModuleType, imports: Collection[str]) -> None:
    """Remove the attributes that a package has got from later imports of its submodules. Each world sets its own."""
    for name, value in list(vars(package).items()):
        if name not in imports and type(value) is ModuleType and value.__name__ == f"{package.__name__}.{name}":
            delattr(package, name)


def _is_unchanged(names: Mapping[str, Any], values: list[object]) -> bool:
    if len(names) < len(values) or not all(map(operator.is_, names.values(), values)):
        return False  # a name was deleted, or has another value
    return len(names) == len(values) or _ADDED_BY_PYTHON.issuperset(list(names)[len(values) :])
