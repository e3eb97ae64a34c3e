"""Tell which rows of a function have run, and which conditions have decided that.

    flow = flow_in_visit(outline, line, visit, recording)
    flow.ran(row)         # True, False, or None if that is unknown
    flow.deciding(row)    # the rows without which a reader would misjudge it

The answers come from the traces of one visit, from a whole recording, or from the source alone.
"""

import ast
from collections.abc import Container, Iterable, Mapping, Sequence

from labwatch.source import Line, Source
from labwatch.source.outline import FunctionOutline, OutlineRow
from labwatch.state.recording import Recording
from labwatch.state.traces import slots_of, statements_in
from labwatch.state.visits import Visit

EXITS = (ast.Return, ast.Raise, ast.Break, ast.Continue)


class ControlFlow:
    """`known` says for some statements of an outline whether they have run. `in_call` have run in any round."""

    def __init__(
        self, outline: FunctionOutline, known: Mapping[ast.stmt, bool], in_call: Container[ast.stmt] = ()
    ) -> None:
        self._in_call = in_call
        self._rows = outline.rows
        self._known = known

    def ran(self, row: OutlineRow) -> bool | None:
        """Whether a statement has begun, a `case` was tested, or the block of another clause has begun."""
        if row.kind == "def":
            return True
        if row.statement is not None:
            return self._known.get(row.statement)
        if row.kind == "case" and row.parent and not self.entered(row):
            earlier = [self.entered(clause) for clause in row.earlier_clauses()]
            if None in earlier:
                return None
            return False if any(earlier) else self.ran(row.parent)
        return self.entered(row)

    def ran_in_other_round(self, row: OutlineRow) -> bool:
        """Whether a statement that this round of a loop has not run has run in the same call."""
        return self.ran(row) is False and row.statement is not None and row.statement in self._in_call

    def entered(self, clause: OutlineRow) -> bool | None:
        """Whether the block of a clause has begun."""
        return self._known.get(clause.body[0]) if clause.body else self.ran(clause)

    def deciding(self, row: OutlineRow) -> list[OutlineRow]:
        """Return the condition of a row's block, and the rows that have kept the thread from it."""
        rows = _conditions_of(row)
        if self.ran(row) is False:
            obstacle = self._obstacle_of(row)
            rows += [obstacle, *(_rest_of_clause(obstacle) if obstacle.block else _conditions_of(obstacle))]
        return [each for each in dict.fromkeys(rows) if each is not row]

    def is_beyond_end(self, row: OutlineRow) -> bool:
        """Whether no decision has skipped a row: its thread has got an exception before it, or still waits there."""
        if self.ran(row) is not False:
            return False
        obstacle = self._obstacle_of(row)
        is_clause_of_row = obstacle in row.enclosing() or any(
            obstacle in each.earlier_clauses() for each in (row, *row.enclosing())
        )
        return not is_clause_of_row and not self._has_exited(obstacle, (ast.Return, ast.Break, ast.Continue))

    def _obstacle_of(self, skipped: OutlineRow) -> OutlineRow:
        """Return the clause that has decided against a row, or the statement that has left its block before it."""
        earlier = list(skipped.earlier_clauses())
        for clause in earlier:
            if self.entered(clause):  # an `if` or a `case` was true, a loop has ended early, or a `try` has succeeded
                return clause
        parent = skipped.parent
        if parent is None:
            return skipped
        if not self.entered(parent):
            return parent if self.ran(parent) else self._obstacle_of(parent)

        before = [row for row in self._rows[: self._rows.index(skipped)] if parent in row.enclosing() and self.ran(row)]
        # An inner loop may have run later rows in its earlier rounds, and a `finally` runs after a `return`.
        returns = [row for row in before if self._has_exited(row, (ast.Return,))]
        return (returns or before or [parent])[-1]

    def _has_exited(self, row: OutlineRow, exits: tuple[type[ast.stmt], ...]) -> bool:
        statement = row.body[-1] if row.has_inline_body else row.statement
        return isinstance(statement, exits) and bool(self._known.get(statement))


def _conditions_of(row: OutlineRow) -> list[OutlineRow]:
    """Return the innermost clause around a row that depends on a condition."""
    if rest := _rest_of_clause(row):
        return rest
    for clause in row.enclosing():
        is_endless = isinstance(clause.statement, ast.While) and isinstance(clause.statement.test, ast.Constant)
        if clause.kind in ("if", "else", "case", "except", "while") and not is_endless:
            return [clause, *_rest_of_clause(clause)]
    return []


def _rest_of_clause(clause: OutlineRow) -> list[OutlineRow]:
    """An `else` means nothing without the condition before it, and a `case` nothing without its subject."""
    other = {"else": clause.earlier, "case": clause.parent}.get(clause.kind)
    return [other] if other else []


# --- the three sources of knowledge ---


def flow_in_visit(outline: FunctionOutline, line: Line, visit: Visit, recording: Recording) -> ControlFlow | None:
    """Return the flow of one call, and of the rounds of the loops around a line; None if it was not recorded."""
    function, traces = outline.scope, recording.traces.of(line, visit)
    if not isinstance(function, ast.FunctionDef) or not traces or traces[0].function != function.name:
        return None
    around_line = _loops_around(outline.row_at(line.number))[: len(traces) - 1]
    slots = slots_of(function, statements_in(function))
    known = {}
    for row in outline.rows[1:]:
        # The statement of a loop belongs to the round around that loop, and its body to its own rounds.
        rounds = len(set(around_line).intersection(row.enclosing()))
        for statement in _statements_of(row):
            is_in_own_round = row in around_line and statement is not row.statement
            flags = traces[rounds + 1 if is_in_own_round else rounds].flags
            if slots[statement] < len(flags):  # unless the file has changed since the trial
                known[statement] = bool(flags[slots[statement]])
    return ControlFlow(outline, known, {statement for statement in known if traces[0].flags[slots[statement]]})


def _loops_around(row: OutlineRow) -> list[OutlineRow]:
    """Return the loops that repeat a row, the outermost one first. These include a `while` itself, but not a `for`."""
    loops = [clause for clause in row.enclosing() if clause.kind in ("for", "while")][::-1]
    return [*loops, row] if row.kind == "while" else loops


def _statements_of(row: OutlineRow) -> list[ast.stmt]:
    return [*([row.statement] if row.statement else []), *(row.body if row.has_inline_body else ())]


def flow_in_recording(outline: FunctionOutline, line: Line, source: Source) -> ControlFlow:
    """Return what has run in any visit of any server. The source needs a recording."""
    known = {}
    for row in outline.rows[1:]:
        for statement in _statements_of(row):
            is_definition = isinstance(statement, ast.FunctionDef)  # `has_run` would ask for its body
            known[statement] = is_definition or source.has_run(
                line._replace(number=statement.lineno), statement.col_offset
            )
    return ControlFlow(outline, known)


def flow_up_to(outline: FunctionOutline, reached: Iterable[OutlineRow]) -> ControlFlow:
    """Return what the source alone proves about a visit that has reached some rows."""
    known: dict[ast.stmt, bool] = {}
    on_the_way = [each for row in reached for each in (row, *row.enclosing())]
    for row in on_the_way:
        clauses = [row, *row.earlier_clauses()]
        for clause in clauses[1:]:
            if clause.kind in ("if", "case"):
                _note_skipped(clause.body, known)
        if row.parent:
            _note_passed(row.parent.block[: row.parent.block.index(clauses[-1])], known)
    for row in on_the_way:  # these come last, because two of the rows may lie in different branches
        for clause in (row, *row.earlier_clauses()):
            if clause.statement:
                known[clause.statement] = True
        if row.parent and row.parent.body:
            known[row.parent.body[0]] = True
    return ControlFlow(outline, known)


def _note_passed(rows: Sequence[OutlineRow], known: dict[ast.stmt, bool]) -> None:
    """Note the rows of a block that a thread has come through."""
    for row in rows:
        if row.statement is None or row.earlier is not None:
            continue  # whether a later clause was tested depends on the earlier ones
        known[row.statement] = True
        if row.kind == "with":
            _note_passed(row.block, known)
        elif row.kind == "if" and row.body and isinstance(row.body[-1], EXITS):
            _note_skipped(row.body, known)


def _note_skipped(block: Sequence[ast.stmt], known: dict[ast.stmt, bool]) -> None:
    for statement in block:
        known.update(dict.fromkeys([statement, *statements_in(statement)], False))
