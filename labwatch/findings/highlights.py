"""Choose the lines that a report shows: the failure's own line, and the decisions behind its cause.

The candidates, in order:

1. The line of an exception, the line that has made a wrong value, and the lines that the cause blames or names.
2. The recorded facts behind the cause: first the line that built a wrong message. A condition says why something
   happened, so it precedes a change.
3. The functions that the cause names.

The code that has decided for the first candidate follows it at once. For a helper, this is the caller that chose the
path. For a condition, these are the helpers whose results it tests, and a line that should have changed its fields.
A call of a setter, a method that only stores its arguments, counts as the assignment itself.

A line that has never run cannot have caused the failure. So the last line on the way to it comes first, with a note.
The report shows the first MAX_FUNCTIONS functions that have a candidate. The marks of each come from one pass.
"""

from __future__ import annotations

import ast
from collections.abc import Container, Iterator, Sequence
from typing import Any, Literal, NamedTuple

from labrpc.harness.stacks.source_files import is_docstring
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import ORIGIN, Finding
from labwatch.findings.locate import functions_of, locate
from labwatch.findings.passes import in_same_pass
from labwatch.findings.state_index import StateIndex, concerns
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.source.unreached import last_reached, names_in, unrun_assignment

MAX_FUNCTIONS = 2  # besides a helper. More excerpts leave no room for the statements around their lines
MAX_HELPER = 4  # statements. A function of this size seldom decides anything by itself
OPERATORS = (ast.Compare, ast.BoolOp, ast.BinOp, ast.UnaryOp, ast.IfExp)


class Highlight(NamedTuple):
    """A line to show. It stands for itself, for its whole function, or is only an input of another highlight.

    The line of a helper needs little context, because its caller has decided. A "value" is the line that has computed
    the value which decided in the first excerpt; it gets its room before a second excerpt does.
    """

    line: Line
    fact: Fact | None = None  # what happened in this line
    role: Literal["line", "function", "input", "helper", "value"] = "line"
    note: str = ""  # what is true of this line in the whole trial
    caller: Line | None = None  # of a setter, if that caller has no excerpt


def find_highlights(findings: Sequence[Finding], facts: Sequence[Fact], trial: AnyModel) -> tuple[Highlight, ...]:
    """Return the highlights of some findings, the most telling one first. `facts` may belong to any finding."""
    recorded = [Highlight(fact.stack[0], fact) for fact in sorted(facts, key=_rank) if fact.stack]
    candidates = _candidates(findings, recorded, trial)
    if not candidates:
        return ()

    first, *others = candidates
    caller = _caller_of_helper(first.line, recorded, trial)
    if caller:
        origins = [Highlight(finding.quoted) for finding in findings if finding.kind == ORIGIN and finding.quoted]
        by_function = _first_functions([first, *origins, Highlight(caller), *others], MAX_FUNCTIONS + 1, trial)
    else:
        comparisons = _comparisons_in_helpers(_first_condition(candidates, trial), trial)
        assignments = _missing_assignments(first.line, recorded, trial)
        by_function = _first_functions([first, *comparisons, *assignments, *others], MAX_FUNCTIONS, trial)

    for of_function in list(by_function.values())[1:]:
        of_function[0] = _with_caller_of_setter(of_function[0], by_function, trial)

    # A function that is shown anyway also gets the other facts about its lines.
    for highlight in recorded:
        function = _function_of(highlight.line, trial)
        if function in by_function:
            by_function[function].append(highlight._replace(role="input"))
    if caller:
        helper = _function_of(first.line, trial)
        by_function[helper] = [highlight._replace(role="helper") for highlight in by_function[helper]]

    highlights: list[Highlight] = []
    for of_function in by_function.values():
        highlights += _of_one_pass(of_function, trial)
    inputs: list[Highlight] = []
    for highlight in highlights:
        inputs += _inputs_of(highlight.line, trial)
    of_first = [each for each in highlights if _function_of(each.line, trial) == _function_of(first.line, trial)]
    deciding = [each for each in of_first if each.fact and each.fact.has_code]  # conditions
    if not any(finding.lines for finding in findings):  # otherwise the detector knows where else to look
        deciding += of_first[:1]
    chosen = *highlights, *_deciding_values(deciding, trial), *inputs
    return tuple(highlight for highlight in chosen if highlight.line.file not in trial.evidence.references)


def _rank(fact: Fact) -> tuple[bool, ...]:
    """Return a sort key: the line that built a wrong message, then conditions, then changes, and first values last."""
    return fact.is_routine, not fact.is_source, not fact.has_code


def _function_of(line: Line, trial: AnyModel) -> object:
    """Return a key for the innermost function around a line. A line outside any function has a key of its own."""
    functions = trial.evidence.source.functions_at(line)
    return functions[0] if functions else line.location


def _first_functions(candidates: Sequence[Highlight], limit: int, trial: AnyModel) -> dict[object, list[Highlight]]:
    """Group candidates by their functions, and keep the first `limit` groups."""
    by_function: dict[object, list[Highlight]] = {}
    for highlight in candidates:
        function = _function_of(highlight.line, trial)
        if function in by_function:
            by_function[function].append(highlight)
        elif len(by_function) < limit:
            by_function[function] = [highlight]
    return by_function


# --- the candidates ---


def _candidates(findings: Sequence[Finding], recorded: Sequence[Highlight], trial: AnyModel) -> list[Highlight]:
    """Return the findings' lines, then their facts, and then their functions."""
    main_lines = [finding.blamed or finding.quoted for finding in findings]
    further_lines = [line for finding in findings for line in finding.lines]
    lines = [Highlight(line) for line in (*main_lines, *further_lines) if line]
    functions = [Highlight(line, role="function") for finding in findings for line in functions_of(finding, trial)]
    facts = _fitting_facts(findings, recorded, [*lines, *functions], trial)

    candidates: list[Highlight] = []
    for highlight in (*lines, *facts, *functions):
        if not trial.evidence.source.has_file(highlight.line.file):  # an isolated server may name any file
            continue
        if trial.state is None or not _has_never_run(highlight, trial.state):
            candidates.append(highlight)
        elif highlight.role == "function" and trial.state.source.function_has_run(highlight.line):
            # The line only stands for its function, so another line of that function will do.
            reached = last_reached(highlight.line, trial.state.source, trial.code)
            if reached:
                candidates.append(highlight._replace(line=reached))
        elif highlight.role == "line" or not candidates:  # a function that has never run is only a last resort
            candidates += _way_to_line_that_never_ran(highlight.line, recorded, trial, trial.state)
    return candidates


def _fitting_facts(
    findings: Sequence[Finding], recorded: Sequence[Highlight], named: Sequence[Highlight], trial: AnyModel
) -> list[Highlight]:
    """Return the recorded facts that may choose a function to show. `named` are the findings' lines and functions.

    The facts of a later finding would show code that the first cause says nothing about. Screen: raft-next_message.
    """
    unusual = [highlight for highlight in recorded if highlight.fact and not highlight.fact.is_routine]
    own_lines: set[Line] = set()
    for finding in findings:
        own_lines.update(fact.stack[0] for fact in locate(finding, trial) if fact.stack)
    if own_lines:
        return [highlight for highlight in unusual if highlight.line in own_lines]

    # The findings have no facts of their own. Other facts fit if they lie in the functions that the findings name.
    if not named:
        return unusual
    named_functions = {_function_of(highlight.line, trial) for highlight in named}
    return [highlight for highlight in unusual if _function_of(highlight.line, trial) in named_functions]


def _has_never_run(highlight: Highlight, state: StateIndex[Any]) -> bool:
    """Whether a recording shows that a line has never run. It knows only about the lines in functions."""
    if highlight.fact:
        return False
    return bool(state.source.functions_at(highlight.line)) and not state.source.has_run(highlight.line)


def _way_to_line_that_never_ran(
    line: Line, recorded: Sequence[Highlight], trial: AnyModel, state: StateIndex[Any]
) -> Iterator[Highlight]:
    """Yield the last line that has run on the way to a line that has not, with a note. Screen: raft-spawn."""
    until = state.recording.until  # the recorded run may have ended there
    deadline = "" if until is None else f" by {until:.1f} s"
    never_ran = Highlight(line, note=f"had not run{deadline}" if deadline else "never ran")
    reached = last_reached(line, state.source, trial.code)
    if reached is None:
        yield never_ran
    elif _function_of(reached, trial) == _function_of(line, trial):
        yield Highlight(reached, _last_fact_at(reached, recorded, state))
        yield never_ran
    else:
        note = f"no thread got from here to {line.function} ({line}){deadline}"
        yield Highlight(reached, _last_fact_at(reached, recorded, state), note=note)


def _last_fact_at(line: Line, recorded: Sequence[Highlight], state: StateIndex[Any]) -> Fact | None:
    """Return the report's fact about a line, or else the line's last decision on any server."""
    for highlight in recorded:
        if highlight.line.location == line.location:
            return highlight.fact
    for decision in reversed(state.recording.decisions):
        if decision.line.location == line.location and decision.time <= state.end:
            return state.decided(decision)
    return None


# --- the code that has decided for the first candidate ---


def _caller_of_helper(line: Line, recorded: Sequence[Highlight], trial: AnyModel) -> Line | None:
    """If a fact happened in a line of a helper, return the nearest caller that is no helper, or else the outermost one.

    Screen: raft-Start.
    """
    stacks = [each.fact.stack for each in recorded if each.fact and each.line.location == line.location]
    if not stacks or not _is_helper(line, trial):
        return None
    callers = [caller for caller in stacks[0] if _function_of(caller, trial) != _function_of(line, trial)]
    for caller in callers:
        if not _is_helper(caller, trial):
            return caller
    return callers[-1] if callers else None


def _with_caller_of_setter(highlight: Highlight, shown: Container[object], trial: AnyModel) -> Highlight:
    """If a later excerpt has a change in a helper that tests nothing, name the helper's caller.

    A further excerpt would not fit. `shown` has the functions with one. Screen: helper-hides-the-missing-notify.
    """
    fact = highlight.fact
    if fact is None or fact.has_code or len(fact.stack) < 2 or not _is_helper(highlight.line, trial):
        return highlight
    caller = fact.stack[1]
    if trial.code.guards(highlight.line) or _function_of(caller, trial) in shown:
        return highlight
    return highlight._replace(caller=caller)


def _is_helper(line: Line, trial: AnyModel) -> bool:
    """Whether the innermost function around a line has at most MAX_HELPER statements, including nested ones."""
    functions = trial.evidence.source.functions_at(line)
    if not functions:
        return True
    statements = [node for node in ast.walk(functions[0]) if isinstance(node, ast.stmt) and not is_docstring(node)]
    statements.remove(functions[0])  # the `def` itself
    return len(statements) <= MAX_HELPER


def _first_condition(candidates: Sequence[Highlight], trial: AnyModel) -> Line:
    """Return the first candidate's line. If that line only stores a value, a condition before it has decided."""
    first = candidates[0].line
    guards = [guard.location for guard, _ in trial.code.guards(first)]
    conditions = (each.line for each in candidates if each.line.location in guards)
    return first if trial.code.condition(first) else next(conditions, first)


def _comparisons_in_helpers(line: Line, trial: AnyModel) -> Iterator[Highlight]:
    """If a condition tests the result of a function that compares something, yield that function's `return`s.

    In `if self.is_majority(votes):`, the wrong comparison is not in the condition itself. Screen: raft-is_majority.
    """
    code = trial.code
    if not code.condition(line):
        return
    for helper in sorted(code.helpers(line)):
        returns = [result for result in code.returns(helper) if result.file == line.file]
        if any(_has_node(result, (ast.Compare,), trial) for result in returns):
            for result in reversed(returns):
                yield Highlight(result)


def _has_node(line: Line, kinds: tuple[type[ast.AST], ...], trial: AnyModel) -> bool:
    statement = trial.evidence.source.statement(line)
    return statement is not None and any(isinstance(node, kinds) for node in ast.walk(statement))


def _missing_assignments(condition: Line, recorded: Sequence[Highlight], trial: AnyModel) -> Iterator[Highlight]:
    """If a condition tests a field that has never changed on any server, yield an assignment to it that never ran.

    If `commitIndex` stays 0, the thread that waits for it is not to blame. Screen: slip-unrelated.
    """
    state = trial.state
    if state is None or not trial.code.condition(condition):
        return
    changes = [change for change in state.recording.changes if not change.is_initial]
    for field in _fields_tested_by(condition, state):
        if any(concerns(change, field) for change in changes):
            continue
        assignment = unrun_assignment(field, condition.file, state.source, trial.code)
        if assignment:
            yield from _way_to_line_that_never_ran(assignment, recorded, trial, state)


def _fields_tested_by(condition: Line, state: StateIndex[Any]) -> list[Variable]:
    """Return the fields that a condition names, or that the assignments of its local variables name.

    The fields that only its helpers read do not count, because a helper also reads fields for other purposes.
    """
    lines = [condition, *state.code.local_sources(condition).values()]
    names = names_in(lines, state.source)
    return [field for field in state.code.variables_read(condition) if field[-1] in names]


# --- the other lines of an excerpt ---


def _of_one_pass(highlights: Sequence[Highlight], trial: AnyModel) -> list[Highlight]:
    """Replace the facts in one function by those of the first fact's pass. The line of another pass loses its fact."""
    facts = [highlight.fact for highlight in highlights if highlight.fact]
    of_one_pass = []
    for highlight in highlights:
        if highlight.fact and trial.state:
            highlight = highlight._replace(fact=in_same_pass(highlight.fact, facts[0], trial.state))
        if highlight not in of_one_pass:
            of_one_pass.append(highlight)
    return of_one_pass


def _deciding_values(highlights: Sequence[Highlight], trial: AnyModel) -> Iterator[Highlight]:
    """Yield the lines that compute the local variables which some highlights read.

    A line that only copies a value says no more than the value in the note does.
    Screen: vote-with-a-local-variable.
    """
    for highlight in highlights:
        if highlight.role != "line":
            continue
        for assignment in trial.code.local_sources(highlight.line).values():
            is_in_function = _function_of(assignment, trial) == _function_of(highlight.line, trial)
            if is_in_function and assignment.number < highlight.line.number and _has_node(assignment, OPERATORS, trial):
                yield Highlight(assignment, role="value")


def _inputs_of(line: Line, trial: AnyModel) -> Iterator[Highlight]:
    """Yield the assignments of the local variables that a line reads, and the last condition before the line.

    Screen: raft-next_message.
    """
    inputs = list(trial.code.local_writers(line))
    guards = trial.code.guards(line)
    if guards:
        last_condition, _ = guards[-1]
        inputs.append(last_condition)
    for each in inputs:
        if _function_of(each, trial) == _function_of(line, trial):  # a nested function may read its parent's variables
            yield Highlight(each, role="input")
