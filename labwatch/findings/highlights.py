"""Choose the lines that a report shows: the failure's own line, and the decisions behind its cause.

The candidates, in order:

1. The line of an exception, and the lines that the cause blames or names.
2. The recorded facts behind the cause: first the line that built a wrong message. A condition says why something
   happened, so it precedes a change.
3. The functions that the cause names.

The code that has decided for the first candidate follows it at once. For a helper, this is the caller that chose the
path. For a condition, these are the helpers whose results it tests, and a line that should have changed its fields.

A line that has never run cannot have caused the failure. So the last line on the way to it comes first, with a note.
The report shows the first MAX_FUNCTIONS functions that have a candidate. The marks of each come from one pass.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Literal, NamedTuple

from labrpc.harness.stacks.source_files import head_of, is_docstring, name_of
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.locate import functions_of, locate
from labwatch.findings.passes import in_same_pass
from labwatch.source import Line, Source
from labwatch.source.unreached import last_reached

NEVER_RAN = "never ran"

MAX_FUNCTIONS = 2  # besides a helper. More excerpts leave no room for the statements around their lines
MAX_HELPER = 4  # statements. A function of this size seldom decides anything by itself


class Highlight(NamedTuple):
    """A line to show. It stands for itself, for its whole function, or is only an input of another highlight.

    The line of a helper needs little context, because its caller has decided.
    """

    line: Line
    fact: Fact | None = None  # what happened in this line
    role: Literal["line", "function", "input", "helper"] = "line"
    note: str = ""  # what is true of this line in the whole trial


def find_highlights(findings: Sequence[Finding], facts: Sequence[Fact], trial: AnyModel) -> tuple[Highlight, ...]:
    """Return the highlights of some findings, the most telling one first. `facts` may belong to any finding."""
    recorded = [Highlight(fact.stack[0], fact) for fact in sorted(facts, key=_rank) if fact.stack]
    candidates = _candidates(findings, recorded, trial)
    if not candidates:
        return ()
    first = candidates[0]
    stack = next(
        (
            highlight.fact.stack
            for highlight in recorded
            if highlight.fact and highlight.line.location == first.line.location
        ),
        (),
    )
    caller = _deciding_caller(stack, trial)
    candidates[1:1] = [Highlight(caller)] if caller else _behind_condition(first.line, recorded, trial)

    by_function: dict[object, list[Highlight]] = {}
    for highlight in candidates:
        if len(by_function) < MAX_FUNCTIONS + bool(caller) or _function_of(highlight.line, trial) in by_function:
            by_function.setdefault(_function_of(highlight.line, trial), []).append(highlight)
    for highlight in recorded:
        by_function.get(_function_of(highlight.line, trial), []).append(highlight._replace(role="input"))
    if caller:
        helper = _function_of(first.line, trial)
        by_function[helper] = [highlight._replace(role="helper") for highlight in by_function[helper]]
    highlights = [highlight for of_function in by_function.values() for highlight in _of_one_pass(of_function, trial)]
    inputs = [line for highlight in highlights for line in _inputs_of(highlight.line, trial)]
    return *highlights, *(Highlight(line, role="input") for line in inputs if _function_of(line, trial) in by_function)


def _candidates(findings: Sequence[Finding], recorded: Sequence[Highlight], trial: AnyModel) -> list[Highlight]:
    """The findings' lines, their facts and their functions. Without facts of their own, other facts may fit them."""
    lines = [line for finding in findings if (line := finding.blamed or finding.quoted)]
    lines += [line for finding in findings for line in finding.lines if line]
    functions = [Highlight(line, role="function") for finding in findings for line in functions_of(finding, trial)]
    telling = [highlight for highlight in recorded if highlight.fact and not highlight.fact.is_routine]
    if own := {fact.stack[0] for finding in findings for fact in locate(finding, trial) if fact.stack}:
        telling = [highlight for highlight in telling if highlight.line in own]
    elif any(finding.blamed for finding in findings):
        telling = []
    elif named := {_function_of(line, trial) for line in (*lines, *(highlight.line for highlight in functions))}:
        telling = [highlight for highlight in telling if _function_of(highlight.line, trial) in named]

    candidates: list[Highlight] = []
    for highlight in (*map(Highlight, lines), *telling, *functions):
        if trial.evidence.source.has_file(highlight.line.file):  # an isolated server may name any file
            is_optional = bool(candidates) and highlight.role == "function"
            candidates += _having_run(highlight, recorded, trial, is_optional=is_optional)
    return candidates


def _rank(fact: Fact) -> tuple[bool, ...]:
    return fact.is_routine, not fact.is_source, not fact.has_code


def _function_of(line: Line, trial: AnyModel) -> object:
    return next(iter(trial.evidence.source.functions_at(line)), line.location)


def _is_helper(line: Line, trial: AnyModel) -> bool:
    functions = trial.evidence.source.functions_at(line)[:1]
    statements = (node for function in functions for part in function.body for node in ast.walk(part))
    return sum(isinstance(node, ast.stmt) and not is_docstring(node) for node in statements) <= MAX_HELPER


def _deciding_caller(stack: Sequence[Line], trial: AnyModel) -> Line | None:
    """If a stack begins in a helper, return the first line above all helpers, or else the last caller."""
    callers = [line for line in stack if _function_of(line, trial) != _function_of(stack[0], trial)]
    if not callers or not _is_helper(stack[0], trial):
        return None
    return next((line for line in callers if not _is_helper(line, trial)), callers[-1])


def _behind_condition(line: Line, recorded: Sequence[Highlight], trial: AnyModel) -> list[Highlight]:
    """If a line is a condition: the helpers whose results it tests, and why one of its fields has never changed."""
    code = trial.code
    if not code.condition(line):
        return []
    highlights: list[Highlight] = []
    for helper in sorted(code.helpers(line)):
        results = [each for each in code.returns(helper) if each.file == line.file]
        statements = filter(None, map(trial.evidence.source.statement, results))
        if any(isinstance(node, ast.Compare) for statement in statements for node in ast.walk(statement)):
            highlights += map(Highlight, reversed(results))
    return [
        *highlights,
        *(each for highlight in _why_constant(line, trial) for each in _having_run(highlight, recorded, trial)),
    ]


def _why_constant(condition: Line, trial: AnyModel) -> Iterator[Highlight]:
    """Yield a line that would change a field in a condition, if that field has never changed on any server."""
    state = trial.state
    if state is None:
        return
    changed = {change.variable for change in state.recording.changes if not change.is_initial}
    source = state.source
    decisions = (each for each in reversed(state.recording.decisions) if each.line.location == condition.location)
    evaluated = next((dict(decision.operands) for decision in decisions), {})
    skipped = {text for span, text in trial.code.operands(condition).items() if span not in evaluated}
    inputs = (line for name, line in trial.code.local_sources(condition).items() if name not in skipped)
    written = _names_in((condition, *inputs), source)  # a helper reads fields for other purposes
    for variable in trial.code.variables_read(condition):
        if variable[-1] in written and not any(each[: len(variable)] == variable[: len(each)] for each in changed):
            writers = (line for line in trial.code.writers(variable) if line.file == condition.file)
            writers = (line for line in writers if _names_in([line], source).issuperset(variable))
            unrun = [line for line in writers if not source.has_run(line) and not _only_restores(line, source)]
            yield from map(Highlight, sorted(unrun, key=lambda line: not source.function_has_run(line))[:1])


def _names_in(lines: Iterable[Line], source: Source) -> set[str]:
    """The names of the variables, attributes and functions in some statements, without their blocks."""
    parts = (part for statement in filter(None, map(source.statement, lines)) for part in head_of(statement))
    return {name_of(node) for part in parts for node in ast.walk(part)}


def _only_restores(line: Line, source: Source) -> bool:
    """Whether a line runs only in a constructor, or in a function outside the classes, such as Make."""
    members = (node for cls in source.nodes(ast.ClassDef) for node in cls.body)
    methods = {node.name for node in members if isinstance(node, ast.FunctionDef)}
    users = [function.name for use in source.uses(line.function) for function in source.functions_at(use)[-1:]]
    return line.function == "__init__" or (bool(users) and (methods - {"__init__"}).isdisjoint(users))


def _having_run(
    highlight: Highlight, recorded: Sequence[Highlight], trial: AnyModel, *, is_optional: bool = False
) -> Iterator[Highlight]:
    """Yield a highlight. If a recording shows that its line has never run, first yield the last line that has.

    An optional highlight in a function that has never run is left out.
    """
    state = trial.state
    if (
        state is None
        or highlight.fact
        or state.source.has_run(highlight.line)
        or not state.source.functions_at(highlight.line)
    ):
        yield highlight
        return
    reached = last_reached(highlight.line, state.source, trial.code)
    is_near = reached is not None and _function_of(reached, trial) == _function_of(highlight.line, trial)
    if reached and is_near and highlight.role == "function":
        yield highlight._replace(line=reached)
    elif reached and not is_optional:
        known = (each.fact for each in recorded if each.line.location == reached.location)
        decisions = (each for each in reversed(state.recording.decisions) if each.line.location == reached.location)
        fact = next(chain(known, (state.decided(each) for each in decisions if each.time <= state.end)), None)
        if is_near:
            yield from (Highlight(reached, fact), Highlight(highlight.line, note=NEVER_RAN))
        else:
            yield Highlight(
                reached, fact, note=f"no thread got from here to {highlight.line.function} ({highlight.line})"
            )
    elif not is_optional:
        yield Highlight(highlight.line, note=NEVER_RAN)


def _of_one_pass(highlights: Sequence[Highlight], trial: AnyModel) -> list[Highlight]:
    """Replace the facts in one function by those of the first fact's pass. The line of another pass loses its mark."""
    anchor = next((highlight.fact for highlight in highlights if highlight.fact), None)
    if anchor is None or trial.state is None:
        return list(dict.fromkeys(highlights))
    marked = (
        highlight._replace(fact=highlight.fact and in_same_pass(highlight.fact, anchor, trial.state))
        for highlight in highlights
    )
    return list(dict.fromkeys(marked))


def _inputs_of(line: Line, trial: AnyModel) -> Iterator[Line]:
    """Yield the assignments of a line's local variables, and the condition that leads to it."""
    code = trial.code
    yield from code.parts_of_condition(line).values()
    yield from code.local_writers(line)
    yield from (guard for guard, _ in code.guards(line)[-1:])
