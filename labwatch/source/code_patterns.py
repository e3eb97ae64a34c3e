"""Python pitfalls that can be recognised in a solution's source.

Each search yields only lines that have run, or without a recording lines that may have run (Source.executed). A pattern
may be harmless where it stands, so a diagnosis combines it with its effect in the trial.
"""

import ast
from collections.abc import Iterator

from labwatch.source.data_flow import nodes_at
from labwatch.source.index import Source
from labwatch.source.lines import Line
from labwatch.stacks.source_files import is_docstring, name_of


def _handlers(source: Source, service: str, name: str) -> list[ast.FunctionDef]:
    """The functions that may handle an RPC. A client often has a method of the same name."""
    functions = [function for function, _ in source.functions(name)]
    methods = {node for cls in source.nodes(ast.ClassDef) if cls.name == service for node in cls.body}
    return [function for function in functions if function in methods] or functions


def empty_handlers(source: Source, service: str, name: str) -> list[Line]:
    """The handlers of an RPC, if all of them have only a docstring or `pass`."""
    handlers = _handlers(source, service, name)
    statements = (statement for handler in handlers for statement in handler.body)
    if all(isinstance(statement, ast.Pass) or is_docstring(statement) for statement in statements):
        return [source.lines[handler] for handler in handlers]
    return []


def lost_replies(source: Source, service: str, name: str) -> Iterator[tuple[Line, str]]:
    """The lines on which an RPC handler fills another object than the reply that it receives, and how it does that."""
    for function in _handlers(source, service, name):
        parameters = [argument.arg for argument in function.args.args]
        if len(parameters) != 3:
            continue
        reply = parameters[2]
        for node, line in source.executed(ast.Return, ast.Name, inside=function):
            if isinstance(node, ast.Return) and node.value and not isinstance(node.value, ast.Constant):
                if name_of(node.value) != reply:
                    yield line, "returns a value"
            elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store) and node.id == reply:
                yield line, f"assigns a new object to `{reply}`"


def unreleased_locks(source: Source) -> Iterator[tuple[str, Line, Line]]:
    """Each lock that a function acquires and releases, but not before a certain return; with both lines."""
    for function, _ in source.executed(ast.FunctionDef):
        released, returns = _released(function), dict(source.executed(ast.Return, inside=function))
        for statement, held in _returns(function.body, {}):
            if statement in returns:
                yield from ((lock, source.lines[held[lock]], returns[statement]) for lock in held if lock in released)


def _returns(body: list[ast.stmt], held: dict[str, ast.stmt]) -> Iterator[tuple[ast.Return, dict[str, ast.stmt]]]:
    """Each `return`, with the locks that are certainly held there, and the statements that acquired them."""
    for statement in body:
        match statement:
            case ast.Return():
                yield statement, held
            case ast.Expr(value=ast.Call(func=ast.Attribute(value=lock, attr="acquire"))):
                held = held | {ast.unparse(lock): statement}
            case ast.Try():
                return  # a `finally` may release a lock
            case ast.If() | ast.For() | ast.While() | ast.With():
                for block in (statement.body, getattr(statement, "orelse", [])):
                    yield from _returns(block, held)
                    if block and not isinstance(block[-1], (ast.Return, ast.Raise, ast.Break, ast.Continue)):
                        held = {lock: at for lock, at in held.items() if lock not in _released(*block)}
            case _:
                held = {lock: at for lock, at in held.items() if lock not in _released(statement)}


def _released(*nodes: ast.AST) -> set[str]:
    """The locks that some statements release."""
    calls = [node.func for parent in nodes for node in ast.walk(parent) if isinstance(node, ast.Call)]
    return {ast.unparse(f.value) for f in calls if isinstance(f, ast.Attribute) and f.attr == "release"}


def bare_decodes(source: Source) -> Iterator[Line]:
    """Lines with `Decode(list)`."""
    return (line for call, line in executed_calls(source, "Decode") if list(map(ast.unparse, call.args)) == ["list"])


def untyped_fields(source: Source) -> Iterator[tuple[Line, str, str, object]]:
    """Assignments in the body of a dataclass that lack an annotation, so that they are no fields.

    Yields the line, the class, the name and the value.
    """
    for cls, _ in source.executed(ast.ClassDef):
        decorators = [node.func if isinstance(node, ast.Call) else node for node in cls.decorator_list]
        if "dataclass" not in map(name_of, decorators):
            continue
        for statement in cls.body:
            match statement:
                case ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant(value=value)):
                    yield source.lines[statement], cls.name, name, value


def executed_calls(source: Source, *names: str) -> Iterator[tuple[ast.Call, Line]]:
    """The executed calls of the functions, methods or classes with these names."""
    return ((call, line) for call, line in source.executed(ast.Call) if name_of(call.func) in names)


def misread_timeout(line: Line, source: Source) -> str:
    """If a line that waits passes a number of seconds as `block`, as in `done.get(0.5)`, say so."""
    for node in nodes_at(line, source):
        match node:
            case ast.Call(ast.Attribute(attr="get" | "acquire" as method), [seconds], []):
                is_number = isinstance(seconds, ast.Constant) and type(seconds.value) in (int, float)
                if is_number or name_of(seconds).isupper():
                    timeout = f"{method}(timeout={ast.unparse(seconds)})"
                    return f"the first argument of `{method}` only says whether to block, so write `{timeout}`"
    return ""
