"""A function as the rows of an excerpt: its simple statements, and the heads of its clauses, such as `else:`.

An outline has the source as it is written, unlike the index, which turns each `match` into an `if`.
"""

import ast
import linecache
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Literal

from labwatch.source.lines import Line
from labwatch.stacks.source_files import head_of, is_docstring, read_source

type Kind = Literal[
    "simple", "def", "if", "else", "while", "for", "match", "case", "try", "except", "finally", "with"
]  # fmt: skip

KINDS: dict[type[ast.AST], Kind] = {
    ast.If: "if",
    ast.While: "while",
    ast.For: "for",
    ast.With: "with",
    ast.Try: "try",
    ast.TryStar: "try",
    ast.Match: "match",
}


@dataclass(eq=False)
class OutlineRow:
    """A statement without its blocks, or the head of a clause. An `elif` is an "if" with an earlier clause."""

    kind: Kind
    lines: range
    statement: ast.stmt | None  # None for a clause that is no statement, such as `else:`
    parent: OutlineRow | None  # the clause whose block has this row
    earlier: OutlineRow | None = None  # the clause before this one in the same compound statement
    body: Sequence[ast.stmt] = ()  # the statements of its block
    block: list[OutlineRow] = field(default_factory=list)  # their rows and clauses; none if they are on this row's line

    @property
    def has_inline_body(self) -> bool:
        """Whether it is like `if done: return`."""
        return bool(self.body) and not self.block

    def enclosing(self) -> Iterator[OutlineRow]:
        """Yield the clauses around this row, innermost first."""
        clause = self.parent
        while clause is not None:
            yield clause
            clause = clause.parent

    def earlier_clauses(self) -> Iterator[OutlineRow]:
        """Yield the clauses before this one in its compound statement, the nearest one first."""
        clause = self.earlier
        while clause is not None:
            yield clause
            clause = clause.earlier


class FunctionOutline:
    """The rows of the innermost function or class around a line, or else of the line's top-level statement."""

    def __init__(self, scope: ast.stmt, code: Sequence[str]) -> None:
        self.scope = scope
        self.code = code  # the lines of the file
        self.rows: list[OutlineRow] = []  # in the order of the source
        if isinstance(scope, ast.FunctionDef | ast.ClassDef):
            self._add_clause("def", scope.lineno, _end_of_signature(scope), scope, scope.body, None)
        else:
            self._add_statement(scope, None)

    def row_at(self, number: int) -> OutlineRow:
        """Return the row that has a line, or else the last one before it."""
        return next((row for row in reversed(self.rows) if row.lines.start <= number), self.rows[0])

    def _add_statement(self, statement: ast.stmt, parent: OutlineRow | None, earlier: OutlineRow | None = None) -> None:
        end = max([statement.lineno, *(part.end_lineno or 0 for part in head_of(statement))])
        kind = KINDS.get(type(statement))
        if kind is None:  # a nested function is one row, because it has visits of its own
            is_definition = hasattr(statement, "body")
            end = statement.lineno if is_definition else statement.end_lineno or end
            self._add_clause("simple", statement.lineno, end, statement, (), parent)
            return
        if end < len(self.code) and self.code[end].lstrip().startswith(")"):  # as in `if (`, a condition, and `):`
            end += 1
        clause = self._add_clause(kind, statement.lineno, end, statement, getattr(statement, "body", ()), parent)
        clause.earlier = earlier
        if isinstance(statement, ast.Match):
            self._add_cases(statement, clause)
            return

        for handler in getattr(statement, "handlers", ()):
            end = (handler.type.end_lineno if handler.type else None) or handler.lineno
            clause = self._add_clause("except", handler.lineno, end, None, handler.body, parent, clause)
        orelse = getattr(statement, "orelse", ())
        if orelse and self.code[orelse[0].lineno - 1].lstrip().startswith("elif"):
            self._add_statement(orelse[0], parent, clause)
        elif orelse:
            clause = self._add_keyword("else", orelse, parent, clause)
        if finalbody := getattr(statement, "finalbody", ()):
            self._add_keyword("finally", finalbody, parent, clause)

    def _add_cases(self, statement: ast.Match, head: OutlineRow) -> None:
        clause = None
        for case in statement.cases:
            first = self._line_of_keyword("case", case.pattern.lineno)
            end = (case.guard or case.pattern).end_lineno or first
            clause = self._add_clause("case", first, end, None, case.body, head, clause)

    def _add_keyword(
        self, keyword: Kind, body: Sequence[ast.stmt], parent: OutlineRow | None, earlier: OutlineRow
    ) -> OutlineRow:
        number = self._line_of_keyword(keyword, body[0].lineno)
        return self._add_clause(keyword, number, number, None, body, parent, earlier)

    def _line_of_keyword(self, keyword: str, latest: int) -> int:
        """Return the line of a keyword that has no node. It is the first one after the last row."""
        numbers = range(self.rows[-1].lines.stop, latest + 1)
        return next((number for number in numbers if self.code[number - 1].lstrip().startswith(keyword)), latest)

    def _add_clause(
        self,
        kind: Kind,
        first: int,
        last: int,
        statement: ast.stmt | None,
        body: Sequence[ast.stmt],
        parent: OutlineRow | None,
        earlier: OutlineRow | None = None,
    ) -> OutlineRow:
        body = [each for each in body if not is_docstring(each)]
        row = OutlineRow(kind, range(first, last + 1), statement, parent, earlier, body)
        self.rows.append(row)
        if parent:
            parent.block.append(row)
        for inner in body:
            if inner.lineno not in self.rows[-1].lines:  # otherwise it follows a colon or a semicolon
                self._add_statement(inner, row)
        return row


def outline_around(line: Line) -> FunctionOutline | None:
    """Return None if the line is in no statement, as when its file has changed since the trial."""
    scope = None
    for node in read_source(line.file).nodes:  # an inner node follows the nodes around it
        has_line = isinstance(node, ast.stmt) and node.lineno <= line.number <= (node.end_lineno or 0)
        if has_line and (scope is None or isinstance(node, ast.FunctionDef | ast.ClassDef)):
            scope = node
    if not isinstance(scope, ast.stmt):
        return None
    return FunctionOutline(scope, [text.rstrip() for text in linecache.getlines(line.file)])


def _end_of_signature(scope: ast.FunctionDef | ast.ClassDef) -> int:
    parameters = [node for node in ast.walk(scope.args) if isinstance(node, ast.arg)] if hasattr(scope, "args") else []
    return max([scope.lineno, *(parameter.lineno for parameter in parameters)])
