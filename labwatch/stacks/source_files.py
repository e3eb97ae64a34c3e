"""The syntax of Python files, each parsed once, and short names for their paths.

The harness reads locks from it (labwatch.stacks.locks_in_source), and labwatch.source indexes a solution's files.
"""

import ast
import contextlib
import functools
import linecache
import os
import warnings
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePath

from labwatch.stacks.frames import pausing


@contextlib.contextmanager
def no_syntax_warnings() -> Iterator[None]:
    """Ignore warnings about code that is only read, such as of a backslash that escapes nothing."""
    with pausing, warnings.catch_warnings(action="ignore"):  # two threads would restore each other's filters
        yield


class SourceFile:
    """The nodes of a file, without docstrings."""

    def __init__(self, tree: ast.Module) -> None:
        self.tree = tree
        self.nodes: dict[ast.AST, str] = {}  # those that have a line, in order, each with its innermost function's name
        self.parents: dict[ast.AST, ast.AST] = {}
        self._statements: dict[int, list[ast.stmt]] = {}  # by the lines of their heads
        self._add_children(tree, "")

    def _add_children(self, parent: ast.AST, function: str) -> None:
        for node in ast.iter_child_nodes(parent):
            if isinstance(node, ast.expr_context) or is_docstring(node):
                continue
            self.parents[node] = parent
            name = node.name if isinstance(node, ast.FunctionDef) else function
            if hasattr(node, "lineno"):
                self.nodes[node] = name
            if isinstance(node, ast.stmt):
                last = max([node.lineno, *(part.end_lineno or 0 for part in head_of(node))])
                for number in range(node.lineno, last + 1):
                    self._statements.setdefault(number, []).append(node)
            self._add_children(node, name)

    def statement_at(self, line: int, column: int = 0) -> ast.stmt | None:
        """Return the statement on a line. The column chooses among several, as in `with self.mu: self.step()`."""
        found = self._statements.get(line, [])
        begun = [statement for statement in found if (statement.lineno, statement.col_offset) <= (line, column)]
        return begun[-1] if begun else next(iter(found), None)

    def around(self, node: ast.AST) -> Iterator[ast.AST]:
        """Yield a node and the nodes that contain it, innermost first."""
        yield node
        while node in self.parents:
            yield (node := self.parents[node])


def read_source(path: str) -> SourceFile:
    """Return the syntax of a file, as tracebacks show it. A file that cannot be read or parsed has no nodes."""
    linecache.checkcache(path)
    text = "".join(linecache.getlines(path))
    return _source_file(Path(path).name, text)  # in a sandbox, each server has its own copy


@functools.lru_cache(maxsize=256)
def _source_file(name: str, text: str) -> SourceFile:
    try:
        return SourceFile(ast.parse(text, name))
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return SourceFile(ast.Module([], []))


def short_name(path: str, others: Iterable[str]) -> str:
    """Return a file's name, with as many of its folders as tell it apart from the other files.

    A file in the current folder needs none.
    """
    parts = PurePath(path).parts
    if os.path.dirname(path) == os.getcwd():
        return parts[-1]
    rivals = [PurePath(other).parts for other in others if other != path]
    for length in range(1, len(parts)):
        if all(rival[-length:] != parts[-length:] for rival in rivals):
            return os.path.join(*parts[-length:])
    return path


def is_docstring(node: ast.AST) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str)


def head_of(statement: ast.stmt) -> list[ast.expr]:
    """Return the expressions of a statement, without those in its blocks."""
    parts = ast.iter_child_nodes(statement)
    heads = (part.context_expr if isinstance(part, ast.withitem) else part for part in parts)
    return [part for part in heads if isinstance(part, ast.expr)]


def blocks_of(node: ast.AST) -> list[list[ast.stmt]]:
    """Return the blocks of a statement, such as the two of an `if`, or the body of a module."""
    clauses = [node, *getattr(node, "handlers", ()), *getattr(node, "cases", ())]
    blocks = (getattr(clause, name, None) for clause in clauses for name in ("body", "orelse", "finalbody"))
    return [block for block in blocks if isinstance(block, list) and block]


def name_of(node: ast.AST) -> str:
    """Return the last part of a name such as `time.sleep`, or "" for another node."""
    if isinstance(node, ast.Attribute):
        return node.attr
    return node.id if isinstance(node, ast.Name) else ""
