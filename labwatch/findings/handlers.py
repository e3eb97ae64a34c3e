"""Find the changes and decisions of one RPC handler in a recording, and the `return` that has answered the harness.

A handler may leave its work to another thread, such as an event loop, and wait for the result. The functions that do
this work are the handler's *delegates*.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import MAX_TRANSITION_TIME, MAX_VALUES, StateIndex
from labwatch.messages import sent_fields
from labwatch.source import Line
from labwatch.state.recording import Branch, Change
from labwatch.trial_model import Call


def changes_in_handler(state: StateIndex[Any], call: Call) -> list[Change]:
    """Return the changes of a request's handler, or else the changes of its delegates."""
    changes: list[Change] = []
    for transition in state.transitions:
        if transition.handling is call:
            changes += transition.changes
    if changes or call.began is None:
        return changes

    delegates = _delegates(state, call)
    for change in state.changes[state.owner_of(call.began)]:
        line = change.origin.line
        if line and line.function in delegates and _is_running(call, change.origin.event):
            changes.append(change)
    return changes


def decisions_in_handler(state: StateIndex[Any], call: Call) -> list[Branch]:
    """Return the decisions of a handler's delegates, or else the decisions of the handler's own thread."""
    if call.began is None or call.began.number not in state.recording.origins:
        return []  # the request has not arrived, or not in the recorded time
    thread = state.recording.origins[call.began.number].ident
    delegates = _delegates(state, call)
    own = []
    delegated = []
    for decision in state.decisions[state.owner_of(call.began)]:
        if not _is_running(call, decision.event):
            continue
        if decision.ident == thread:
            own.append(decision)
        elif decision.line.function in delegates:
            delegated.append(decision)
    return delegated or own


def _delegates(state: StateIndex[Any], call: Call) -> set[str]:
    """Return the names of a handler's delegates; none if they may have served another request at the same time.

    Screen: event-loop-refuses-votes.
    """
    delegates = state.code.delegates(call.sent.method_name)
    if not delegates:
        return set()
    for other in state.trial.calls.values():
        has_same_handler = other.sent.to == call.sent.to and other.sent.method_name == call.sent.method_name
        if other is not call and has_same_handler and _overlap(call, other):
            return set()
    return delegates


def _is_running(call: Call, event: int) -> bool:
    """Whether the handler of a request was running right after the event with a number."""
    if call.began is None:
        return False
    end = call.ended.number if call.ended else math.inf
    return call.began.number <= event < end


def _overlap(one: Call, other: Call) -> bool:
    """Whether the handlers of two requests to one server ran at the same time, in the same incarnation."""
    if one.began is None or other.began is None or one.began.incarnation != other.began.incarnation:
        return False
    return _is_running(one, other.began.number) or _is_running(other, one.began.number)


# --- accepting and refusing ---


def accepting_lines(state: StateIndex[Any], call: Call) -> list[Line]:
    """Return the lines that set the first flag in a request's reply, which usually says whether it was accepted.

    If the lab has recognised a status in place of a flag, return the lines that have given it its accepting value.
    """
    if lines := _lines_with_accepting_status(state, call):
        return lines
    for field in sent_fields(call.sent.request.reply_type):
        if field.default is False:
            return state.code.writers((field.name,))
    return []


def _lines_with_accepting_status(state: StateIndex[Any], call: Call) -> list[Line]:
    lines: dict[Line, None] = {}
    for other in state.trial.calls.values():
        if other.began is None or other.sent.method_name != call.sent.method_name:
            continue
        write = state.recording.reply_writes.get(other.began.number, {}).get(state.trial.accepting_status(other))
        if write and write.line:
            lines[write.line] = None
    return list(lines)


def guards_of_acceptance(state: StateIndex[Any], call: Call) -> set[tuple[str, int]]:
    """Return the locations of the conditions that a request must pass to be accepted.

    Screen: raft-take_entries-3.
    """
    locations: set[tuple[str, int]] = set()
    for line in accepting_lines(state, call):
        locations.update(condition.location for condition, _ in state.code.guards(line))
    return locations


def decision_to_refuse(state: StateIndex[Any], call: Call, *, has_refused: bool) -> Branch | None:
    """Return the decision that best explains why a handler has not done more.

    This is its early return, or else its last decision in the function that should have accepted the request.
    """
    decisions = decisions_in_handler(state, call)
    early_return = _early_return(state, decisions)
    if early_return:
        return early_return

    functions = {call.sent.method_name}
    if has_refused:
        functions = {line.function for line in accepting_lines(state, call)} or functions
    for decision in reversed(decisions):
        if decision.line.function in functions:
            return decision
    return decisions[-1] if decisions else None


def decision_to_accept(state: StateIndex[Any], call: Call, field: str) -> Branch | None:
    """Return the last decision that has let a handler get to its assignment of a field of the reply."""
    write = state.recording.reply_writes.get(call.began.number, {}).get(field) if call.began else None
    guards: set[tuple[str, int]] = set()
    for line in write.stack if write else ():
        guards.update(condition.location for condition, _ in state.code.guards(line))
    for decision in reversed(decisions_in_handler(state, call)):
        if decision.line.location in guards:
            return decision
    return None


def _early_return(state: StateIndex[Any], decisions: Sequence[Branch]) -> Branch | None:
    """Return the last decision that has made its function return."""
    for decision in reversed(decisions):
        if decision.outcome and state.code.leaves(decision.line):
            return decision
    return None


# --- calls from the harness ---


def answer_to_harness(state: StateIndex[Any], event: j.OfServer, function: str) -> Iterator[Fact]:
    """Yield the `return` with which a function has answered the harness before an event, and the condition before it.

    The recording has no returns. So this is the first `return` that fits the last outcomes of the conditions.
    Screen: raft-Start-3.
    """
    owner = state.owner_of(event)
    last_decisions = {}  # by the location of their conditions
    for decision in state.decisions[owner]:
        if decision.time >= event.time - MAX_TRANSITION_TIME and decision.event < event.number:
            last_decisions[decision.line.location] = decision

    for line in state.code.returns(function):
        guards = []  # that the thread has tested, each with the outcome that leads to this `return`
        for condition, needed_outcome in state.code.guards(line):
            if condition.location in last_decisions:
                guards.append((last_decisions[condition.location], needed_outcome))
        if any(decision.outcome != needed_outcome for decision, needed_outcome in guards):
            continue

        values = state.describe_values(owner, state.code.variables_read(line), state.position_at(event.time))
        text = f"returned, with {', '.join(values[:MAX_VALUES])}" if values else "returned"
        answer = Fact(event.time, owner, text, (line,))
        if guards:
            last_guard, _ = guards[-1]
            yield replace(answer, visit=last_guard.visit)
            yield state.decided(last_guard)
        else:
            yield answer
        return
