"""Find the origin of the value that has made a line of the solution raise an exception.

For example, `self.log[args.PrevLogIndex]` raises IndexError, because the index is -12:

1. `_suspects` chooses the expression: `args.PrevLogIndex`.
2. A Follower (labwatch.findings.origins.trail) follows it back, and yields *trails*. One has two steps: the line that
   has sent PrevLogIndex, and before that `self.nextIndex[peer] -= 7`.
3. `_steps_of_value` keeps the steps of a trail while their value *offends*. The longest result becomes the sentence:
   "server 1 changed nextIndex[0]: -4 -> -11 (raft.py:295); server 1 sent PrevLogIndex = -12 to server 0 (raft.py:278)".

A value offends if it is None and the exception says so, if it has the type that lacks an attribute, or if it is a
negative index. An index that is only too large, or a missing key, may be right, and the failing line may lack a check.
So it is followed only to a field of the same server, and only if nothing has removed an item since.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import takewhile
from typing import Any

from labwatch.findings.examined_model import AnyModel, CallResult, PassedArgument
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, ORIGIN, Finding, Link
from labwatch.findings.origins.trail import Follower, Step, Trail
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line
from labwatch.source.data_flow import nodes_at
from labwatch.state.recording import Change, Origin, Raise
from labwatch.state.values import ABSENT, Key, Object, Value

MISSING_ATTRIBUTE = re.compile(r"'(?P<type>\w+)' object has no attribute '(?P<name>\w+)'")
NONE_IN_A_MESSAGE = re.compile(r"got `None` for the field (?P<field>\w+)")  # from labgob
LOOKUP_ERRORS = ("IndexError", "KeyError")

Offends = Callable[[Value], bool]


def origin_of_exception(trial: AnyModel, *, has_cause: bool) -> Finding | None:
    """Say where the offending value of the failure's exception has come from.

    `has_cause` says whether a finding explains the exception already. Screen: negative-index-in-a-request.
    """
    error = trial.evidence.error
    if error is None or error.line is None:
        return None
    trails = list(_trails(error.line, error.text, trial))
    is_none = _is_about_none(error.text)
    for trail in list(trails):
        if isinstance(trail.end, ast.Call):  # the value has come out of the lab, as a command comes from applyCh
            result = CallResult(trail.end, trail.origin, trail.attributes, is_none and trail.is_copy)
            if sentence := trial.explain_result(result):
                return _finding(sentence, trail.line, [])
            if passed := trial.passed_argument(result):
                trails += _trails_of_passed(passed, trail, trial)

    offends = _offence_in(error.text)
    candidates = [_steps_of_value(trail, offends) for trail in trails] if offends else []
    steps = max(candidates, key=len, default=())[::-1]  # in the order of time
    if not steps and not has_cause and error.text.startswith(LOOKUP_ERRORS):
        steps = _last_change_of_index(trails, trial)
    if not steps:
        return None
    sentence = "; ".join(_describe(step) for step in steps)
    return _finding(sentence, steps[0].fact.stack[0], [step.fact for step in steps])


def _finding(sentence: str, line: Line, facts: list[Fact]) -> Finding:
    return Finding(sentence, kind=ORIGIN, family=CONTEXT, link=Link.PROVED, quoted=line, facts=facts)


def _trails(line: Line, error: str, trial: AnyModel) -> Iterator[Trail]:
    """Yield the trails of the expressions in the failing line that may have caused an error."""
    source, state = trial.evidence.source, trial.state
    raised = state.recording.raised if state else None
    if raised:
        start = Trail(raised.owner, raised.origin, raised.changes)
    else:  # a thread may raise an exception during the clean-up, which is not recorded
        caller = trial.evidence.error.caller if trial.evidence.error else None
        stack = (line, caller) if caller else (line,)
        start = Trail(None, Origin(trial.end, event=0, thread="", ident=-1, stack=stack), position=0)
    for suspect in _suspects(nodes_at(start.line, source), error):
        yield from Follower(source, state).follow(suspect, start)


def _trails_of_passed(passed: PassedArgument, trail: Trail, trial: AnyModel) -> Iterator[Trail]:
    """Continue a trail at the line that has passed its object to the lab. Screen: none-in-a-command."""
    state = trial.state
    assert state is not None
    trail = replace(trail, owner=passed.owner, origin=passed.origin, attributes=passed.attributes, end=None, depth=0)
    trail = replace(trail, position=state.position_at(passed.origin.time))
    yield from Follower(trial.evidence.source, state).follow(passed.argument, trail)


def _is_about_none(error: str) -> bool:
    return "NoneType" in error or NONE_IN_A_MESSAGE.search(error) is not None


def _suspects(nodes: list[ast.AST], error: str) -> list[ast.expr]:
    """Return the object that lacks an attribute, or the indices that are out of range, or else all operands."""
    if missing := MISSING_ATTRIBUTE.search(error):
        return [node.value for node in nodes if isinstance(node, ast.Attribute) and node.attr == missing["name"]]
    if refused := NONE_IN_A_MESSAGE.search(error):
        arguments = [argument for node in nodes if isinstance(node, ast.Call) for argument in node.args]
        return [ast.Attribute(argument, refused["field"]) for argument in arguments]
    if error.startswith(LOOKUP_ERRORS):
        return [node.slice for node in nodes if isinstance(node, ast.Subscript)]
    inner = {node.value for node in nodes if isinstance(node, ast.Attribute)}
    operands = [node for node in nodes if isinstance(node, ast.Name | ast.Attribute) and node not in inner]
    receivers = [node.func for node in nodes if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute)]
    return [node for node in operands if isinstance(node.ctx, ast.Load)] + [method.value for method in receivers]


def _offence_in(error: str) -> Offends | None:
    """Return the test for an offending value; None if the error's text does not tell."""
    if _is_about_none(error):
        return lambda value: value is None
    if missing := MISSING_ATTRIBUTE.search(error):
        return lambda value: (value.cls if isinstance(value, Object) else type(value).__name__) == missing["type"]
    if error.startswith(LOOKUP_ERRORS):
        return lambda value: type(value) is int and value < 0
    return None


def _steps_of_value(trail: Trail, offends: Offends) -> tuple[Step, ...]:
    """Return a trail's steps with an offending value, the latest one first."""
    steps = tuple(takewhile(lambda step: offends(step.value), trail.steps))
    begins_in_message = bool(steps) and steps[-1].change is None
    if begins_in_message and type(steps[-1].value) is int:
        steps = trail.steps[: len(steps) + 1]  # a PrevLogIndex of -1 comes from a nextIndex of 0, which looks harmless
    if len(steps) == 1 and steps[0].change and steps[0].change.is_initial and steps[0].value is not None:
        return ()  # a field may rightly begin at -1
    return tuple(step for step in steps if step.fact.stack)


def _last_change_of_index(trails: list[Trail], trial: AnyModel) -> tuple[Step, ...]:
    """Return the newest change of a field from which an index is computed, unless the failing code has made it.

    Screen: index-from-a-field.
    """
    state = trial.state
    raised = state.recording.raised if state else None
    first_steps = [trail.steps[0] for trail in trails if trail.steps]
    if state is None or raised is None or raised.owner is None or any(step.change is None for step in first_steps):
        return ()  # nothing was recorded, or a part of the index has come from a message
    newest = max(first_steps, key=lambda step: step.fact.position, default=None)
    if newest is None or newest.change is None:
        return ()
    if change := _last_change_of_item(newest.change, raised, state):
        newest = Step(state.fact(change), change.new, change)
    if newest.change is None or newest.change.is_initial or not newest.fact.stack:
        return ()  # no line has changed the field
    if newest.fact.stack[0].function in [line.function for line in raised.origin.stack]:
        return ()  # the report shows this function anyway
    containers = state.code.variables_read(raised.origin.stack[0])
    for change in state.between(raised.owner, containers, newest.change.time, raised.origin.time):
        if change.new is ABSENT or (change.start is not None and len(change.new) < len(change.old)):
            return ()  # the index was right until an item was removed
    return (newest,)


def _last_change_of_item(of_field: Change, raised: Raise, state: StateIndex[Any]) -> Change | None:
    """If the failing code has read one item of a field, as in `self.next[peer]`, return that item's last change."""
    for line, variables in zip(raised.origin.stack, raised.variables, strict=True):
        for function in state.source.functions_at(line)[:1]:
            for node in ast.walk(function):
                match node:
                    case ast.Subscript(ast.Attribute(attr=field), ast.Name(name)) if field == of_field.field:
                        paths = (field,), (field, Key(variables.get(name)))
                        earlier = state.between(of_field.owner, [(field,)], 0.0, raised.origin.time)
                        return next((change for change in reversed(earlier) if change.path in paths), None)
    return None


def _describe(step: Step) -> str:
    fact, change = step.fact, step.change
    if change and change.is_initial:
        return f"{fact.owner} set {fact.text} ({fact.stack[0]})"
    return f"at {fact.time:.3f} s {fact.owner} {'changed ' if change else ''}{fact.text} ({fact.stack[0]})"
