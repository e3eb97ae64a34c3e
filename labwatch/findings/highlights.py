"""Choose the lines that a report shows. Each excerpt has one of three reasons, which `_lines_with_a_reason` orders:

1. The cause names the line, as it does the line of an exception or of a wrong step.
2. The line is a condition that has allowed the wrong step, or has kept the missing step from happening.
3. The line has made the wrong value.

A line that only ran last, or only shows the state of a server, gets no excerpt. If no line has a reason, but the cause
points to a single function, the report shows that function. Otherwise an empty row is better than correct code.

A helper decides little by itself. So the caller of a short helper follows it at once, and so does the comparison in a
helper that a condition calls. A line that has never run stands for the last line on the way to it.

The report shows the first MAX_FUNCTIONS functions with such a line. The marks of each come from one visit.
"""

import ast
from collections.abc import Iterator, Sequence
from typing import Any, Literal, NamedTuple

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact, first_facts
from labwatch.findings.finding import EXCEPTION, LAST_SET, ORIGIN, STALLED, Family, Finding, Link
from labwatch.findings.locate import functions_of, is_helper, locate
from labwatch.findings.same_visit import in_same_visit
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line
from labwatch.source.data_flow import assignments_before
from labwatch.source.unreached import last_reached

MAX_FUNCTIONS = 2  # besides a helper. More excerpts leave no room for the statements around their lines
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
    is_reached: bool = False  # whether it is on the stack of a thread that has stopped there


def choose_lines(findings: Sequence[Finding], trial: AnyModel) -> tuple[Highlight, ...]:
    """Return the lines for the report of a failure, given all its findings."""
    return find_highlights(with_excerpts(findings), trial)


def with_excerpts(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings whose code a report shows: an exception and its origin, the first cause, and a stall."""
    findings = [finding for finding in findings if finding.link is not Link.NONE]
    exceptions = [finding for finding in findings if finding.is_exception]
    context = [finding for finding in findings if finding.kind in (ORIGIN, STALLED)]
    others = [finding for finding in findings if finding.kind not in (EXCEPTION, ORIGIN, LAST_SET, STALLED)]
    causes = [finding for finding in others if finding.observation]
    causes.sort(key=lambda cause: not _has_evidence(cause))  # a warning of the rules may have only a sentence
    if not causes and not context:  # a finding without a sentence may still have a line, such as an endless loop
        causes = [finding for finding in others if finding.quoted or finding.facts or finding.events]
    origins = [finding for finding in context if finding.kind == ORIGIN]
    stalls = [finding for finding in context if finding.kind == STALLED]
    if causes:
        is_mistake_seen = causes[0].blamed or causes[0].family in (Family.PITFALL, Family.DEFECT)
        if is_mistake_seen:  # so the exception is its effect
            return [causes[0], *exceptions, *origins, *stalls]
    return [*exceptions, *origins, *causes[:1], *stalls]


def _has_evidence(finding: Finding) -> bool:
    points_to_code = _named_lines(finding) or finding.places
    points_to_run = finding.facts or finding.events or finding.recorded
    return bool(points_to_code or points_to_run)


def find_highlights(findings: Sequence[Finding], trial: AnyModel) -> tuple[Highlight, ...]:
    """Return the highlights of some findings, the most telling one first."""
    facts_by_finding = [_facts_for_marks(finding, trial) for finding in findings]
    facts = [fact for of_finding in facts_by_finding for fact in of_finding]
    candidates = _reached(_lines_with_a_reason(findings, facts_by_finding, trial), facts, trial)
    candidates = candidates or _only_function(findings, trial)
    if not candidates:
        return ()

    first, *others = candidates
    # A line on a thread's stack has its callers in the chain, and has decided nothing.
    callers = [] if first.is_reached else _callers_of_helper(first.line, facts, trial)
    if callers:
        first_lines = [line for finding in findings for line in _named_lines(finding)[:1]]
        leading = [highlight for highlight in others if highlight.line in first_lines]
        by_function = _first_functions([first, *leading, *callers, *others], MAX_FUNCTIONS + len(callers), trial)
    else:
        comparisons = () if first.is_reached else _comparisons_in_helpers(first.line, trial)
        by_function = _first_functions([first, *comparisons, *others], MAX_FUNCTIONS, trial)

    # A function that is shown anyway also gets the findings' other lines and facts.
    others = [Highlight(line) for finding in findings for line in _named_lines(finding)]
    for highlight in (*others, *(Highlight(fact.stack[0], fact, "input") for fact in facts)):
        function = _function_of(highlight.line, trial)
        if function in by_function:
            by_function[function].append(highlight)
    if callers:
        helper = _function_of(first.line, trial)
        by_function[helper] = [highlight._replace(role="helper") for highlight in by_function[helper]]

    highlights: list[Highlight] = []
    for of_function in by_function.values():
        highlights += _of_one_visit(of_function, trial)
    inputs: list[Highlight] = []
    for highlight in highlights:
        inputs += _inputs_of(highlight.line, trial)
    of_first = [each for each in highlights if _function_of(each.line, trial) == _function_of(first.line, trial)]
    deciding = [each for each in of_first if each.fact and each.fact.has_code]  # conditions
    if not any(finding.lines or finding.inputs for finding in findings):  # otherwise the detector knows where to look
        deciding += of_first[:1]
    values = [Highlight(line, role="value") for finding in findings for line in finding.inputs]
    values = [value for value in values if _function_of(value.line, trial) in by_function]
    chosen = *highlights, *values, *_deciding_values(deciding, trial), *inputs
    return tuple(highlight for highlight in chosen if highlight.line.file not in trial.evidence.references)


def _facts_for_marks(finding: Finding, trial: AnyModel) -> list[Fact]:
    """Return a finding's facts that have a line.

    A routine fact, which correct runs have too, counts only if it comes first or the cause names its line.
    """
    named = {line.location for line in _named_lines(finding)}
    facts = [fact for fact in first_facts(locate(finding, trial)) if fact.stack]
    if trial.evidence.is_hang:  # a condition that lets a thread pass does not block it
        facts.sort(key=lambda fact: fact.is_routine and fact.has_code)
    return facts[:1] + [fact for fact in facts[1:] if not fact.is_routine or fact.stack[0].location in named]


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


# --- the reasons for an excerpt ---


def _lines_with_a_reason(
    findings: Sequence[Finding], facts_by_finding: Sequence[Sequence[Fact]], trial: AnyModel
) -> Iterator[Highlight]:
    """Yield the lines that may get an excerpt, in order. Each finding's first line precedes all further ones."""
    by_finding = []
    for finding, facts in zip(findings, facts_by_finding, strict=True):
        fact_at = {fact.stack[0].location: fact for fact in reversed(facts)}
        lines = list(dict.fromkeys(_named_lines(finding)))[:MAX_FUNCTIONS]  # further ones only show the way there
        on_stack = {line.location for line in finding.stack.lines} if finding.stack else set()
        if trial.state is None:  # then the lab knows of a line only from a stack, as at a wait
            on_stack |= {line.location for line in lines if trial.evidence.source.has_run(line)}
        highlights = [
            Highlight(line, fact_at.get(line.location), is_reached=line.location in on_stack) for line in lines
        ]
        highlights += [Highlight(fact.stack[0], fact) for fact in _deciding_facts(finding, facts)]
        by_finding.append(highlights)
    for highlights in by_finding:
        yield from highlights[:1]
    for highlights in by_finding:
        yield from highlights[1:]


def _named_lines(finding: Finding) -> list[Line]:
    return [line for line in (finding.blamed or finding.quoted, *finding.lines) if line]


def _deciding_facts(finding: Finding, facts: Sequence[Fact]) -> list[Fact]:
    """Return a finding's deciding condition, and the line that has made its wrong value. Other facts are context."""
    if finding.kind == EXCEPTION:  # the origin of its value is a finding of its own
        return []
    if finding.blamed:  # this line is the wrong step. Its reason follows it, and then its effects
        return [fact for fact in facts[:2] if fact.has_code]
    named_functions = {line.function for line in _named_lines(finding)}
    conditions = [fact for fact in facts if fact.has_code and fact.stack[0].function not in named_functions][:1]
    sources = [fact for fact in facts if fact.is_source][:1]
    if sources and sources[0] is facts[0]:  # no condition can explain it
        return [*sources, *conditions]
    if sources or named_functions or finding.family is Family.STAGE:  # a stage is about a step that is missing
        return [*conditions, *sources]
    return [*conditions, *facts[:1]]


def _only_function(findings: Sequence[Finding], trial: AnyModel) -> list[Highlight]:
    """If the first cause names one function, return it. Several would only be guesses. Screen: service-Append."""
    lines = [line for finding in findings if finding.observation for line in functions_of(finding, trial)]
    return [Highlight(lines[0], role="function")] if len(lines) == 1 else []


# --- lines that have never run ---


def _reached(highlights: Iterator[Highlight], facts: Sequence[Fact], trial: AnyModel) -> list[Highlight]:
    """Replace each line that has never run by the last line on the way to it."""
    reached: list[Highlight] = []
    for highlight in highlights:
        if not trial.evidence.source.has_file(highlight.line.file):  # an isolated server may name any file
            continue
        if trial.state is None or not _has_never_run(highlight, trial.state):
            reached.append(highlight)
        else:
            reached += _way_to_line_that_never_ran(highlight.line, facts, trial, trial.state)
    return reached


def _has_never_run(highlight: Highlight, state: StateIndex[Any]) -> bool:
    """Whether a recording shows that a line has never run. It knows only about the lines in functions."""
    if highlight.fact or highlight.is_reached:
        return False
    return bool(state.source.functions_at(highlight.line)) and not state.source.has_run(highlight.line)


def _way_to_line_that_never_ran(
    line: Line, facts: Sequence[Fact], trial: AnyModel, state: StateIndex[Any]
) -> Iterator[Highlight]:
    """Yield the last line that has run on the way to a line that has not, with a note. Screen: raft-spawn."""
    until = state.recording.until  # the recorded run may have ended there
    deadline = "" if until is None else f" by {until:.1f} s"
    never_ran = Highlight(line, note=f"had not run{deadline}" if deadline else "never ran")
    reached = last_reached(line, state.source, trial.code)
    if reached is None:
        yield never_ran
    elif _function_of(reached, trial) == _function_of(line, trial):
        yield Highlight(reached, _last_fact_at(reached, facts, state))
        yield never_ran
    else:
        note = f"no thread got from here to {line.function} ({line}){deadline}"
        yield Highlight(reached, _last_fact_at(reached, facts, state), note=note)


def _last_fact_at(line: Line, facts: Sequence[Fact], state: StateIndex[Any]) -> Fact | None:
    """Return the report's fact about a line, or else the line's last decision on any server."""
    for fact in facts:
        if fact.stack[0].location == line.location:
            return fact
    for decision in reversed(state.recording.decisions):
        if decision.line.location == line.location and decision.time <= state.end:
            return state.decided(decision)
    return None


# --- the code that has decided for the first line ---


def _callers_of_helper(line: Line, facts: Sequence[Fact], trial: AnyModel) -> list[Highlight]:
    """If a fact happened in a line of a helper, return its caller. If that is a helper, too, add the nearest other one.

    Screen: raft-Start.
    """
    fact = next((fact for fact in facts if fact.stack[0].location == line.location), None)
    if fact is None or trial.state is None or not is_helper(line, trial):
        return []
    callers = [caller for caller in fact.stack if _function_of(caller, trial) != _function_of(line, trial)]
    if not callers:
        return []
    deciding = next((caller for caller in callers if not is_helper(caller, trial)), callers[-1])
    highlights = []
    for caller in dict.fromkeys([deciding, callers[0]]):
        visit = trial.state.recording.traces.visit_of_caller(line, fact.visit, caller)
        stack = fact.stack[fact.stack.index(caller) :]
        highlights.append(Highlight(caller, Fact(fact.time, fact.owner, "", stack, visit=visit)))  # with no note
    return highlights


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


# --- the other lines of an excerpt ---


def _of_one_visit(highlights: Sequence[Highlight], trial: AnyModel) -> list[Highlight]:
    """Replace the facts in one function by those of the first fact's visit. A line of another visit loses its fact.

    Only the line that has made a value keeps a note, with its own time.
    """
    facts = [highlight.fact for highlight in highlights if highlight.fact]
    of_one_visit = []
    for highlight in highlights:
        if highlight.fact and trial.state:
            fact = highlight.fact
            highlight = highlight._replace(fact=in_same_visit(fact, facts[0], trial.state))
            if fact.is_source and highlight.fact is None and fact.time < facts[0].time:
                highlight = highlight._replace(note=f"last at {fact.time:.3f} s: {fact.text}")
        if highlight not in of_one_visit:
            of_one_visit.append(highlight)
    return of_one_visit


def _deciding_values(highlights: Sequence[Highlight], trial: AnyModel) -> Iterator[Highlight]:
    """Yield the lines that compute the local variables which some highlights read.

    A line that only copies a value says no more than the note does, unless it replaces an earlier value.
    Screen: vote-with-a-local-variable.
    """
    for highlight in highlights:
        if highlight.role != "line":
            continue
        for name, assignment in trial.code.local_sources(highlight.line).items():
            is_in_function = _function_of(assignment, trial) == _function_of(highlight.line, trial)
            if not is_in_function or assignment.number >= highlight.line.number:
                continue
            if _has_node(assignment, OPERATORS, trial) or assignments_before(assignment, name, trial.evidence.source):
                yield Highlight(assignment, role="value")


def _inputs_of(line: Line, trial: AnyModel) -> Iterator[Highlight]:
    """Yield the assignments of the local variables that a line reads, and the last condition before the line.

    Screen: applies-the-previous-entry.
    """
    inputs = list(trial.code.local_writers(line))
    guards = trial.code.guards(line)
    if guards:
        last_condition, _ = guards[-1]
        inputs.append(last_condition)
    for each in inputs:
        if _function_of(each, trial) == _function_of(line, trial):  # a nested function may read its parent's variables
            yield Highlight(each, role="input")
