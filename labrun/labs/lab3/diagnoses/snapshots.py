"""Find a field that a service has lost in a snapshot, in labs 3 and 4.

A field is replicated if only the thread that reads applyCh changes it. A server that has restored the snapshot of an
index should have the same replicated fields as a server that has executed the log up to that index.
"""

from __future__ import annotations

import math
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from labrpc.harness.wording import counted
from labrun.labs.lab2.apply_messages import Put, receipts_in
from labrun.labs.lab3.service_model import ServiceIndex
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Owner, fields_after
from labwatch.state.values import Key, Object, Path, Value, parts_of, path_text, value_text, values_at

MAX_VALUE = 24  # characters


class _Checkpoint(NamedTuple):
    """The fields of a service when it had reached an index."""

    time: float
    owner: Owner
    log_index: int
    fields: Object
    restored: str  # how the server has got a snapshot; "" if it has executed the entry


def lost_in_snapshot(service: ServiceIndex, until: float = math.inf) -> Finding | None:
    """Describe the first snapshot before a time (s) after which a replicated field had another value than before."""
    state = service.trial.state
    if state is None or not any(known.made_snapshots for known in service.trial.servers.values()):
        return None
    receipts: dict[Owner, list[Put]] = defaultdict(list)
    for receipt in receipts_in(state.recording):
        if type(receipt.index) is int and state.has(receipt.owner):
            receipts[receipt.owner].append(receipt)
    owners = [owner for owner in state.changes if owner.part == "service"]
    checkpoints = [each for owner in owners for each in _checkpoints(service, state, owner, receipts[owner])]
    variables = _replicated_variables(state, receipts)
    executed: dict[int, _Checkpoint] = {}
    for checkpoint in sorted(checkpoints, key=lambda checkpoint: checkpoint.time):
        if not checkpoint.restored:
            executed.setdefault(checkpoint.log_index, checkpoint)
        elif checkpoint.time <= until and (original := executed.get(checkpoint.log_index)):
            for variable, loss in _losses(original, checkpoint, variables):
                return _describe_loss(service, state, checkpoint, variable, loss)
    return None


def _checkpoints(
    service: ServiceIndex, state: StateIndex[Any], owner: Owner, receipts: Sequence[Put]
) -> Iterator[_Checkpoint]:
    """Yield an instance's fields before each new message on applyCh, and at the end."""
    known = service.trial.servers[owner.server]
    time = known.starts[owner.incarnation - 1].time
    index = max((snapshot.index for snapshot in known.snapshots if snapshot.time < time), default=0)
    restored = "restarted with"
    changes = deque(state.changes[owner])
    fields: dict[str, Value] = {}
    for receipt in receipts:
        assert isinstance(receipt.index, int)
        if receipt.index <= index:
            continue
        while changes and changes[0].time < receipt.origin.time:
            fields = fields_after([changes.popleft()], fields)
        if receipt.index == index + 1 and not receipt.is_snapshot:
            yield _Checkpoint(time, owner, index, Object("", fields), restored)
        time, index = receipt.origin.time, receipt.index
        restored = "received" if receipt.is_snapshot else ""
    is_settled = service.trial.live.get(owner.server) == owner.incarnation and time < state.end - 0.1
    if is_settled or not restored:
        yield _Checkpoint(time, owner, index, Object("", fields_after(changes, fields)), restored)


def _replicated_variables(state: StateIndex[Any], receipts: dict[Owner, list[Put]]) -> list[Variable]:
    """Return those that hold the clerks' data, or decide a condition. Others may be caches."""
    readers = {receipt.origin.ident for own in receipts.values() for receipt in own}
    changes = [change for change in state.in_order if change.owner.part == "service" and not change.is_initial]
    of_others = {change.variable for change in changes if change.origin.ident not in readers}
    branches = {d.line for d in (*state.recording.decisions, *state.recording.loops) if d.owner.part == "service"}
    tested = {name for line in branches for variable in state.code.variables_read(line) for name in variable}
    variables = dict.fromkeys(c.variable for c in changes if c.variable[-1] in tested or _has_clerks_key(c))
    return [own for own in variables if not any(own[: len(other)] == other[: len(own)] for other in of_others)]


def _has_clerks_key(change: Change) -> bool:
    steps = (*change.path, *parts_of(change.new))
    return any(isinstance(step, Key) and isinstance(step.value, str) for step in steps)


def _losses(
    original: _Checkpoint, restored: _Checkpoint, variables: Sequence[Variable]
) -> Iterator[tuple[Variable, str]]:
    """Describe the tables that differ. A service may rightly forget a counter, or results that it keeps by index."""
    for variable in variables:
        before, after = values_at(original.fields, variable), values_at(restored.fields, variable)
        if parts_of(before) and not (isinstance(before, dict) and original.log_index in before):
            yield from ((variable, loss) for loss in _differences(variable, before, after))


def _differences(path: Path, before: Value, after: Value) -> Iterator[str]:
    if before == after or _is_empty(before):
        return
    old, new = parts_of(before), parts_of(after)
    if old and old.keys() <= new.keys():
        for step, part in old.items():
            yield from _differences((*path, step), part, new[step])
    elif len(new) < len(old) and type(before) is type(after):
        yield f"{path_text(path)} had {counted(len(new), 'item')} instead of {len(old)}"
    else:
        yield f"{path_text(path)} was {value_text(after, MAX_VALUE)} instead of {value_text(before, MAX_VALUE)}"


def _is_empty(value: Value) -> bool:
    return isinstance(value, dict | tuple) and all(map(_is_empty, parts_of(value).values()))


def _describe_loss(
    service: ServiceIndex, state: StateIndex[Any], restored: _Checkpoint, variable: Variable, loss: str
) -> Finding:
    changes = state.between(restored.owner, [variable], restored.time, restored.time + MAX_TRANSITION_TIME)
    assignments = [change for change in changes if len(change.path) <= len(variable)]
    return Finding(
        f"server {restored.owner.server} {restored.restored} the snapshot of index {restored.log_index} at "
        f"{restored.time:.3f} s, and then {loss}",
        "does the snapshot have this field as of that index, and does the server restore it, and then keep it?",
        kind="lost in a snapshot",
        places=service.places.first_readers("Encode", "dumps", "Decode", "loads"),
        facts=list(state.facts(assignments[-1:])),
        servers=[restored.owner.server],
        times=[restored.time],
    )
