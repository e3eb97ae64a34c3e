"""The small changes that can be made in the functions of a Python file.

    kind                the change
    delete              a statement is left out
    never, always       the condition of an `if`, a `while` or a conditional expression is replaced by False or True
    a < b: <=           a comparison gets another operator: the other bound, or the opposite of ==, `is` and `in`
    without a           `and`, `or`, `min` or `max` loses an operand, or a sum loses a constant, as in `without + 1`
    True, False         the opposite constant is replaced by this one
    early               a copy of a guarded statement is added before the guard, at the start of the function
    twice               a statement that counts, or that starts a thread, is added a second time
    without * a         only with `arithmetic`: a product, a difference or a remainder loses its right operand

A change that only removes the first assignment of a name is left out, because a NameError says nothing about the lab.
"""

import ast
import copy
import functools
from collections import Counter
from collections.abc import Callable, Container, Iterator
from dataclasses import dataclass

OPERATORS: dict[type[ast.cmpop], tuple[type[ast.cmpop], str]] = {
    ast.Lt: (ast.LtE, "<="),
    ast.LtE: (ast.Lt, "<"),
    ast.Gt: (ast.GtE, ">="),
    ast.GtE: (ast.Gt, ">"),
    ast.Eq: (ast.NotEq, "!="),
    ast.NotEq: (ast.Eq, "=="),
    ast.Is: (ast.IsNot, "is not"),
    ast.IsNot: (ast.Is, "is"),
    ast.In: (ast.NotIn, "not in"),
    ast.NotIn: (ast.In, "in"),
}

ARITHMETIC: dict[type[ast.operator], str] = {ast.Mult: "*", ast.Sub: "-", ast.FloorDiv: "//", ast.Mod: "%"}
"""`/` is missing because it also joins paths, and a changed program must not write or delete in another folder."""

Edit = tuple[str, ast.AST, ast.AST | list[ast.stmt]]
"""The kind of a change, the node that it replaces, and the replacement."""


@dataclass(frozen=True)
class Change:
    """One change in a file."""

    function: str  # a nested function follows the enclosing one: "entriesSender.send"
    statement: str  # its first line. Equal statements of a function are numbered from the second one on: "return (2)"
    kind: str
    line: int  # of the first statement whose effect may differ, in the unchanged file
    unchanged: str  # the source of the file
    write: Callable[[], str]
    old: ast.AST
    new: ast.AST | list[ast.stmt]

    @property
    def source(self) -> str:
        """The source of the changed file."""
        return self.write()

    @property
    def edited(self) -> str:
        """The source of the changed file, with the comments and the layout of the unchanged one."""
        old, new = self.old, self.new
        lines = self.unchanged.encode().splitlines(keepends=True)
        before = b"".join(lines[: old.lineno - 1]) + lines[old.lineno - 1][: old.col_offset]
        after = lines[old.end_lineno - 1][old.end_col_offset :] + b"".join(lines[old.end_lineno :])
        if isinstance(new, list):  # a statement is added before the old one
            texts = [f"{ast.unparse(new[0])}\n{' ' * old.col_offset}{ast.get_source_segment(self.unchanged, old)}"]
        else:
            texts = [ast.unparse(new), f"({ast.unparse(new)})"]
        sources = (before.decode() + text + after.decode() for text in texts)
        return next(source for source in sources if ast.unparse(ast.parse(source)) == self.source)

    @property
    def name(self) -> str:
        return f"{self.function} | {self.statement} | {self.kind}"


def find_changes(source: str, *, arithmetic: bool = False) -> list[Change]:
    """Return all changes of a file, in the order of its lines. Of changes with the same result, the first is kept."""
    tree = ast.parse(source)
    changes: dict[tuple[str, str], Change] = {}  # by the function's name and new source
    statements: Counter[tuple[str, str]] = Counter()
    for name, function in functions(tree):
        for statement in _statements(function):
            text = _numbered(statements, name, ast.unparse(statement).partition("\n")[0].removesuffix(":"))
            kinds: Counter[tuple[str, str]] = Counter()
            edits = list(_edits(function, statement))
            if arithmetic:
                edits += _edits_of_arithmetic(statement)
            for kind, old, new in edits:
                write = functools.partial(_unparse_with, tree, old, new)
                line = old.lineno if isinstance(old, ast.stmt) else statement.lineno
                change = Change(name, text, _numbered(kinds, name, kind), line, source, write, old, new)
                changes.setdefault((name, _unparse_with(function, old, new)), change)
    return list(changes.values())


def functions(parent: ast.AST, prefix: str = "") -> Iterator[tuple[str, ast.FunctionDef]]:
    """Yield all functions and methods with their names, outer ones first."""
    for node in ast.iter_child_nodes(parent):
        if isinstance(node, ast.FunctionDef):
            yield prefix + node.name, node
            yield from functions(node, f"{prefix}{node.name}.")
        else:
            yield from functions(node, prefix)


def add_probes(source: str, probe: str, lines: Container[int] | None = None) -> str:
    """Return the source with a call `probe(line)` before each statement in a function, or only in these lines."""
    tree = ast.parse(source)
    inner = {statement for _, function in functions(tree) for statement in _statements(function)}
    if lines is not None:
        inner = {statement for statement in inner if statement.lineno in lines}

    class Probes(ast.NodeTransformer):
        def visit(self, node: ast.AST) -> ast.AST | list[ast.stmt]:
            self.generic_visit(node)
            return [*ast.parse(f"{probe}({node.lineno})").body, node] if node in inner else node

    return ast.unparse(Probes().visit(tree))


def _numbered(counts: Counter[tuple[str, str]], scope: str, text: str) -> str:
    counts[scope, text] += 1
    return text if counts[scope, text] == 1 else f"{text} ({counts[scope, text]})"


def _statements(parent: ast.AST) -> Iterator[ast.stmt]:
    """Yield the statements of a function, without docstrings, declarations and nested functions."""
    for node in ast.iter_child_nodes(parent):
        is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        if is_docstring or isinstance(node, (ast.FunctionDef, ast.ClassDef, ast.Nonlocal, ast.Global, ast.Pass)):
            continue
        if isinstance(node, ast.stmt):
            yield node
        if isinstance(node, (ast.stmt, ast.ExceptHandler, ast.match_case)):
            yield from _statements(node)


def _edits(function: ast.FunctionDef, statement: ast.stmt) -> Iterator[Edit]:
    if isinstance(statement, (ast.If, ast.While)):
        yield "never", statement.test, ast.Constant(False)
        if not isinstance(statement.test, ast.Constant):
            yield "always", statement.test, ast.Constant(True)
    for node in _expressions(statement):
        yield from _edits_of_expression(node, statement)
    if _may_be_deleted(function, statement):
        yield "delete", statement, ast.Pass()
    first = _first_statement(function)
    if _is_guarded(function, statement) and _may_come_early(function, statement):
        yield "early", first, [statement, first]
    if _counts(statement) or _starts_thread(statement):
        yield "twice", statement, [statement, statement]


def _expressions(statement: ast.stmt) -> Iterator[ast.AST]:
    """Yield all nodes in a statement's own expressions, without its annotation and its inner statements."""
    for part in ast.iter_child_nodes(statement):
        if isinstance(part, ast.expr) and part is not getattr(statement, "annotation", None):
            yield from ast.walk(part)


def _edits_of_arithmetic(statement: ast.stmt) -> Iterator[Edit]:
    for node in _expressions(statement):
        if isinstance(node, ast.BinOp) and type(node.op) in ARITHMETIC:
            yield f"without {ARITHMETIC[type(node.op)]} {ast.unparse(node.right)}", node, node.left


def _edits_of_expression(node: ast.AST, statement: ast.stmt) -> Iterator[Edit]:
    match node:
        case ast.Compare(ops=ops):
            for i, op in enumerate(ops):
                other, symbol = OPERATORS[type(op)]
                left = node.comparators[i - 1] if i else node.left
                comparison = ast.unparse(ast.Compare(left, [op], [node.comparators[i]]))
                changed = ast.Compare(node.left, [*ops[:i], other(), *ops[i + 1 :]], node.comparators)
                yield f"{comparison}: {symbol}", node, changed
        case ast.BoolOp(values=values):
            for value in values:
                rest = [other for other in values if other is not value]
                yield f"without {ast.unparse(value)}", node, ast.BoolOp(node.op, rest) if rest[1:] else rest[0]
        case ast.Call(func=ast.Name(id="min" | "max"), args=[one, other]):
            yield f"without {ast.unparse(one)}", node, other
            yield f"without {ast.unparse(other)}", node, one
        case ast.BinOp(op=ast.Add() | ast.Sub(), right=ast.Constant(value=int(offset))):
            yield f"without {'+' if isinstance(node.op, ast.Add) else '-'} {offset}", node, node.left
        case ast.IfExp():
            yield "never", node, node.orelse
            yield "always", node, node.body
        case ast.Constant(value=bool(value)) if node is getattr(statement, "value", None):
            yield str(not value), node, ast.Constant(not value)


def _may_be_deleted(function: ast.FunctionDef, statement: ast.stmt) -> bool:
    if any(isinstance(node, ast.If) and node.body == [statement] and not node.orelse for node in ast.walk(function)):
        return False  # the same as `never`
    if isinstance(statement, ast.Assign):
        stored = (node for node in ast.walk(function) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store))
        known = {node.id for node in stored if node.lineno < statement.lineno} | _parameters(function)
        return function.name != "__init__" and all(_names(target, ast.Store) <= known for target in statement.targets)
    if isinstance(statement, ast.Return):
        return statement.value is None
    return isinstance(statement, (ast.Expr, ast.AugAssign, ast.Delete, ast.Break, ast.Continue))


def _first_statement(function: ast.FunctionDef) -> ast.stmt:
    """Return the first statement of a function, inside the `with` that it may begin with."""
    return next(statement for statement in _statements(function) if not isinstance(statement, ast.With))


def _is_guarded(function: ast.FunctionDef, statement: ast.stmt) -> bool:
    """Whether a statement is in an `if`, or after one that returns."""
    return any(
        statement in ast.walk(guard) or (guard.lineno < statement.lineno and isinstance(guard.body[-1], ast.Return))
        for guard in _statements(function)
        if isinstance(guard, ast.If)
    )


def _may_come_early(function: ast.FunctionDef, statement: ast.stmt) -> bool:
    """Whether a statement is a call or an assignment that needs no local variable, and holds the same lock there."""
    first = _first_statement(function)
    locks = (node for node in _statements(function) if isinstance(node, ast.With))
    if any((statement in ast.walk(lock)) != (first in ast.walk(lock)) for lock in locks):
        return False
    is_local = _names(statement, ast.Name) & _names(function, ast.Store)
    return isinstance(statement, (ast.Expr, ast.Assign)) and not is_local


def _counts(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.AugAssign)


def _starts_thread(statement: ast.stmt) -> bool:
    """Whether a statement calls a method `start`, `submit` or `go`."""
    match statement:
        case ast.Expr(value=ast.Call(func=ast.Attribute(attr="go" | "submit"))):
            return True
        case ast.Expr(value=ast.Call(func=ast.Attribute(attr="start", value=ast.Call()))):
            return True
    return False


def _parameters(function: ast.FunctionDef) -> set[str]:
    return {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)}


def _names(parent: ast.AST, use: type[ast.AST]) -> set[str]:
    """Return the names in a node: with `use` ast.Store those that it assigns, with ast.Name all."""
    names = (node for node in ast.walk(parent) if isinstance(node, ast.Name))
    return {node.id for node in names if use is ast.Name or isinstance(node.ctx, use)}


def _unparse_with(tree: ast.AST, old: ast.AST, new: ast.AST | list[ast.stmt]) -> str:
    """Return the source of a tree in which one node is replaced. The tree stays as it is."""
    for parent in ast.walk(tree):
        for field, value in ast.iter_fields(parent):
            if value is old or (isinstance(value, list) and old in value):
                changed: object = new
                if isinstance(value, list):
                    changed = copy.copy(value)
                    changed[value.index(old) : value.index(old) + 1] = new if isinstance(new, list) else [new]
                setattr(parent, field, changed)
                try:
                    return ast.unparse(tree)
                finally:
                    setattr(parent, field, value)
    raise ValueError("the node is not in the tree")
