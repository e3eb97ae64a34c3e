"""Read from a function's source which locks a line takes, and which locks are held there."""

import ast
import functools
from collections.abc import Iterator
from itertools import islice
from types import CodeType
from typing import NamedTuple

from labwatch.stacks.source_files import blocks_of, read_source


class LocksAtLine(NamedTuple):
    """Locks as the source writes them, such as self.mu."""

    taken: list[str]  # by the line
    held: dict[str, int]  # at the line, each with the number of the line that has taken it
    released: set[str]  # by an earlier line; a caller may have taken them


@functools.lru_cache(maxsize=1024)
def locks_at(code: CodeType, instruction: int) -> LocksAtLine:
    """The locks at an instruction of a function."""
    line, _, column, _ = next(islice(code.co_positions(), max(0, instruction) // 2, None))  # each has two bytes
    file = read_source(code.co_filename)
    current = file.statement_at(line or 0, column or 0)
    is_anonymous = code.co_name.startswith("<") and code.co_name != "<module>"
    if current is None or is_anonymous:  # a lambda may run anywhere
        return LocksAtLine([], {}, set())
    around = list(file.around(current))
    function = next((node for node in around[1:] if isinstance(node, ast.FunctionDef)), file.tree)
    statements = (node for node in ast.walk(function) if isinstance(node, ast.stmt))
    earlier_statements = [statement for statement in statements if _start(statement) < _start(current)]
    in_open_blocks = _statements_in_open_blocks(around)

    # Go backwards, so that each release is known before the acquire that it undoes.
    held: dict[str, int] = {}
    releases: list[tuple[str, ast.AST | None]] = []  # each with the node around it
    for statement in sorted(earlier_statements, key=_start, reverse=True):
        parent = file.parents.get(statement)
        releases += [(path, parent) for path in _called(statement, "release")]
        # A `with` holds its lock only in its body, but an acquire() holds it for the rest of the block.
        is_in_effect = statement in (around if isinstance(statement, ast.With) else in_open_blocks)
        if is_in_effect:
            held |= {path: statement.lineno for path in _taken_by(statement) if path not in dict(releases)}
        else:  # a finished block that acquires a lock and releases it has no effect
            acquired = [(path, parent) for path in _called(statement, "acquire")]
            releases = [release for release in releases if release not in acquired]
    return LocksAtLine(_taken_by(current), held, set(dict(releases)))


@functools.lru_cache(maxsize=256)
def is_signal(path: str, lock: str) -> bool:
    """Whether a file uses a lock such as self.done only as a signal, which one thread awaits and another releases.

    A lock that guards data is used in a `with`, or a function both acquires and releases it. A helper with a name
    such as `lock` may also acquire it for its caller.
    """
    name = lock.rpartition(".")[2]

    def has_lock(paths: list[str]) -> bool:
        return any(each.rpartition(".")[2] == name for each in paths)

    for function in ast.walk(read_source(path).tree):
        if not isinstance(function, ast.FunctionDef):
            continue
        statements = list(_own_statements(function))
        taking = [statement for statement in statements if has_lock(_taken_by(statement))]
        is_helper = any(word in function.name.lower() for word in ("enter", "lock", "acquire"))
        releases = any(has_lock(_called(statement, "release")) for statement in statements)
        if any(is_helper or releases or isinstance(statement, ast.With) for statement in taking):
            return False
    return True


def _own_statements(node: ast.AST) -> Iterator[ast.stmt]:
    """Yield the statements inside a function, without those of the functions that it defines."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.stmt):
            yield child
        if not isinstance(child, ast.FunctionDef):
            yield from _own_statements(child)


def _statements_in_open_blocks(around: list[ast.AST]) -> set[ast.stmt]:
    """The statements of the blocks that contain the current one. `around` has that statement and its ancestors."""
    statements: set[ast.stmt] = set()
    for node in around:
        for block in blocks_of(node):
            if any(statement in around for statement in block):
                statements.update(block)
    return statements


def _start(statement: ast.stmt) -> tuple[int, int]:
    return statement.lineno, statement.col_offset


def _taken_by(statement: ast.stmt) -> list[str]:
    if isinstance(statement, ast.With):
        locks = (item.context_expr for item in statement.items)
        return [ast.unparse(lock) for lock in locks if isinstance(lock, ast.Name | ast.Attribute)]
    return _called(statement, "acquire")


def _called(statement: ast.stmt, method: str) -> list[str]:
    """The lock of a statement such as `self.mu.acquire()`, or none."""
    match statement:
        case ast.Expr(ast.Call(func=ast.Attribute(value=lock, attr=name), args=[], keywords=[])) if name == method:
            return [ast.unparse(lock)]
    return []
