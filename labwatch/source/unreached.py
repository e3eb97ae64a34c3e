"""Find lines that have never run, and where the threads have turned away from them."""

from __future__ import annotations

import ast
from collections.abc import Iterable

from labrpc.harness.stacks.source_files import head_of, name_of
from labwatch.source.code import Code, Variable
from labwatch.source.index import Source
from labwatch.source.lines import Line

REMOVING_METHODS = {"pop", "remove", "discard", "clear"}


def last_reached(line: Line, source: Source, code: Code) -> Line | None:
    """Return the last line that has run on the way to a line, following its callers. The source needs a recording.

    This is the condition that no thread has passed, or else the last statement before the line or its call.
    """
    queue, seen = [line], {line.function}
    for unreached in queue:  # which grows meanwhile
        if source.has_run(unreached):  # it passes the function on, or has not returned from an earlier call
            return unreached
        if source.function_has_run(unreached):
            guards = [guard for guard, _ in code.guards(unreached) if source.has_run(guard)]
            executed = source.executed(ast.stmt, inside=source.functions_at(unreached)[0])
            return max(guards or (at for _, at in executed if at.number < unreached.number), default=None)
        for function in source.functions_at(unreached)[:1]:
            uses = source.piece_of(unreached).uses(function.name)
            queue += [use for use in uses if use.function not in seen]
            seen.update(use.function for use in uses)
    return None


def unrun_assignment(field: Variable, file: str, source: Source, code: Code) -> Line | None:
    """Return a line in a file that would change a field in a running server, but has never run.

    Prefer a line in a function that has run, because a condition there has skipped it. A removal does not count,
    because a field that has never changed has nothing to remove.
    """
    unrun = []
    for line in code.writers(field):
        names_the_field = names_in([line], source).issuperset(field)  # and not only an object around the field
        if names_in([line], source) & REMOVING_METHODS or isinstance(source.statement(line), ast.Delete):
            continue
        if line.file == file and names_the_field and not source.has_run(line) and not _runs_only_at_start(line, source):
            unrun.append(line)
    for line in unrun:
        if source.function_has_run(line):
            return line
    return unrun[0] if unrun else None


def names_in(lines: Iterable[Line], source: Source) -> set[str]:
    """Return the names of the variables, attributes and functions in some statements, without their blocks."""
    names: set[str] = set()
    for line in lines:
        statement = source.statement(line)
        if statement is None:
            continue
        for part in head_of(statement):
            names.update(name_of(node) for node in ast.walk(part))
    return names


def _runs_only_at_start(line: Line, source: Source) -> bool:
    """Whether a line is in a constructor, or in a function that only constructors and functions like Make call.

    Such a line restores the saved state, so it rightly never runs in a trial without a crash.
    """
    if line.function == "__init__":
        return True
    methods: set[str] = set()
    for cls in source.nodes(ast.ClassDef):
        methods.update(node.name for node in cls.body if isinstance(node, ast.FunctionDef))
    callers = set()
    for use in source.uses(line.function):
        functions = source.functions_at(use)
        if functions:
            callers.add(functions[-1].name)  # the outermost one, which may be a method
    return bool(callers) and callers.isdisjoint(methods - {"__init__"})
