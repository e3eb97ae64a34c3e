"""Find variables that the servers of a solution share in one process, but not in processes of their own.

`shared` reads the source and runs nothing. It names globals of modules and attributes of classes that a function
certainly changes, and default arguments that can change. All servers certainly share these objects. It misses some ways
to change them. Whether each server was meant to have its own is for the reader to decide.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from typing import NamedTuple

from labrun.sanitize import shown
from labrun.solution.locate import Solution

MOST = 5  # that are named
MAKERS = frozenset({"list", "dict", "set", "bytearray", "defaultdict", "deque", "Counter", "OrderedDict"})
CHANGING = frozenset(
    {"append", "appendleft", "add", "update", "extend", "insert", "remove", "discard", "pop", "popleft", "popitem"}
    | {"clear", "setdefault", "sort", "reverse"}
)
Function = ast.FunctionDef | ast.AsyncFunctionDef
Named = tuple[int, str]  # a line, and what is shared there


def shared(solution: Solution) -> list[str]:
    """Lines such as "raft.py:7: the global votes, changed in Raft.RequestVote (line 80)", at most five."""
    files = sorted(solution.root.rglob("*.py")) if solution.package else [solution.file]
    found: list[str] = []
    for file in files:
        try:
            module = ast.parse(file.read_bytes())
        except (OSError, SyntaxError, ValueError, RecursionError, MemoryError):
            continue  # it has failed to load, and said so
        found += [f"{shown(file.name)}:{line}: {what}" for line, what in sorted(_in_module(module).values())]
    return found[:MOST]


def _in_module(module: ast.Module) -> dict[str, Named]:
    """The state that servers share, by name, with one place where it is changed."""
    classes = [node for node in module.body if isinstance(node, ast.ClassDef)]
    values = _assigned(module.body, "")  # of the globals and of the attributes of classes
    for cls in classes:
        values |= _assigned(cls.body, f"{cls.name}.")
    functions = list(_functions(module, ""))
    changes = [(change, where) for function, where in functions for change in _changes(function, where)]
    # A server that sets an attribute of `self` has its own from then on.
    own = {change.name for change, _ in changes if change.of_server and change.sets}
    found: dict[str, Named] = {}
    for function, where in functions:
        found |= _defaults(function, where)
    for (name, line, sets, of_server), where in changes:
        if name in values and not (of_server and name in own) and (sets or _is_mutable(values[name])):
            is_global = "." not in name
            what = f"the global {name}, changed" if is_global else f"{name}, {'set' if sets else 'changed'}"
            found.setdefault(name, (values[name].lineno, f"{what} in {where} (line {line})"))
    return found


def _functions(node: ast.AST, prefix: str) -> Iterator[tuple[Function, str]]:
    """All functions in a module or a class, with their qualified names; not those within functions."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, Function):
            yield child, prefix + child.name
        elif isinstance(child, ast.ClassDef):
            yield from _functions(child, f"{prefix}{child.name}.")


class _Change(NamedTuple):
    name: str  # such as votes, or Raft.log
    line: int
    sets: bool  # instead of changing the object in place
    of_server: bool  # whether the function calls it self.log


def _changes(function: Function, where: str) -> Iterator[_Change]:
    """The variables that a function changes, without its local ones."""
    nodes = list(ast.walk(function))
    declared = {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
    local = {node.arg for node in nodes if isinstance(node, ast.arg)} | {
        node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)
    }
    for node in nodes:
        match node:
            case ast.Name(ctx=ast.Store()) | ast.Attribute(ctx=ast.Store()):
                changed, sets = node, True
            case ast.Subscript(changed, ctx=ast.Store() | ast.Del()):  # x[0] = 1, del x[0], and x[0] += 1
                sets = False
            case ast.Call(ast.Attribute(changed, method)) if method in CHANGING:  # x.append(1)
                sets = False
            case _:
                continue
        match changed:
            case ast.Name(name, lineno=line) if name in declared or name not in local:
                yield _Change(name, line, sets, False)
            case ast.Attribute(ast.Name(owner), name, lineno=line):
                cls = where.partition(".")[0] if owner in ("self", "cls") else owner
                yield _Change(f"{cls}.{name}", line, sets, owner == "self")


def _defaults(function: Function, where: str) -> dict[str, Named]:
    """The default arguments that all calls share."""
    arguments = function.args
    positional = [*arguments.posonlyargs, *arguments.args]
    pairs = list(zip(positional[len(positional) - len(arguments.defaults) :], arguments.defaults, strict=True))
    pairs += [(arg, value) for arg, value in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True) if value]
    return {
        f"{where}({arg.arg})": (value.lineno, f"the default of {where}'s argument {arg.arg}, one object for all calls")
        for arg, value in pairs
        if _is_mutable(value)
    }


def _assigned(body: list[ast.stmt], prefix: str) -> dict[str, ast.expr]:
    """The variables of a module or a class, with their values."""
    found = {}
    for node in body:
        targets = node.targets if isinstance(node, ast.Assign) else [getattr(node, "target", None)]
        for target in targets:
            if isinstance(target, ast.Name) and (value := getattr(node, "value", None)) is not None:
                found[prefix + target.id] = value
    return found


def _is_mutable(value: ast.expr) -> bool:
    if isinstance(value, ast.Call):
        name = value.func.id if isinstance(value.func, ast.Name) else getattr(value.func, "attr", "")
        return name in MAKERS
    if isinstance(value, ast.BinOp):  # [0] * 7
        return _is_mutable(value.left) or _is_mutable(value.right)
    return isinstance(value, (ast.List, ast.Dict, ast.Set, ast.ListComp, ast.DictComp, ast.SetComp))
