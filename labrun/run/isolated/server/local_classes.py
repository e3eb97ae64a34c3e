"""Find the class of a received message in the receiver's process, by its module and name.

A function may define a message class anew in each call, such as `@dataclass class Args` in a method. The process that
sends such a message has the class, and the one that receives it does not. Both run the same solution, so the receiver
executes the class statement again, without its function.
"""

import __future__

import ast
import contextlib
import importlib.util
import sys
from collections.abc import Callable, Container, Iterator
from operator import attrgetter
from pathlib import Path
from types import ModuleType

from labrun.solution import pinned_files


def find_class(
    import_module: Callable[[str], ModuleType], module: str, qualname: str, ignore: Container[type] = ()
) -> type | None:
    """Find or create a class, or return None. The classes in `ignore` belong to other servers."""
    with contextlib.suppress(ImportError, AttributeError):  # a class that a function creates may name a wrong module
        found = attrgetter(qualname)(import_module(module))
        if isinstance(found, type):
            return found
    for cls in reversed(list(all_classes())):  # the newest first
        if (cls.__module__, cls.__qualname__) == (module, qualname) and cls not in ignore:
            return cls
    return create_local_class(sys.modules[module], qualname) if module in sys.modules else None


def describe_missing_class(svc_meth: str, module: str, qualname: str, server: int) -> str:
    """Return the message for a class that `find_class` has not found."""
    return (
        f"labrpc: {svc_meth} was called with an object of the class {qualname} of {module}, which server {server} "
        "cannot find: with a process for each server, define message classes at the top of a module"
    )


def all_classes(base: type = object) -> Iterator[type]:
    """Yield the classes of this process."""
    subclasses: list[type] = type.__subclasses__(base)
    for subclass in subclasses:
        yield subclass
        yield from all_classes(subclass)


def create_local_class(module: ModuleType, qualname: str) -> type | None:
    """Create the class with a name such as `Raft.ask.<locals>.Args`, or return None if its statement cannot run alone.

    It may refer to the function's other classes, but not to its variables.
    """
    file = str(module.__file__)
    *path, name = qualname.replace(".<locals>", "").split(".")
    try:
        nodes: list[ast.AST] = [ast.parse(importlib.util.decode_source(pinned_files.read(Path(file))))]
    except OSError, SyntaxError, ValueError:
        return None
    for part in path:  # several functions may have the same name
        nodes = [found for node in nodes for found in ast.walk(node) if getattr(found, "name", "") == part]
    scope = {key: value for key, value in vars(module).items() if key != name}
    has_text_annotations = scope.get("annotations") is __future__.annotations
    flags = __future__.annotations.compiler_flag if has_text_annotations else 0
    for statement in (found for node in nodes for found in ast.walk(node) if isinstance(found, ast.ClassDef)):
        with contextlib.suppress(Exception):  # it needs a variable of the function
            exec(compile(ast.Module([statement], []), file, "exec", flags, dont_inherit=True), scope)
    created = scope.get(name)
    return created if isinstance(created, type) else None
