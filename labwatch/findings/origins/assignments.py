"""Find the assignments that have given a local variable its value in one visit, and when they have run."""

import ast
from typing import Any, NamedTuple

from labwatch.findings.control_flow import flow_in_visit
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line, Source
from labwatch.source.data_flow import assigned_value, assignments_before
from labwatch.source.outline import outline_around
from labwatch.stacks.source_files import name_of
from labwatch.state.recording import Origin, Owner
from labwatch.state.visits import LOOPS, Visit


class Assignment(NamedTuple):
    value: ast.expr
    line: Line


def assignments_to(
    name: str, line: Line, visit: Visit, source: Source, state: StateIndex[Any] | None
) -> list[Assignment]:
    """Return the assignments from which a variable has its value at a line, the nearest one first.

    Without a trace of the visit, these are all earlier ones that have ever run.
    """
    plain = [Assignment(*each) for each in assignments_before(line, name, source)]
    outline = outline_around(line)
    flow = flow_in_visit(outline, line, visit, state.recording) if outline and state else None
    if outline is None or flow is None:
        return plain

    found = []
    since = 0  # the line of an assignment that has replaced all earlier values
    for assignment in sorted([*plain, *_updates(name, line, source)], key=lambda each: -each.line.number):
        if assignment.line.number > line.number:
            continue
        row = outline.row_at(assignment.line.number)
        is_of_outer_function = assignment.line.number < outline.scope.lineno
        if is_of_outer_function or flow.ran(row) or flow.ran_in_other_round(row):
            found.append(assignment)
            if assignment in plain and flow.ran(row):
                since = assignment.line.number
                break

    for loop in _loops_around(line, source):
        if loop.lineno > since:  # so an earlier round may have left a value
            later = [each for each in _assignments_in(loop, name, source) if each.line.number > line.number]
            found[:0] = [each for each in later if flow.ran_in_other_round(outline.row_at(each.line.number))]
    return list(dict.fromkeys(found))


def _updates(name: str, line: Line, source: Source) -> list[Assignment]:
    """Return the statements like `index += 1` in a line's function."""
    functions = source.functions_at(line)
    if not functions:
        return []
    updates = []
    for update, place in source.executed(ast.AugAssign, inside=functions[0]):
        if isinstance(update.target, ast.Name) and name_of(update.target) == name:
            updates.append(Assignment(update.value, place))
    return updates


def _loops_around(line: Line, source: Source) -> list[ast.For | ast.While]:
    statement = source.statement(line)
    return [node for node in source.around(statement) if isinstance(node, LOOPS)] if statement else []


def _assignments_in(loop: ast.stmt, name: str, source: Source) -> list[Assignment]:
    found = []
    for node, place in source.executed(ast.Assign, ast.AugAssign, inside=loop):
        if isinstance(node, ast.AugAssign) and ast.unparse(node.target) == name:
            found.append(Assignment(node.value, place))
        elif value := assigned_value(node, name):
            found.append(Assignment(value, place))
    return found


def latest_position(assignment: Line, use: Origin, position: int, owner: Owner, state: StateIndex[Any]) -> int:
    """Return the latest position among the changes at which an assignment can have run.

    Its variable is used at `position`. In between, the thread may have changed a field, or have waited in a Call.
    """
    steps = [(change.origin, state.position[change]) for change in state.changes[owner]]
    for origin in state.recording.origins.values():
        if origin.ident == use.ident:
            steps.append((origin, state.position_at(origin.time)))

    for origin, position_of_step in steps:
        if origin.ident != use.ident or position_of_step >= position:
            continue
        for line in origin.stack:
            is_later_line = line.file == assignment.file and assignment.number < line.number <= use.stack[0].number
            if is_later_line and _visit_of(line, origin, state)[: len(use.visit)] == use.visit:
                position = position_of_step
    return position


def _visit_of(line: Line, origin: Origin, state: StateIndex[Any]) -> Visit:
    innermost = origin.stack[0]
    return origin.visit if line == innermost else state.recording.traces.visit_of_caller(innermost, origin.visit, line)
