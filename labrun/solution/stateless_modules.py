"""Tell from its source whether a solution's servers might share state, which they could not do in the grader.

labrun.solution.shared_state names variables that are certainly shared. This module errs on the other side: it accepts
only modules and classes that consist of constants, and whose functions assign nothing outside their own objects.
It does not follow a class or a library through a local variable, and knows nothing of files.
"""

import ast
from collections.abc import Iterator
from pathlib import Path

from labwatch.stacks.source_files import name_of, read_source

# Functions whose results cannot change, or cannot affect a server.
HARMLESS_CALLS = frozenset(
    {"bool", "int", "float", "str", "bytes", "len", "round", "range", "frozenset", "object", "getenv", "lower", "strip"}
    | {"time", "monotonic", "perf_counter", "now", "timedelta", "compile", "Path", "SystemRandom", "Lock", "RLock"}
    | {"getLogger", "Formatter", "StreamHandler", "FileHandler", "auto", "Enum", "namedtuple", "NewType", "TypeVar"}
)
HARMLESS_WITH_CONSTANTS = frozenset({"tuple", "min", "max", "get", "field"})  # the result may contain the arguments
HARMLESS_DECORATORS = frozenset(
    {"dataclass", "property", "setter", "cached_property", "staticmethod", "classmethod", "abstractmethod", "override"}
    | {"contextmanager", "Register", "unique", "total_ordering", "wraps"}
)
CONTAINERS = (ast.List, ast.Dict, ast.Set, ast.ListComp, ast.DictComp, ast.SetComp, ast.GeneratorExp)
Function = ast.FunctionDef | ast.AsyncFunctionDef


def may_keep_state(file: Path) -> bool:
    """Whether a module may keep something that one server writes and another one reads."""
    module = read_source(str(file)).tree
    if not all(map(_is_constant, _values_made_once(module))):
        return True
    names_of_module = {"cls"}
    for node in ast.walk(module):
        if isinstance(node, ast.alias):
            names_of_module.add((node.asname or node.name).partition(".")[0])
        elif isinstance(node, ast.ClassDef):
            names_of_module.add(node.name)
    names_of_module.update(node.name for node in module.body if isinstance(node, Function))
    return any(_reaches_beyond_its_server(node, names_of_module) for node in ast.walk(module))


def _values_made_once(node: ast.AST) -> Iterator[ast.expr]:
    """Yield the values of globals, of the attributes of classes, and of default arguments."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, Function):
            yield from filter(None, [*child.args.defaults, *child.args.kw_defaults])
        elif isinstance(child, ast.Assign | ast.AnnAssign):
            targets = child.targets if isinstance(child, ast.Assign) else [child.target]
            if child.value and name_of(targets[0]) not in ("__all__", "__slots__"):
                yield child.value
        else:
            yield from _values_made_once(child)


def _is_constant(value: ast.AST) -> bool:
    if isinstance(value, ast.Call):
        if name_of(value.func) in HARMLESS_WITH_CONSTANTS:
            return all(map(_is_constant, [*value.args, *value.keywords]))
        return name_of(value.func) in HARMLESS_CALLS
    if isinstance(value, ast.Subscript):  # the brackets of a type, as in Callable[[int], None], make no list
        return _is_constant(value.value)
    if isinstance(value, ast.Lambda):
        return _is_constant(value.args)
    if isinstance(value, ast.Compare):
        return True
    return not isinstance(value, CONTAINERS) and all(map(_is_constant, ast.iter_child_nodes(value)))


def _reaches_beyond_its_server(node: ast.AST, names_of_module: set[str]) -> bool:
    """Whether a node changes a global, a class, a function or a library, or has a decorator that may be a cache."""
    match node:
        case ast.Global() | ast.Call(ast.Name("globals" | "seed") | ast.Attribute(attr="seed")):
            return True
        case ast.FunctionDef(decorator_list=decorators) | ast.ClassDef(decorator_list=decorators):
            functions = (each.func if isinstance(each, ast.Call) else each for each in decorators)
            return not HARMLESS_DECORATORS.issuperset(map(name_of, functions))
        case ast.Attribute(owner, ctx=ast.Store()) | ast.Subscript(owner, ctx=ast.Store()):
            return _is_outside_objects(owner, names_of_module)
        case ast.Call(ast.Name("setattr" | "vars"), [owner, *_]):
            return _is_outside_objects(owner, names_of_module)
    return False


def _is_outside_objects(owner: ast.expr, names_of_module: set[str]) -> bool:
    match owner:
        case ast.Attribute(attr="__class__") | ast.Call(ast.Name("type")):
            return True
        case ast.Attribute(inner) | ast.Subscript(inner):
            return _is_outside_objects(inner, names_of_module)
        case ast.Name(name):
            return name in names_of_module
    return False
