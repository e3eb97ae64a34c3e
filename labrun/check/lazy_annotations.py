"""Find an annotation that loads only because Python 3.14 and later evaluate annotations lazily (PEP 649).

An older Python evaluates an annotation when it defines the function or the variable. This module follows a file's
definitions in that order. Where it cannot tell whether a name is defined, it assumes that it is.
"""

from __future__ import annotations

import ast
import builtins
from collections.abc import Container, Iterator, Sequence

from labrpc.harness.stacks.source_files import name_of, no_syntax_warnings, parse
from labrun.check.newer_syntax import NewerSyntax

PEP_649 = (3, 14)
FUNCTIONS = {"any", "callable", "threading.RLock"}  # that look like types
LOCK_IS_A_CLASS = (3, 13)
ADVICE = "begin the file with `from __future__ import annotations`"


def find_lazy_annotation(source: str, python: tuple[int, int]) -> NewerSyntax | None:
    """Return an annotation that the version `python` cannot evaluate; None if there is none, or for a syntax error."""
    try:
        with no_syntax_warnings():
            tree = parse(source)
    except (SyntaxError, ValueError, RecursionError):  # the trials report this
        return None
    defined = set(dir(builtins))
    for node in ast.walk(tree):
        if isinstance(node, ast.Global):
            defined.update(node.names)
        elif isinstance(node, ast.ImportFrom):
            names = [alias.name for alias in node.names]
            if "*" in names or (node.module == "__future__" and "annotations" in names):
                return None
    functions = FUNCTIONS if python >= LOCK_IS_A_CLASS else {*FUNCTIONS, "threading.Lock"}
    for annotation, known in _annotations_in(tree.body, defined):
        if problem := _problem_of(annotation, known, functions):
            return NewerSyntax(annotation.lineno, f"an annotation {problem}; {ADVICE}")
    return None


def _annotations_in(block: Sequence[ast.stmt], defined: set[str]) -> Iterator[tuple[ast.expr, set[str]]]:
    """Yield each annotation in a module or a class, with the names that are defined by then. Extends `defined`."""
    for statement in block:
        type_parameters = {parameter.name for parameter in getattr(statement, "type_params", ())}
        match statement:
            case ast.If(test=test) if name_of(test) == "TYPE_CHECKING":
                yield from _annotations_in(statement.orelse, defined)
            case ast.ClassDef():
                yield from _annotations_in(statement.body, defined | type_parameters)
                defined.add(statement.name)
            case ast.FunctionDef():
                parameters = [node for node in ast.walk(statement.args) if isinstance(node, ast.arg)]
                for annotation in (*(parameter.annotation for parameter in parameters), statement.returns):
                    if annotation:
                        yield annotation, defined | type_parameters
                defined.add(statement.name)
            case ast.AnnAssign():
                defined.update(_bound_names(statement) if statement.value else ())
                yield statement.annotation, defined
            case _:
                defined.update(_bound_names(statement))


def _problem_of(annotation: ast.expr, defined: set[str], functions: Container[str]) -> str:
    known = defined.union(_bound_names(annotation))  # such as the parameters of a lambda
    for node in ast.walk(annotation):
        match node:
            case ast.Name() if node.id not in known:
                return f"needs {node.id} before it is defined"
            case ast.Subscript(value) if ast.unparse(value) in functions:
                return f"applies [] to the function {ast.unparse(value)}"
            case ast.BinOp(left, ast.BitOr(), right):
                for operand, other in ((left, right), (right, left)):
                    is_string = isinstance(operand, ast.Constant) and isinstance(operand.value, str)
                    # Any other operand may be a form of `typing`, which accepts everything.
                    is_plain = isinstance(other, ast.Constant) or ast.unparse(other) in vars(builtins)
                    if is_plain and (is_string or ast.unparse(operand) in functions):
                        return f"applies | to {ast.unparse(operand)}, which is no type"
    return ""


def _bound_names(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        match node:
            case ast.Name(ctx=ast.Store()):
                yield node.id
            case ast.alias():
                yield node.asname or node.name.partition(".")[0]
            case ast.arg():
                yield node.arg
            case ast.ClassDef() | ast.FunctionDef() | ast.AsyncFunctionDef():
                yield node.name
