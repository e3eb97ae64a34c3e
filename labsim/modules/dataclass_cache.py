"""A cache of the code that `dataclasses` and `annotationlib` generate, shared by all simulated worlds of a process.

Each world executes its program's modules again. Much of that time would go into compiling the same few lines again:
`dataclasses` generates source code for the methods of each class, and `annotationlib` compiles each quoted annotation
(with `from __future__ import annotations`, all of them).
"""

import annotationlib
import ast
import dataclasses
import functools
from collections.abc import Iterator
from typing import Any

MOST = 100  # classes in a file, and lines in a class, that `prepare` looks at; without a limit, a file could take hours


def install() -> None:
    """Use the cache in `dataclasses` and `annotationlib`: give them functions that hide the built-in ones."""
    vars(dataclasses)["exec"] = _exec
    vars(annotationlib)["compile"] = _compile


def uninstall() -> None:
    """Show the built-in functions again. The entries stay for the next `install`."""
    del vars(dataclasses)["exec"], vars(annotationlib)["compile"]


_compile = functools.lru_cache(maxsize=4096)(functools.partial(compile, dont_inherit=True))


def _exec(source: str, globals: dict[str, Any], locals: dict[str, Any]) -> None:
    exec(_compile(source, "<string>", "exec"), globals, locals)


def prepare(source: bytes) -> None:
    """Compile what `dataclasses` will generate for a file's classes, without executing any of the file's code.

    It reads only names and constants. All other generated code is compiled when the file is executed.
    """
    classes = [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.ClassDef)]
    for cls in classes[:MOST]:
        options = dict(map(_call, cls.decorator_list)).get("dataclass")
        if options is not None and len(cls.body) <= MOST:
            dataclasses.make_dataclass("C", _fields(cls), **options)


def _fields(cls: ast.ClassDef) -> Iterator[tuple[str, str, Any]]:
    for node in cls.body:
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name):
            name, options = _call(node.value)
            if name != "field":
                options = {} if node.value is None else {"default": None}
            elif "default_factory" in options:
                options["default_factory"] = list
            yield node.target.id, ast.unparse(node.annotation), dataclasses.field(**options)


def _call(node: ast.expr | None) -> tuple[str, dict[str, Any]]:
    """The last name in `f`, `m.f` or `m.f(a=1, b=x)`, and the named arguments: constants, and None for all others."""
    arguments = {}
    if isinstance(node, ast.Call):
        arguments = {
            k.arg: k.value.value if isinstance(k.value, ast.Constant) else None for k in node.keywords if k.arg
        }
        node = node.func
    return getattr(node, "attr", getattr(node, "id", "")), arguments
