"""The state at an exception: the server's fields, the request, and the last changes of what the failing line uses."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from labrpc.harness.wording import joined
from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact, describe_place
from labwatch.findings.finding import CONTEXT, EXCEPTION, STAGE, Finding, detects
from labwatch.findings.state_index import MAX_VALUES, StateIndex, is_constant, is_opaque
from labwatch.source import Line, Source
from labwatch.source.code import Variable
from labwatch.state.recording import Owner, Raise
from labwatch.state.values import Object, Value, value_text

MAX_LINES = 3  # the failing line and its callers, whose fields count as used
MAX_FIELDS_TEXT = 300  # characters


@detects(EXCEPTION, CONTEXT)
def exception(trial: AnyModel) -> Iterator[Finding]:
    """A line of the solution has raised the exception that ended the trial. The failure's message shows it."""
    error, state, source = trial.evidence.error, trial.state, trial.evidence.source
    died = next((e for e in trial.evidence.all_events if isinstance(e, j.Died)), None)
    line = error.line if error and error.line and source.has_file(error.line.file) else None
    if error and line is None:
        line = _line_in(died.where if died else error.place, source)
    raised = state.recording.raised if state else None
    if error is None or trial.evidence.failure == "no return" or not (line or died or raised):
        return
    if error.is_broken_rule:  # the exception has come later, and would take the place of the rule's lines
        return
    starts = _starts_of_thread(source, died) if died else []
    facts = list(_state_at(state, raised, error.text)) if state and raised else []
    callers = [] if facts else [error.caller]  # with a recording, the facts have the whole stack
    found = Finding(facts=facts, quoted=line or source.first(starts), lines=callers, explains=(STAGE,))
    if starts and line is None and "after * must be an iterable" in error.text:
        question = "is `args` a tuple, which with one argument needs a comma, as in `args=(peer,)`?"
        observation = f"the thread was started at {joined(starts[:MAX_LINES], 'or')}"
        found = replace(found, observation=observation, question=question, lines=starts[:MAX_LINES])
    yield found


def _line_in(place: str, source: Source) -> Line | None:
    """The solution's line in a text that ends with PATH:NUMBER. A sandbox has the file in another folder."""
    path, _, number = place.rpartition(":")
    lines = (source.line(file, int(number)) for file in source.paths) if number.isdecimal() else ()
    named = (line for line in lines if path.endswith((f" {line.name}", f"/{line.name}")) or path == line.name)
    return next(map(source.enclosed, named), None)


def _starts_of_thread(source: Source, died: j.Died) -> list[Line]:
    """The lines that pass a thread's function on. Python names a thread after its function, as most solutions do."""
    names = {function.name for function, _ in source.functions(*re.findall(r"\w+", died.thread))}
    calls = source.executed(ast.Call)
    passed = ((value, line) for call, line in calls for value in (*call.args, *(k.value for k in call.keywords)))
    return list(dict.fromkeys(line for value, line in passed if ast.unparse(value).rpartition(".")[2] in names))


def _state_at(state: StateIndex[Any], raised: Raise, error: str) -> Iterator[Fact]:
    owner, origin, variables = raised.owner, raised.origin, raised.variables[0]
    used, by_callers = state.code.variables_read(origin.stack[0]), []
    for line in origin.stack[1:MAX_LINES]:
        by_callers += state.code.variables_read(line)
    names = [name for name in state.code.names_read(origin.stack[0]) if name in variables and name != "self"]
    local = _describe([(name, variables[name]) for name in names])
    text = f"raised the exception{', with ' if local else ''}{local}"
    fields_read = state.describe_values(owner, used, raised.changes)[:MAX_VALUES] if owner else []
    values = ", ".join(filter(None, [local, *fields_read]))
    note = f"raised the exception: {values}" if values else text
    callers = len(origin.stack)  # helpers may lie before the mistake
    yield replace(Fact.at(origin, owner, text), callers=callers, notes=(note,))
    if fields := _describe_fields(state, raised, [*used, *by_callers]):
        yield Fact(origin.time, owner, f"had {fields}")
    if request := _request(state, raised):
        yield Fact(origin.time, owner, f"had the request {request}")
    if owner is None:
        return
    decision = state.decision_before(owner, origin, raised.changes)
    by_condition = state.code.variables_read(decision.line) if decision else []
    changes = state.changes_before(owner, [*used, *by_callers, *by_condition], raised.changes)
    changes.sort(key=lambda change: -change.time)
    changes = sorted((c for c in changes if not is_opaque(c.new) and c.field != "me"), key=is_constant)
    if error.startswith("AttributeError"):
        yield from _missing_fields(state, owner, raised, used)
    yield from state.facts(changes[:2])
    if decision:
        yield state.decided(decision)
    yield from state.facts(change for change in changes[2:] if not is_constant(change))


def _missing_fields(state: StateIndex[Any], owner: Owner, raised: Raise, used: Sequence[Variable]) -> Iterator[Fact]:
    """The lines that assign a missing field, none of which had run."""
    fields = state.fields(owner, raised.changes)
    for name, *_ in used:
        if name not in fields and (lines := state.code.writers((name,))):
            yield Fact(raised.origin.time, owner, f"had no field {name} yet, which is assigned", (lines[0],))


def _describe_fields(state: StateIndex[Any], raised: Raise, used: Sequence[Variable]) -> str:
    """Describe the server's fields: first those that are used, then changed ones, then others that a line has read."""
    if raised.owner is not None:
        fields = state.fields(raised.owner, raised.changes)
    else:  # Make has not returned yet
        this = raised.variables[0].get("self")
        fields = this.fields if isinstance(this, Object) else {}
    changed = {change.field for change in state.recording.changes if not change.is_initial}
    first = {variable[0] for variable in used}
    read = {node.attr for node, _ in state.source.executed(ast.Attribute) if isinstance(node.ctx, ast.Load)}
    relevant = [field for field in fields.items() if field[0] in read or field[0] in changed]
    return _describe(sorted(relevant, key=lambda field: (field[0] not in first, field[0] not in changed)))


def _describe(variables: Sequence[tuple[str, Value]]) -> str:
    parts: list[str] = []
    for name, value in variables:
        if not is_opaque(value):
            parts.append(f"{name} = {value_text(value, 40)}")
            if len(", ".join(parts)) > MAX_FIELDS_TEXT:
                return ", ".join([*parts[:-1], "..."])
    return ", ".join(parts)


def _request(state: StateIndex[Any], raised: Raise) -> str:
    """Describe the request that the thread handles or has sent: its class ends in Args, or it has a reply beside it."""
    for line, variables in reversed(list(zip(raised.origin.stack, raised.variables, strict=True))):
        outdated = state.code.names_assigned(line)  # these are from an earlier round of a loop
        objects = [value for name, value in variables.items() if name not in outdated and isinstance(value, Object)]
        has_reply = any("reply" in value.cls.lower() or "response" in value.cls.lower() for value in objects[1:])
        for value in objects:
            if has_reply or value.cls.endswith(("Args", "Request")):
                fields = (f"{name}={value_text(part, 24)}" for name, part in value.fields.items())
                lines = state.source.calls_of(value.cls)
                is_own = len(lines) == 1 and state.calls_at(raised.origin)[0] is None  # not one that it handles
                made = f"; {value.cls} is built {describe_place(lines)}" if is_own else ""
                return f"{value.cls}({', '.join(fields)}){made}"
    return ""
