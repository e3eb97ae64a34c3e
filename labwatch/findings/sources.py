"""Follow a wrong value one step back: to the line that built a message, or to the line that removed an item."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex, concerns
from labwatch.state.recording import Branch, Change, Origin, Owner, RecordedObject
from labwatch.state.values import ABSENT, Key, Object, Value
from labwatch.trial_model import Call, quote_sent, request_fields


def request_built(state: StateIndex[Any], sent: j.Sent) -> Iterator[Fact]:
    """Describe where a server has built a request. Screen: source-of-a-snapshot-term."""
    if built := building_of(state, sent):
        yield replace(_fact_about(built, f"built {quote_sent(sent)} for server {sent.to}"), is_source=True)


def building_of(state: StateIndex[Any], sent: j.Sent) -> RecordedObject | None:
    """Return where a request was built: by a server, by the service on it, or by a client."""

    def is_sender(owner: Owner) -> bool:
        if owner.is_client:
            return sent.server == -1 - owner.server  # as the journal numbers clients
        return (owner.server, owner.incarnation) == (sent.server, sent.incarnation)

    return _last_built(state, is_sender, sent.number, sent.request.args_type.__name__, request_fields(sent))


def message_built(state: StateIndex[Any], owner: Owner, passed: Origin, message: Value) -> Iterator[Fact]:
    """Describe where an owner has built a message that it has passed on, as to a queue. Screen: raft-next_message."""
    if not isinstance(message, Object):
        return
    built = _last_built(state, lambda builder: builder == owner, passed.event + 1, message.cls, message.fields)
    if built is None:
        return
    functions_at = state.source.functions_at
    if passed.line and functions_at(passed.line) == functions_at(built.origin.stack[0]):
        return  # the excerpt of the line that passes the message shows this line, too
    numbers = ", ".join(f"{name}={value}" for name, value in _numbers_in(message).items())
    yield replace(_fact_about(built, f"built {message.cls}({numbers})"), is_source=True)


def _fact_about(built: RecordedObject, text: str) -> Fact:
    position = built.changes - 0.25  # after the decisions that follow the last change, and before the next change
    return replace(Fact.at(built.origin, built.owner, text), position=position)


def _last_built(
    state: StateIndex[Any], is_sender: Callable[[Owner], bool], event: int, cls: str, fields: Mapping[str, Value]
) -> RecordedObject | None:
    """Return where a sender last built an object with a message's class and numbers, before the event with a number."""
    for built in reversed(state.recording.built):
        if built.origin.event >= event or not is_sender(built.owner):
            continue
        candidate = built.value
        if not isinstance(candidate, Object) or candidate.cls != cls:
            continue
        if _numbers_in(candidate).items() <= fields.items():
            return built
    return None


def _numbers_in(message: Object) -> dict[str, int]:
    """Return the integer fields of a message, without zeros. A solution may fill those in later."""
    return {name: value for name, value in message.fields.items() if type(value) is int and value != 0}


def removals_behind(state: StateIndex[Any], decision: Branch, call: Call) -> list[Change]:
    """Return the change, if there is one, that removed the item which a handler's condition has looked for.

    The request names this item: its fields have each part of the item's key. Screen: source-of-a-missing-shard.
    """
    values_in_request = list(request_fields(call.sent).values())
    containers = state.code.variables_read(decision.line)
    for change in reversed(state.recording.changes[: decision.changes]):
        key = change.path[-1]
        if change.owner.identity != decision.owner.identity:
            continue
        if not isinstance(key, Key) or not concerns(change, *containers):
            continue
        parts_of_key = key.value if isinstance(key.value, tuple) else (key.value,)
        if all(part in values_in_request for part in parts_of_key):  # this is the item's last change
            return [change] if change.new is ABSENT else []
    return []
