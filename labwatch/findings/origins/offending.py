"""Find the lines that have set the values with which a line of the solution has raised an exception.

For example, `self.log[args.PrevLogIndex]` raises IndexError, because the index is -12:

1. The suspect is `args.PrevLogIndex` (labwatch.findings.origins.failing_calls).
2. A Follower (labwatch.findings.origins.trail) follows it back, and yields *trails*. One has two steps: the line that
   has sent PrevLogIndex, and before that `self.nextIndex[peer] -= 7`.
3. `_steps_of_value` keeps the steps of a trail while their value *offends*. The longest result becomes a likely cause:
   "server 1 changed nextIndex[0]: -4 -> -11 (raft.py:295); server 1 sent PrevLogIndex = -12 to server 0 (raft.py:278)".

A value offends if it is None and the exception says so, if it has the type that lacks an attribute, or if it is a
negative index. An index that is only too large, or a missing key, may be right, and the failing line may lack a check.
So the lines that have last set such a value are only named in notes, and accuse nothing.
"""

import ast
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import takewhile
from typing import Any

from labwatch.findings.examined_model import AnyModel, CallResult, PassedArgument
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, LAST_SET, ORIGIN, Finding, Link
from labwatch.findings.origins.failing_calls import (
    LOOKUP_ERRORS,
    MISSING_ATTRIBUTE,
    NONE_IN_A_MESSAGE,
    FailingCall,
    calls_to_show,
    failing_calls,
)
from labwatch.findings.origins.trail import Follower, Step, Trail
from labwatch.findings.state_index import StateIndex, is_constant, is_opaque
from labwatch.findings.wording import code_at
from labwatch.source import Line
from labwatch.source.code import split_chain
from labwatch.stacks.source_files import name_of
from labwatch.state.recording import Change, Origin, Raise
from labwatch.state.values import ABSENT, Key, Object, Value, parts_of, path_text

MAX_NOTES = 2
MAX_CODE = 64  # characters of the line in a note

Offends = Callable[[Value], bool]


def origin_of_exception(trial: AnyModel) -> Finding | None:
    """Say where the offending value of the failure's exception has come from. Screen: negative-index-in-a-request."""
    error, calls = trial.evidence.error, failing_calls(trial)
    if error is None or not calls:
        return None
    trails = [trail for call in calls for trail in _trails(call, calls, trial)]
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
    if not steps:
        return None
    sentence = "; ".join(_describe(step) for step in steps)
    return _finding(sentence, steps[0].fact.stack[0], [step.fact for step in steps])


def _finding(sentence: str, line: Line, facts: list[Fact]) -> Finding:
    return Finding(sentence, kind=ORIGIN, family=CONTEXT, link=Link.PROVED, quoted=line, facts=facts)


def _trails(call: FailingCall, calls: Sequence[FailingCall], trial: AnyModel) -> Iterator[Trail]:
    """Yield the trails of one call's suspects."""
    state = trial.state
    raised = state.recording.raised if state else None
    if raised:
        start = Trail(raised.owner, raised.origin._replace(stack=call.stack, visit=call.visit), raised.changes)
    else:  # a thread may raise an exception during the clean-up, which is not recorded
        start = Trail(None, Origin(trial.end, event=0, thread="", ident=-1, stack=call.stack), position=0)
    variables = {each.line.function: each.variables for each in reversed(calls)}
    for suspect in call.suspects:
        yield from Follower(trial.evidence.source, state, variables).follow(suspect, start)


def _trails_of_passed(passed: PassedArgument, trail: Trail, trial: AnyModel) -> Iterator[Trail]:
    """Continue a trail at the line that has passed its object to the lab. Screen: none-in-a-command."""
    state = trial.state
    assert state is not None
    trail = replace(trail, owner=passed.owner, origin=passed.origin, attributes=passed.attributes, end=None, depth=0)
    trail = replace(trail, position=state.position_at(passed.origin.time))
    yield from Follower(trial.evidence.source, state).follow(passed.argument, trail)


def _is_about_none(error: str) -> bool:
    return "NoneType" in error or NONE_IN_A_MESSAGE.search(error) is not None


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
    is_initial_value = len(steps) == 1 and steps[0].change and steps[0].change.is_initial
    if is_initial_value and steps[0].value is not None:
        return ()  # a field may rightly begin at -1
    return tuple(step for step in steps if step.fact.stack)


# --- values that may be right ---


def last_set(trial: AnyModel) -> Finding | None:
    """Name the lines that have last set the fields and messages behind an exception. Screen: index-from-a-field."""
    state, calls = trial.state, failing_calls(trial)
    raised = state.recording.raised if state else None
    if state is None or raised is None or not calls:
        return None
    steps: list[Step] = []  # those of the first excerpt come first, and then the more direct ones
    for call in (*calls_to_show(calls, trial), *calls):
        trails = [trail for trail in _trails(call, calls, trial) if len(trail.steps) == 1]
        steps += [trail.steps[0] for trail in sorted(trails, key=lambda trail: trail.depth)]
    if removal := _last_removal(calls[0], raised, state):
        steps.insert(1, removal)

    by_line: dict[Line, Step] = {}
    for step in filter(_can_be_shown, steps):
        by_line.setdefault(step.fact.stack[0], step)
    later_values = [step for step in by_line.values() if not (step.change and is_constant(step.change))]
    named = later_values[:MAX_NOTES] if later_values else list(by_line.values())[:1]  # first values say little
    if not named:
        return None
    return Finding(kind=LAST_SET, family=CONTEXT, notes=list(map(_note_on, named)), facts=[step.fact for step in named])


def _can_be_shown(step: Step) -> bool:
    """Whether a step has a line, and a value with contents, unlike a lock."""
    has_no_contents = step.change is not None and step.change.new is not ABSENT and is_opaque(step.change.new)
    return bool(step.fact.stack) and not has_no_contents


def _note_on(step: Step) -> str:
    if step.change and len(step.fact.text) > MAX_CODE:  # the line says more than the beginnings of two large values
        step = step._replace(fact=replace(step.fact, text=path_text(step.change.path)))
    return f"{_describe(step)}: `{code_at(step.fact.stack[0], MAX_CODE)}`"


def _last_removal(call: FailingCall, raised: Raise, state: StateIndex[Any]) -> Step | None:
    """If a lookup in a field has failed, return the last change that has shortened the list or taken the key away."""
    if not isinstance(call.expression, ast.Subscript) or raised.owner is None:
        return None
    container = state.code.field_for(split_chain(call.expression.value)[1])
    key = Key(call.variables.get(name_of(call.expression.slice), ABSENT))
    for change in reversed(state.between(raised.owner, [container], 0.0, raised.origin.time)):
        if state.position[change] < raised.changes and _has_removed(change, key):
            return Step(state.fact(change), change.new, change)
    return None


def _has_removed(change: Change, key: Key) -> bool:
    if change.start is not None:
        return len(change.new) < len(change.old)
    if change.new is ABSENT:
        return change.path[-1] == key
    return key in parts_of(change.old) and key not in parts_of(change.new)  # a new dict has replaced the old one


def _describe(step: Step) -> str:
    fact, change = step.fact, step.change
    if change and change.is_initial:
        return f"{fact.owner} set {fact.text} ({fact.stack[0]})"
    return f"at {fact.time:.3f} s {fact.owner} {'changed ' if change else ''}{fact.text} ({fact.stack[0]})"
