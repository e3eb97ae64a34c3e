"""Find an annotation that loads only because Python 3.14 and later evaluate annotations lazily (PEP 649).

An older Python evaluates an annotation when it defines the function or the variable. This module follows a file's
definitions in that order. Where it cannot tell whether a name is defined, it assumes that it is.
"""

from __future__ import annotations

import ast
import builtins
from collections.abc import Iterator, Sequence

from labrpc.harness.stacks.source_files import name_of, no_syntax_warnings, parse
from labrun.check.newer_syntax import NewerSyntax

PEP_649 = (3, 14)
ADVICE = "begin the file with `from __future__ import annotations`"


def find_lazy_annotation(source: str) -> NewerSyntax | None:
    """Return the first such annotation; None if there is none, or if the source has an error."""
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
    return next(_in_block(tree.body, defined), None)


def _in_block(block: Sequence[ast.stmt], defined: set[str]) -> Iterator[NewerSyntax]:
    """Check the body of a module or a class, and add its names to `defined`."""
    for statement in block:
        type_parameters = {parameter.name for parameter in getattr(statement, "type_params", ())}
        match statement:
            case ast.If(test=test) if name_of(test) == "TYPE_CHECKING":
                yield from _in_block(statement.orelse, defined)
            case ast.ClassDef():
                yield from _in_block(statement.body, defined | type_parameters)
                defined.add(statement.name)
            case ast.FunctionDef():
                parameters = [node for node in ast.walk(statement.args) if isinstance(node, ast.arg)]
                for annotation in (*(parameter.annotation for parameter in parameters), statement.returns):
                    yield from _in_annotation(annotation, defined | type_parameters)
                defined.add(statement.name)
            case ast.AnnAssign():
                defined.update(_bound_names(statement) if statement.value else ())
                yield from _in_annotation(statement.annotation, defined)
            case _:
                defined.update(_bound_names(statement))


def _in_annotation(annotation: ast.expr | None, defined: set[str]) -> Iterator[NewerSyntax]:
    if annotation is None:
        return
    known = defined.union(_bound_names(annotation))  # such as the parameters of a lambda
    for node in ast.walk(annotation):
        match node:
            case ast.Name() if node.id not in known:
                yield NewerSyntax(node.lineno, f"an annotation needs {node.id} before it is defined; {ADVICE}")
            case ast.BinOp(ast.Constant(str()), ast.BitOr(), ast.Constant()):
                yield NewerSyntax(node.lineno, f"an annotation applies | to a string; {ADVICE}")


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
