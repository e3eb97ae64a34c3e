"""The facts behind a wrong or missing result of a key/value service: what its servers did with the operation."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import islice

from kvraft._harness.contradictions import first_contradiction
from kvraft._harness.operation import Operation
from labwatch.facts.fact import Fact
from labwatch.facts.progress import LAST_PHASE
from labwatch.facts.state_index import StateIndex, is_first_value, is_opaque
from labwatch.state.recording import Change, Decision, Origin, Owner
from labwatch.state.values import Key, Object, Value, path_text, value_text
from labwatch.views.service_index import CLOCK_SKEW, ServiceIndex
from labwatch.views.trial_index import ServiceEvidence
from raft._harness.differences import short_repr

LOST = "no longer contains"


def facts_of_service(state: StateIndex, evidence: ServiceEvidence) -> Iterator[Fact]:
    service = ServiceIndex(state.trial, evidence)
    if state.trial.evidence.failure not in ("no return", "no progress"):
        yield from _wrong_result(state, service)
    elif any(call.sent.time > state.end - LAST_PHASE for call in state.trial.calls_of("append")):  # there is a leader
        for operation in [o for o in service.operations if o.returned == math.inf][:1]:
            if service.applied_entries(operation) or not service.entries(operation):  # otherwise the Raft is stuck
                yield from _follow(state, service, operation)


def _wrong_result(state: StateIndex, service: ServiceIndex) -> Iterator[Fact]:
    """Follow the write that a Get contradicts, at the server that has answered the Get."""
    contradiction = first_contradiction(service.evidence.history)
    answer = service.answer(contradiction.get) if contradiction else None
    if contradiction is None or answer is None:
        wrong = (service.evidence.unexpected_key, service.evidence.wrong_key)
        finished = [o for o in service.operations if o.returned <= state.end]
        for operation in ([o for o in finished if o.key in wrong] or finished)[-1:]:
            yield from _follow(state, service, operation)
        return
    get, write, _ = contradiction
    effects = list(_effects(state, answer.server, write, get.returned))
    yield from effects[-3:]
    if contradiction.kind == "missing" and effects and LOST not in effects[-1].text:  # only the Get lacks the value
        yield from _follow(state, service, get)
    yield from _follow(state, service, write, answer.server)
    yield from _follow(state, service, get)


def _effects(state: StateIndex, server: int, write: Operation, until: float) -> Iterator[Fact]:
    """The changes after which a server's value for the key contained the write's value more or less often."""
    counts: dict[str, int] = {}  # by field
    for change in state.recording.changes_until(until):
        if change.owner[:2] == ("service", server) and write.value and change.time >= write.called:
            text = _value_for(change, write.key)
            if text is not None and (count := text.count(write.value)) != counts.get(change.field, 0):
                counts[change.field] = count
                path = change.path if Key(write.key) in change.path else (*change.path, Key(write.key))
                value = value_text(write.value) + (f" {count} times" if count > 1 else "")
                restart = " after the restart" if is_first_value(change) and change.origin.stack else ""
                yield Fact.at(
                    change.origin,
                    change.owner,
                    f"{path_text(path)} {'now contains' if count else LOST} {value}{restart}",
                )


def _value_for(change: Change, key: str) -> str | None:
    """The string that a change leaves under a key, "" if it replaces a table without that key, or None."""
    if Key(key) in change.path:
        return _text(change.new)
    if isinstance(change.new, dict) and all(isinstance(step, str) for step in change.path):
        return _text(change.new.get(key, ""))
    return None


def _text(value: Value) -> str:
    parts = value.fields.values() if isinstance(value, Object) else value if isinstance(value, tuple) else ()
    return value if isinstance(value, str) else "".join(map(_text, parts))


def _follow(
    state: StateIndex, service: ServiceIndex, operation: Operation, server: int | None = None
) -> Iterator[Fact]:
    """An operation's command, its execution at a server (by default the one that took it), and its last reply."""
    answered = [call for call in service.calls(operation) if call.ended < math.inf]
    entries = service.applied_entries(operation) or service.entries(operation) or service.unrecognised(operation)
    for entry in entries[-1:]:
        origin = state.recording.origins.get(entry.took.number)
        owner = Owner("service", entry.took.server, entry.took.incarnation)
        if origin is not None:
            text = f"passed {short_repr(entry.took.command)} to Start, index {entry.index}"
            yield Fact(origin.time, owner, text, origin.stack, state.position_at(origin.time) - 0.75)
        yield from islice(_execution(state, entry.took.server if server is None else server, entry.index), 3)
        if origin is not None:
            yield from map(state.decided, _later_decisions(state, owner, origin)[-1:])
    for call in answered[-1:]:
        clerk = Owner("clerk", call.clerk, 1)
        if not entries:
            owners = (owner for owner in list(state.decisions) if owner[:2] == ("service", call.server))
            during = [d for o in owners for d in state.decisions[o] if call.sent <= d.time <= call.ended + CLOCK_SKEW]
            handler = [d for d in during if d.line.function == call.method.rpartition(".")[2]]
            for decision in [d for d in during if handler and d.ident == handler[-1].ident][-1:]:
                yield from islice(state.with_inputs(decision), 2)
        decisions = [d for d in state.decisions[clerk] if operation.called <= d.time <= operation.returned + CLOCK_SKEW]
        yield from map(state.decided, decisions[-1:])
        changes = [c for c in state.changes[clerk] if operation.called - CLOCK_SKEW <= c.time <= call.sent + CLOCK_SKEW]
        yield from state.facts({change.field: change for change in changes if not is_opaque(change.new)}.values())


def _execution(state: StateIndex, server: int, index: int) -> Iterator[Fact]:
    """What a service did after it had received an entry: its changes, or the condition that kept it from the data."""
    receipts = [r for r in state.recording.receipts if r.owner.server == server and r.origin.time <= state.end]
    found = [n for n, receipt in enumerate(receipts) if receipt.index == index and not receipt.is_snapshot]
    if not found:
        return
    receipt, following = receipts[found[-1]], receipts[found[-1] + 1 :][:1]
    owner, origin, until = receipt.owner, receipt.origin, following[0].origin.time if following else math.inf
    changes = [c for c in state.changes[owner] if c.origin.ident == origin.ident and origin.time <= c.time < until]
    decisions = [d for d in state.decisions[owner] if d.ident == origin.ident and origin.time <= d.time < until]
    data = [change for change in changes if isinstance(change.new, str)]
    yield from state.facts(data[:1])
    if not data:
        table = {line for c in state.changes[owner] if isinstance(c.new, str) for line in c.origin.stack[:2]}
        guards = {(at[:2], needed) for line in table for at, needed in state.code.guards(line)}
        for decision in [
            d for d in decisions if (d.line[:2], d.outcome) not in guards and (d.line[:2], not d.outcome) in guards
        ][:1]:
            yield from islice(state.with_inputs(decision, f"received entry {index}: "), 2)
    yield from state.facts(change for change in changes if len(change.path) > 1 and change not in data)


def _later_decisions(state: StateIndex, owner: Owner, origin: Origin) -> list[Decision]:
    """The decisions of a handler after it has called Start, until its thread calls Start again."""
    again = (o.time for o in state.recording.origins.values() if o.ident == origin.ident and o.time > origin.time)
    until, functions = next(again, math.inf), {line.function for line in origin.stack}
    decisions = (d for d in state.decisions[owner] if d.ident == origin.ident and origin.time <= d.time < until)
    return [decision for decision in decisions if decision.line.function in functions]
