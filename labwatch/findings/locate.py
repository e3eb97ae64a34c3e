"""Find the code behind a Finding: the recorded facts that led to it, and the functions to look at.

The most telling facts and functions come first, because a report shows only a few.
"""

import ast
import itertools
import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from labwatch import journal as j
from labwatch.findings.busy_senders import busiest_senders
from labwatch.findings.contradiction import ConflictingActions, actions_in
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact, first_facts, own_facts
from labwatch.findings.finding import ORIGIN, SHARED_OBJECT, STALLED, Family, Finding, Link
from labwatch.findings.handlers import changes_in_handler
from labwatch.findings.state_index import StateIndex, concerns, is_constant
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.source.lines import distinct
from labwatch.source.unreached import last_reached
from labwatch.stacks.source_files import is_docstring
from labwatch.state.recording import Branch, Change, Owner

STILL = 1.0  # s, which is longer than an election timeout
MAX_HELPER = 4  # statements. A function of this size seldom decides anything by itself


def locate(finding: Finding, trial: AnyModel) -> Iterator[Fact]:
    """Yield the facts behind a finding; none without a recording."""
    return own_facts(_all_facts(finding, trial), trial.evidence.references)


def facts_of_report(findings: Sequence[Finding], trial: AnyModel) -> list[Fact]:
    """Return the facts for the report of a failure, the most telling one first."""
    linked = [finding for finding in findings if finding.link is not Link.NONE]
    # These come first, because the facts of an exception or of the first cause would fill the list.
    first = [fact for finding in linked for fact in finding.facts if fact.heading or fact.time == math.inf]
    first += [fact for finding in linked if finding.kind in (ORIGIN, STALLED, SHARED_OBJECT) for fact in finding.facts]
    return first_facts(itertools.chain(first, *(locate(finding, trial) for finding in linked)))


def _all_facts(finding: Finding, trial: AnyModel) -> Iterator[Fact]:
    state = trial.state
    if state is None:
        return
    if finding.facts:  # its detector has read the recording itself
        yield from finding.facts
        return
    if finding.recorded:
        yield from _describe_wrong_step(finding, state)
        return

    if is_about_traffic(finding):
        yield from busiest_senders(state, [event for event in finding.events if isinstance(event, j.Sent)])
    elif actions := actions_in(finding, state):
        yield from ConflictingActions(finding, actions, trial, state).facts()


def is_about_traffic(finding: Finding) -> bool:
    are_requests = bool(finding.events) and all(isinstance(event, j.Sent) for event in finding.events)
    is_about_state = finding.variables or finding.facts or finding.recorded
    return are_requests and not is_about_state


def _describe_wrong_step(finding: Finding, state: StateIndex[Any]) -> Iterator[Fact]:
    """Yield the step that has broken an invariant, with its reason, and then the context that the invariant gives."""
    step = finding.recorded[0]
    for item in finding.recorded:
        match item:
            case Change() if item is step and not item.is_initial:
                yield from state.with_reason(item, item.time)
            case Change():
                yield state.fact(item)
            case Branch():
                yield state.decided(item)
            case j.Saved():
                yield from state.save(item, "saved here, and not again before the wrong step")
            case Fact():
                yield item


# --- the name of a mistake, by which failures are grouped ---


def main_finding(findings: Sequence[Finding]) -> Finding | None:
    """Return the first finding that explains the failure, or else a stall."""
    for finding in findings:
        if finding.link is not Link.NONE and finding.family not in (Family.CONTEXT, Family.HINT):
            return finding
    return next((finding for finding in findings if finding.kind == STALLED), None)


def most_telling_line(finding: Finding, trial: AnyModel) -> Line | None:
    """Return a finding's own line, or else a line of its first function, or else the line of its first fact."""
    if finding.blamed or finding.quoted:
        return finding.blamed or finding.quoted
    functions = functions_of(finding, trial)
    if functions:
        return functions[0]
    for fact in locate(finding, trial):
        if fact.stack:
            return fact.stack[0]
    return None


# --- the functions that a cause names ---


def functions_of(finding: Finding, trial: AnyModel) -> list[Line]:
    """Return a line in each function to look at: the finding's own places, or else those that its events lead to."""
    if not finding.places:
        lines = [*_handlers_in(finding, trial), *_last_writers(finding, trial)]
        return _in_functions_that_ran(lines, trial)
    if finding.family is Family.STAGE:  # the mistake may be that the stage's code has never run
        return distinct(finding.places)
    return _in_functions_that_ran(finding.places, trial)


def pointed_to(finding: Finding, trial: AnyModel) -> list[Line]:
    """Return those of a finding's functions into which its evidence points.

    If no recorded line has decided, as when code is missing, a finding keeps the functions that should have done the
    job. So does one about the number of messages, because each function on the way to their Call has a part in it.
    """
    functions = functions_of(finding, trial)
    facts = [fact for fact in first_facts(locate(finding, trial)) if fact.stack]
    has_lead = finding.blamed or any(fact.is_source or _is_telling_condition(fact) for fact in facts)
    is_stage_without_lead = finding.family is Family.STAGE and not has_lead
    is_missing_code = not facts or is_stage_without_lead
    if is_missing_code or trial.state is None or is_about_traffic(finding):
        return functions
    names = {line.function for line in _lines_with_evidence(finding, facts, trial, trial.state)}
    return [line for line in functions if line.function in names]  # a subclass may override one of them


def _is_telling_condition(fact: Fact) -> bool:
    return fact.has_code and not fact.is_routine


def _lines_with_evidence(
    finding: Finding, facts: Sequence[Fact], trial: AnyModel, state: StateIndex[Any]
) -> Iterator[Line]:
    """Yield a finding's own lines, those that have decided or made a value, and those that have left one stuck."""
    yield from filter(None, (finding.blamed, finding.quoted, *finding.lines))
    conditions = list(filter(_is_telling_condition, facts))
    deciding_functions = {fact.stack[0].function for fact in conditions if not trial.code.is_loop(fact.stack[0])}
    has_only_messages = finding.family is Family.WRONG_STEP and finding.blamed is None  # so each change may be the step
    for fact in facts:
        is_change = fact.position != math.inf and not fact.has_code and not fact.is_routine
        is_leading = fact is facts[0] or fact.is_source
        may_be_step = has_only_messages and is_change
        if is_leading or fact in conditions or may_be_step:
            has_decided = fact.stack[0].function in deciding_functions
            is_on_behalf = not has_decided if finding.blamed else is_helper(fact.stack[0], trial)  # of its caller
            yield from fact.stack[: 2 if is_on_behalf else 1]

    if finding.recorded:  # an invariant takes its places from the run, such as the helpers that have computed a value
        callers = {line.function for fact in facts for line in fact.stack[1:]}
        yield from (line for line in finding.places if line and line.function not in callers)

    first = finding.events[0] if has_only_messages and finding.places and finding.events else None
    if isinstance(first, j.Delivered) and first.call in trial.calls:  # a reply that should have changed something
        origin = state.recording.origins.get(trial.calls[first.call].sent.number)
        yield from origin.stack[:1] if origin else ()

    if finding.family is Family.WRONG_STEP:  # its condition has let a thread pass, and has waited for no field
        return
    for condition in conditions:
        for variable in trial.code.variables_read(condition.stack[0]):
            if not _stands_still(variable, condition, state):
                continue
            for writer in trial.code.writers(variable):
                has_run = state.source.function_has_run(writer)
                yield writer if has_run else last_reached(writer, state.source, trial.code) or writer


def _stands_still(variable: Variable, condition: Fact, state: StateIndex[Any]) -> bool:
    """Whether a field that a condition reads has kept its value for a while before the failure."""
    if not isinstance(condition.owner, Owner):
        return False
    changes = state.between(condition.owner, [variable], state.end - STILL, state.end)
    return all(change.is_initial for change in changes)


def is_helper(line: Line, trial: AnyModel) -> bool:
    return size_of_function(line, trial) <= MAX_HELPER


def size_of_function(line: Line, trial: AnyModel) -> int:
    """Count the statements of the innermost function around a line, including nested ones."""
    functions = trial.evidence.source.functions_at(line)
    if not functions:
        return 0
    statements = [node for node in ast.walk(functions[0]) if isinstance(node, ast.stmt) and not is_docstring(node)]
    return len(statements) - 1  # without the `def` itself


def _in_functions_that_ran(lines: Iterable[Line | None], trial: AnyModel) -> list[Line]:
    """Leave out the lines of functions that have never run. Only a recording tells which these are."""
    if trial.state is None:
        return distinct(lines)
    source = trial.evidence.source
    return [line for line in distinct(lines) if source.function_has_run(line) or not source.functions_at(line)]


def _handlers_in(finding: Finding, trial: AnyModel) -> Iterator[Line | None]:
    """Yield the handlers that begin or end in a finding's events, the last one first. This needs no recording."""
    are_replies = all(isinstance(event, j.Delivered) for event in finding.events)  # that contradict each other
    for event in reversed(finding.events):
        is_of_handler = isinstance(event, j.Began | j.Ended) or are_replies
        call = trial.calls.get(event.call) if is_of_handler and isinstance(event, j.OfCall) else None
        if call:
            yield trial.source.head(call.sent.method_name)


def _last_writers(finding: Finding, trial: AnyModel) -> Iterator[Line]:
    """Yield the lines that gave a finding's main variable its values in its last and its first event, with callers.

    Screen: raft-is_majority.
    """
    state = trial.state
    if state is None or not finding.variables:
        return
    actions = actions_in(finding, state)
    if not actions:
        return
    field = trial.field(finding.variables[0])
    first, last = actions[0], actions[-1]

    if first.handled and first.handled is last.handled:
        # The finding is about one handler. If that handler has skipped the field, an earlier writer is not to blame.
        changes = changes_in_handler(state, first.handled)
        if not any(concerns(change, field) for change in changes):
            return

    for action in (last, first):
        if action.owner.server != last.owner.server:
            continue  # the last action's server has done wrong, so another server's field explains nothing
        for change in state.last_changes(action.owner, [field], action.time):
            if not is_constant(change):
                yield from change.origin.stack[:2]
