"""Find variables that the servers of a solution share in one process, but not in processes of their own.

`shared` reads the source and runs nothing. It names globals of modules and attributes of classes that a function
certainly changes, and default arguments that can change. All servers certainly share these objects. It misses some ways
to change them. Whether each server was meant to have its own is for the reader to decide. It also names a
random generator whose seed is the same in every process.

Many shared variables are harmless: a counter that is only printed, a default `[]` that stays empty. A variable is
*used* if its changes may affect a server. Only these are worth naming while nothing suggests that sharing matters.
"""

import ast
import re
from collections.abc import Iterator
from typing import NamedTuple, TypeGuard

from labrun.solution.locate import Solution
from labwatch.source.code import CHANGING_METHODS
from labwatch.stacks.source_files import name_of, read_source
from labwatch.wording import shown

MOST = 5  # that are named
MAKERS = frozenset({"list", "dict", "set", "bytearray", "defaultdict", "deque", "Counter", "OrderedDict"})
OUTPUT = re.compile(r"print|debug|trace|^_*(d?log|dbg|info|warn(ing)?|error|write)$", re.IGNORECASE)  # functions
Function = ast.FunctionDef | ast.AsyncFunctionDef


class _Shared(NamedTuple):
    line: int
    description: str
    is_used: bool


def shared(solution: Solution, *, only_used: bool = False) -> list[str]:
    """Lines such as "raft.py:7: the global votes, changed in Raft.RequestVote (line 80)", at most five."""
    found: list[str] = []
    for file in solution.modules():
        module = read_source(str(file)).tree
        variables = [v for v in sorted(_in_module(module).values()) if v.is_used or not only_used]
        variables += _seeded_generators(module)
        found += [f"{shown(file.name)}:{v.line}: {v.description}" for v in variables]
    return found[:MOST]


def _in_module(module: ast.Module) -> dict[str, _Shared]:
    """The state that servers share, by name, with one place where it is changed."""
    classes = [node for node in module.body if isinstance(node, ast.ClassDef)]
    values = _assigned(module.body, "")  # of the globals and of the attributes of classes
    for cls in classes:
        values |= _assigned(cls.body, f"{cls.name}.")
    functions = list(_functions(module, ""))
    changes = [(change, where) for function, where in functions for change in _changes(function, where)]
    # A server that sets an attribute of `self` has its own from then on.
    own = {change.name for change, _ in changes if change.of_server and change.sets}
    changed_in_place = {_last_name(change.name) for change, _ in changes if not change.sets}
    found: dict[str, _Shared] = {}
    for function, where in functions:
        found |= _defaults(function, where, changed_in_place)
    for (name, line, sets, of_server), where in changes:
        is_new = name in values and name not in found
        if is_new and not (of_server and name in own) and (sets or _is_mutable(values[name])):
            is_global = "." not in name
            what = f"the global {name}, changed" if is_global else f"{name}, {'set' if sets else 'changed'}"
            description = f"{what} in {where} (line {line})"
            found[name] = _Shared(values[name].lineno, description, _is_read(name, functions))
    return found


def _seeded_generators(module: ast.Module) -> Iterator[_Shared]:
    """The random generators that servers draw from in turn, but that give each process the same numbers."""
    values = _assigned(module.body, "")
    calls = [value for value in values.values() if _is_call_of(value, "random.Random", "Random")]
    # A call under a condition, such as `if DEBUG`, may never run.
    seedings = []
    for body in (module.body, *(function.body for function, _ in _functions(module, ""))):
        expressions = (statement.value for statement in body if isinstance(statement, ast.Expr))
        seedings += [value for value in expressions if _is_call_of(value, "random.seed", "seed")]

    def has_common_seed(call: ast.Call) -> bool:
        return bool(call.args) and _is_same_in_all_processes(call.args[0], values)

    if all(map(has_common_seed, seedings)):  # otherwise another seed may replace the common one
        calls += seedings
    for call in filter(has_common_seed, calls):
        effect = "gives all isolated servers and clerks the same numbers; remove the seed"
        yield _Shared(call.lineno, f"the random generator. `{shown(ast.unparse(call))}` {effect}", True)


def _is_call_of(node: ast.expr, *functions: str) -> TypeGuard[ast.Call]:
    return isinstance(node, ast.Call) and ast.unparse(node.func) in functions


def _is_same_in_all_processes(seed: ast.expr, values: dict[str, ast.expr]) -> bool:
    """Whether a seed is a constant, or the time in whole seconds. `values` has the module's globals."""
    if isinstance(seed, ast.Name):
        seed = values.get(seed.id, seed)
    match seed:
        case ast.Constant(value):
            return value is not None
        case ast.Call(ast.Name("int" | "round"), [ast.Call(clock)]):
            return name_of(clock) in ("monotonic", "perf_counter", "time", "timestamp")
    return False


def _is_read(name: str, functions: list[tuple[Function, str]]) -> bool:
    return any(_last_name(name) in _reads(function) for function, _ in functions if not OUTPUT.search(function.name))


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
    """The variables that a function changes, without its local ones. `where` is its qualified name."""
    nodes = list(ast.walk(function))
    local_names = _local_names(nodes)
    for node in nodes:
        match node:
            case ast.Name(ctx=ast.Store()) | ast.Attribute(ctx=ast.Store()):
                changed, sets = node, True
            case ast.Subscript(changed, ctx=ast.Store() | ast.Del()):  # x[0] = 1, del x[0], and x[0] += 1
                sets = False
            case ast.Call(ast.Attribute(changed, method)) if method in CHANGING_METHODS:  # x.append(1)
                sets = False
            case _:
                continue
        match changed:
            case ast.Name(name, lineno=line) if name not in local_names:
                yield _Change(name, line, sets, of_server=False)
            case ast.Attribute(ast.Name(owner), name, lineno=line):
                cls = where.partition(".")[0] if owner in ("self", "cls") else owner
                yield _Change(f"{cls}.{name}", line, sets, of_server=owner == "self")


def _local_names(nodes: list[ast.AST]) -> set[str]:
    """The parameters and the assigned names among a function's nodes, without the names that it declares `global`."""
    bound_names: set[str] = set()
    global_names: set[str] = set()
    for node in nodes:
        match node:
            case ast.arg(name) | ast.Name(name, ctx=ast.Store()):
                bound_names.add(name)
            case ast.Global(names):
                global_names.update(names)
    return bound_names - global_names


def _reads(node: ast.AST) -> Iterator[str]:
    """The variables and attributes that code reads, except to change them or to print them."""
    match node:
        case ast.Call(function) | ast.If(_, [ast.Expr(ast.Call(function))], []) if OUTPUT.search(name_of(function)):
            return  # print(x), or if x: print()
        case ast.JoinedStr():
            return
        case ast.Expr(ast.Call(ast.Attribute(_, method), arguments)) if method in CHANGING_METHODS:  # x.append(1)
            children: list[ast.AST] = list(arguments)
        case ast.Subscript(_, index, ast.Store() | ast.Del()):  # x[0] = 1
            children = [index]
        case ast.Assign([target], value):  # x[0] = x.get(0, 0) + 1
            changed = name_of(target.value if isinstance(target, ast.Subscript) else target)
            is_update = not isinstance(value, (ast.Name, ast.Attribute))
            yield from (name for name in _reads(value) if not (is_update and name == changed))
            children = [target]
        case _:
            if isinstance(node, (ast.Name, ast.Attribute)) and isinstance(node.ctx, ast.Load):
                yield name_of(node)
            children = list(ast.iter_child_nodes(node))
    for child in children:
        yield from _reads(child)


def _last_name(name: str) -> str:
    return name.rpartition(".")[2]


def _is_changed_in_place(argument: str, function: Function, changed_in_place: set[str]) -> bool:
    """Whether a function changes its argument, or an attribute has the argument's name or value and is changed."""
    names = {argument}
    for node in ast.walk(function):
        match node:
            case ast.Assign([target], ast.Name(name)) | ast.AnnAssign(target, _, ast.Name(name)) if name == argument:
                names.add(name_of(target))
            case ast.Subscript(ast.Name(name), ctx=ast.Store() | ast.Del()) if name == argument:
                return True
            case ast.Call(ast.Attribute(ast.Name(name), method)) if name == argument and method in CHANGING_METHODS:
                return True
    return not names.isdisjoint(changed_in_place)


def _defaults(function: Function, where: str, changed_in_place: set[str]) -> dict[str, _Shared]:
    """The default arguments that all calls share. `changed_in_place` has the names of attributes and globals."""
    arguments = function.args
    positional = [*arguments.posonlyargs, *arguments.args]
    pairs = list(zip(positional[len(positional) - len(arguments.defaults) :], arguments.defaults, strict=True))
    pairs += [(arg, value) for arg, value in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True) if value]
    return {
        f"{where}({arg.arg})": _Shared(
            value.lineno,
            f"the default of {where}'s argument {arg.arg}, one object for all calls",
            _is_changed_in_place(arg.arg, function, changed_in_place),
        )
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
        return name_of(value.func) in MAKERS
    if isinstance(value, ast.BinOp):  # [0] * 7
        return _is_mutable(value.left) or _is_mutable(value.right)
    return isinstance(value, (ast.List, ast.Dict, ast.Set, ast.ListComp, ast.DictComp, ast.SetComp))
