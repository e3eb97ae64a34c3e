"""Follow a wrong value one step back, to the line that built a message."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex
from labwatch.state.recording import Origin, Owner, RecordedObject
from labwatch.state.values import Object, Value
from labwatch.trial_model import quote_sent, request_fields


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
