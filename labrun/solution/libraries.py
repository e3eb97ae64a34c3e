"""Give each trial a new copy of the libraries that keep state for the whole program, such as loguru.

The solution is executed again for each trial. A library that stayed would get one more log file or handler each time.
A library with such state can be recognized: while it is imported, it registers a function with `atexit` that cleans up.
"""

import atexit
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path
from types import ModuleType
from typing import Any

__tracebackhide__ = True


@contextmanager
def own_libraries(is_solution: Callable[[Path], bool]) -> Iterator[None]:
    """At the end, call the exit functions of the libraries that were first imported meanwhile, and forget them."""
    before, register = set(sys.modules), atexit.register
    exits: list[tuple[str, Callable[..., object], tuple[Any, ...], dict[str, Any]]] = []

    def note(function: Callable[..., object], /, *args: Any, **kwargs: Any) -> Any:
        caller = sys._getframe(1)
        package = _package_of(str(caller.f_globals.get("__name__")))
        if caller.f_code.co_name == "<module>" and package not in before and package not in sys.stdlib_module_names:
            exits.append((package, function, args, kwargs))
        return register(function, *args, **kwargs)

    vars(atexit)["register"] = note
    try:
        yield
    finally:
        vars(atexit)["register"] = register
        libraries = _reloadable_libraries(before, is_solution) if exits else {}
        for package, function, args, kwargs in reversed(exits):
            if package in libraries:
                atexit.unregister(function)
                with suppress(Exception):  # as at exit, an error changes no result
                    function(*args, **kwargs)
        _forget({package for package, *_ in exits}.intersection(libraries), libraries)


def _reloadable_libraries(
    before: Collection[str], is_solution: Callable[[Path], bool]
) -> dict[str, dict[str, ModuleType]]:
    """Return the modules of each new library, by name. A library with compiled modules cannot be imported twice."""
    packages: dict[str, dict[str, ModuleType]] = {}
    for name, module in list(sys.modules.items()):
        package = _package_of(name)
        if package not in before and package not in sys.stdlib_module_names and isinstance(module, ModuleType):
            packages.setdefault(package, {})[name] = module

    def is_reloadable(module: ModuleType) -> bool:
        file = vars(module).get("__file__")
        return file is None or not (file.endswith(tuple(EXTENSION_SUFFIXES)) or is_solution(Path(file)))

    return {package: modules for package, modules in packages.items() if all(map(is_reloadable, modules.values()))}


def _forget(packages: set[str], libraries: dict[str, dict[str, ModuleType]]) -> None:
    """Remove the packages from `sys.modules`, and also the other libraries that hold their objects."""
    while packages:
        for package in packages:
            for name in libraries.pop(package):
                sys.modules.pop(name, None)
        packages = {other for other, modules in libraries.items() if packages & _packages_used_by(modules.values())}


def _packages_used_by(modules: Collection[ModuleType]) -> set[str]:
    """Return the packages that the global variables of these modules come from."""
    values = (value for module in modules for value in list(vars(module).values()))
    return {_package_of(v.__name__ if isinstance(v, ModuleType) else str(type(v).__module__)) for v in values}


def _package_of(module: str) -> str:
    return module.partition(".")[0]
