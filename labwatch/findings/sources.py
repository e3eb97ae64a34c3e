"""Follow a wrong value one step back: to the line that built a message, or to the line that removed an item."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex, concerns, quote_sent, request_fields
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Decision, Message, Origin, Owner
from labwatch.state.values import ABSENT, Key, Object, Value
from labwatch.trial_model import Call


def request_built(state: StateIndex[Any], sent: j.Sent, field: Variable) -> Iterator[Fact]:
    """Describe how a request was built, with the local variables through which a field went into the request."""
    owner = state.owner_of(sent)
    built = _last_built(state, owner, sent.number, sent.request.args_type.__name__, request_fields(sent))
    if built is None:
        return
    origin = built.origin
    text = note = f"built {quote_sent(sent)} for server {sent.to}"
    for name, line in state.code.local_sources(origin.stack[0]).items():
        if field and any(read[: len(field)] == field for read in state.code.variables_read(line)):
            text += f"; {name} is at {line}"
    yield Fact(origin.time, owner, text, origin.stack, built.changes - 0.25, notes=(note,))


def message_built(state: StateIndex[Any], owner: Owner, passed: Origin, message: Value) -> Iterator[Fact]:
    """Describe where an owner has built a message that it has passed on, unless one function did both."""
    if not isinstance(message, Object):
        return
    built = _last_built(state, owner, passed.event + 1, message.cls, message.fields)
    function_of = state.source.functions_at
    if built and not (passed.line and function_of(passed.line) == function_of(built.origin.stack[0])):
        numbers = (f"{name}={value}" for name, value in message.fields.items() if type(value) is int and value)
        text = f"built {message.cls}({', '.join(numbers)})"
        yield Fact(built.origin.time, owner, text, built.origin.stack, built.changes - 0.25)


def removals_behind(state: StateIndex[Any], decision: Decision, call: Call) -> list[Change]:
    """Return the change, if there is one, that removed the item which a handler's condition has looked for.

    The request names this item: its fields have each part of the item's key.
    """
    named = list(request_fields(call.sent).values())
    variables = state.code.variables_read(decision.line)
    for change in reversed(state.recording.changes[: decision.changes]):
        step = change.path[-1]
        if change.owner.identity != decision.owner.identity or not isinstance(step, Key):
            continue
        parts = step.value if isinstance(step.value, tuple) else (step.value,)
        if concerns(change, *variables) and all(part in named for part in parts):
            return [change] if change.new is ABSENT else []
    return []


def _last_built(
    state: StateIndex[Any], owner: Owner, event: int, cls: str, fields: Mapping[str, Value]
) -> Message | None:
    """Where an object with a message's class and numbers was last built before an event. A 0 may have changed since."""
    for built in reversed(state.recording.built):
        made = built.value
        if built.owner == owner and built.origin.event < event and isinstance(made, Object) and made.cls == cls:
            numbers = {name: value for name, value in made.fields.items() if type(value) is int and value}
            if numbers.items() <= fields.items():
                return built
    return None
