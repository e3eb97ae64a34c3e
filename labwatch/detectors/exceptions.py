"""Explain an exception: its chain of calls, the values in the calls that matter, and the state of its server."""

import ast
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from labrpc.harness.wording import joined
from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, EXCEPTION, STAGE, Finding, Stack, detects
from labwatch.findings.origins.failing_calls import FailingCall, calls_to_show, failing_calls, values_in
from labwatch.findings.state_index import MAX_VALUES, StateIndex, is_constant, is_opaque
from labwatch.source import Line, Source
from labwatch.source.code import Variable
from labwatch.state.recording import Owner, Raise
from labwatch.state.values import value_text
from labwatch.wording import time_of

MAX_CHANGES = 2
MAX_INPUTS = 2  # assignments that are shown with the failing line
MAX_LINES = 3  # the failing line and its callers, whose fields count as used


@detects(EXCEPTION, CONTEXT)
def exception(trial: AnyModel) -> Iterator[Finding]:
    """A line of the solution has raised the exception that ended the trial. The failure's message shows it."""
    error, state, source = trial.evidence.error, trial.state, trial.evidence.source
    if error is None or trial.evidence.failure == "no return":
        return
    if error.is_broken_rule:  # the exception has come later, and would take the place of the rule's lines
        return
    died = next((e for e in trial.evidence.all_events if isinstance(e, j.Died)), None)
    raised = state.recording.raised if state else None
    calls = failing_calls(trial)
    is_in_kill = any(call.line.function == "Kill" for call in calls)
    found = Finding(explains=(STAGE,), notes=[] if is_in_kill else list(_life_of_server(trial, died, raised)))
    if calls:
        yield _with_calls(found, calls, error.text, trial)
    elif line := _line_in(died.where if died else error.place, source):  # an isolated server's traceback was cut
        yield replace(found, quoted=line, stack=Stack("the exception", [line]))
    elif died:
        yield _with_start_of_thread(found, _starts_of_thread(source, died), error.text, source)


def _with_calls(found: Finding, calls: Sequence[FailingCall], error: str, trial: AnyModel) -> Finding:
    """Add the chain of calls, and the lines and values of those that get an excerpt."""
    first, *others = shown = calls_to_show(calls, trial)
    innermost = calls[0]
    stack = Stack("the exception", innermost.stack, _describe_values(innermost, trial, is_innermost=True))
    lines = [others[-1].line] if others else []
    found = replace(found, quoted=first.line, lines=lines, inputs=first.assignments[:MAX_INPUTS], stack=stack)

    state = trial.state
    raised = state.recording.raised if state else None
    if state is None or raised is None:
        return found
    facts = []
    for call in shown if first is innermost else [*shown, innermost]:
        verb = "raised the exception" if call is innermost else "led to the exception"
        values = _describe_values(call, trial, is_innermost=call is innermost)
        text, note = (f"{verb}, with {values}", f"{verb}: {values}") if values else (verb, verb)
        fact = Fact(raised.origin.time, raised.instance, text, call.stack, notes=(note,), visit=call.visit)
        facts.append(replace(fact, callers=MAX_LINES - 1 if call is innermost else 0))
    return replace(found, facts=[*facts, *_earlier_steps(state, raised, error)])


def _describe_values(call: FailingCall, trial: AnyModel, *, is_innermost: bool) -> str:
    values = [
        (code, value) for code, value in values_in(call, trial, is_innermost=is_innermost) if not is_opaque(value)
    ]
    return ", ".join(f"{code} = {value_text(value, 40)}" for code, value in values[:MAX_VALUES])


def _life_of_server(trial: AnyModel, died: j.Died | None, raised: Raise | None) -> Iterator[str]:
    """Say if the exception's server had been killed or restarted. Only a recording tells its instances apart."""
    instance = raised.instance if raised else None
    server = died.server if died else None
    if instance:
        server = instance.server
    if instance and instance.is_client:
        return
    earlier = [event for event in trial.evidence.all_events if died is None or event.number < died.number]
    if died and any(isinstance(event, j.End) for event in earlier):
        yield "the test had ended, and had called Kill on each server; a thread may still run after Kill"
        return

    life = [event for event in earlier if isinstance(event, j.Start | j.Crash) and event.server == server]
    if instance:
        life = [event for event in life if event.incarnation == instance.incarnation]
    match life:
        case [*_, j.Crash() as crash]:
            yield f"server {server} had been killed at {time_of(crash)}; a thread may still run after Kill"
        case [*_, j.Crash() as crash, j.Start() as start]:
            yield f"server {server} had been killed at {time_of(crash)}, and restarted at {time_of(start)}"
        case [j.Start() as start] if start.incarnation > 1:
            yield f"server {server} had been restarted at {time_of(start)}"


def _with_start_of_thread(found: Finding, starts: Sequence[Line], error: str, source: Source) -> Finding:
    """A thread has died without a line of the solution, so the line that has started it may be wrong."""
    found = replace(found, quoted=source.first(starts))
    if not starts or "after * must be an iterable" not in error:
        return found
    return replace(
        found,
        observation=f"the thread was started at {joined(starts[:MAX_LINES], 'or')}",
        question="is `args` a tuple, which with one argument needs a comma, as in `args=(peer,)`?",
        lines=starts[:MAX_LINES],
    )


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


def _earlier_steps(state: StateIndex[Any], raised: Raise, error: str) -> Iterator[Fact]:
    """Yield the last changes of the fields that the failing lines use, and the decision that has led to them."""
    owner, origin = raised.owner, raised.origin
    if owner is None:
        return
    used = [variable for line in origin.stack[:MAX_LINES] for variable in state.code.variables_read(line)]
    if error.startswith("AttributeError"):
        yield from _missing_fields(state, owner, raised, state.code.variables_read(origin.stack[0]))
    decision = state.decision_before(owner, origin, raised.changes)
    by_condition = state.code.variables_read(decision.line) if decision else []
    last_changes = state.changes_before(owner, [*used, *by_condition], raised.changes)
    # A lock or a field's first value tells nothing about this run.
    changes = [change for change in last_changes if not is_opaque(change.new) and not is_constant(change)]
    yield from state.facts(sorted(changes, key=lambda change: -change.time)[:MAX_CHANGES])
    if decision:
        yield state.decided(decision)


def _missing_fields(state: StateIndex[Any], owner: Owner, raised: Raise, used: Sequence[Variable]) -> Iterator[Fact]:
    """The lines that assign a missing field, none of which had run."""
    fields = state.fields(owner, raised.changes)
    for name, *_ in used:
        if name not in fields and (lines := state.code.writers((name,))):
            yield Fact(raised.origin.time, owner, f"had no field {name} yet, which is assigned", (lines[0],))
