"""Create the message classes that a function defines anew in each call, such as `@dataclass class Args` in a method.

The process that sends such a message has the class, and the one that receives it does not. Both run the same solution,
so the receiver executes the class statement again, without its function.
"""

from __future__ import annotations
import __future__

import ast
import contextlib
import importlib.util
from pathlib import Path
from types import ModuleType

REMEDY = "with a process for each server, define message classes at the top of a module"
"""The end of the message for a class that the receiver can neither find nor create."""


def create_local_class(module: ModuleType, qualname: str) -> type | None:
    """Create the class with a name such as `Raft.ask.<locals>.Args`, or return None if its statement cannot run alone.

    It may refer to the function's other classes, but not to its variables.
    """
    file = str(module.__file__)
    *path, name = qualname.replace(".<locals>", "").split(".")
    try:
        nodes: list[ast.AST] = [ast.parse(importlib.util.decode_source(Path(file).read_bytes()))]
    except (OSError, SyntaxError, ValueError):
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
