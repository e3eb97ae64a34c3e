"""Instrument a solution so that it notes each statement that begins to run (Recording.ran)."""

from __future__ import annotations

import ast

from labrpc.harness.source_files import blocks_of, is_docstring
from labwatch.state.instrument import PREFIX


def add_marks(tree: ast.Module) -> None:
    """Put a call of the hook `ran` with a statement's line and column before each statement."""
    statements = (node for node in ast.walk(tree) if isinstance(node, ast.Module | ast.stmt))
    for block in [block for statement in statements for block in blocks_of(statement)]:
        block[:] = [each for statement in block for each in (*_marks(statement), statement)]


def _marks(statement: ast.stmt) -> list[ast.stmt]:
    if is_docstring(statement) or getattr(statement, "module", "") == "__future__":  # nothing may precede these
        return []
    place = ast.Tuple([ast.Constant(statement.lineno), ast.Constant(statement.col_offset)], ast.Load())
    return [ast.copy_location(ast.Expr(ast.Call(ast.Name(f"{PREFIX}ran", ast.Load()), [place], [])), statement)]
