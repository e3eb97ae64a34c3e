"""Find a field that a service has lost in a snapshot, in labs 3 and 4.

A field is replicated if only the thread that reads applyCh changes it. A server that has restored the snapshot of an
index should have the same replicated fields as a server that has executed the log up to that index.
"""

import ast
import math
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from labrpc.harness.wording import counted
from labrun.labs.raft.apply_channel import Put, receipts_in
from labrun.labs.service.diagnoses.handling import lines_of
from labrun.labs.service.service_model import ServiceIndex
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding, Subquestion, asking
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Branch, Change, Origin, Owner, fields_after
from labwatch.state.values import ABSENT, Key, Object, Path, Value, parts_of, path_text, value_text, values_at

MAX_VALUE = 24  # characters
RESTARTED = "restarted with"


class _Checkpoint(NamedTuple):
    """The fields of a service when it had reached an index."""

    time: float
    owner: Owner
    log_index: int
    fields: Object
    restored: str  # how the server has got a snapshot; "" if it has executed the entry
    until: float = math.inf  # s at which the next message came


class _Loss(NamedTuple):
    """A part of a field that a snapshot has changed."""

    text: str
    rest: Value  # that part after the snapshot
    is_surplus: bool = False  # whether it has an item too many


class _Making(NamedTuple):
    """A service's call of Snapshot."""

    owner: Owner
    origin: Origin
    log_index: int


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
                return _describe_loss(service, state, executed, checkpoint, variable, loss)
    return None


def _checkpoints(
    service: ServiceIndex, state: StateIndex[Any], owner: Owner, receipts: Sequence[Put]
) -> Iterator[_Checkpoint]:
    """Yield an instance's fields before each new message on applyCh, and at the end."""
    known = service.trial.servers[owner.server]
    time = known.starts[owner.incarnation - 1].time
    index = max((snapshot.index for snapshot in known.snapshots if snapshot.time < time), default=0)
    restored = RESTARTED
    changes = deque(state.changes[owner])
    fields: dict[str, Value] = {}
    for receipt in receipts:
        assert isinstance(receipt.index, int)
        if receipt.index <= index:
            continue
        while changes and changes[0].time < receipt.origin.time:
            fields = fields_after([changes.popleft()], fields)
        if receipt.index == index + 1 and not receipt.is_snapshot:
            yield _Checkpoint(time, owner, index, Object("", fields), restored, receipt.origin.time)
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
) -> Iterator[tuple[Variable, _Loss]]:
    """Describe the tables that differ. A service may rightly forget a counter, or results that it keeps by index."""
    for variable in variables:
        before, after = values_at(original.fields, variable), values_at(restored.fields, variable)
        if parts_of(before) and not (isinstance(before, dict) and original.log_index in before):
            yield from ((variable, loss) for loss in _differences(variable, before, after))


def _differences(path: Path, before: Value, after: Value) -> Iterator[_Loss]:
    if before == after or _is_empty(before):
        return
    old, new = parts_of(before), parts_of(after)
    if old and old.keys() <= new.keys():
        for step, part in old.items():
            yield from _differences((*path, step), part, new[step])
        for step, part in new.items():
            if step not in old and _has_text(part):  # data of the clerks; a further number may belong to a cache
                yield _Loss(
                    f"it had {path_text((*path, step))}, unlike a server that executed the log up to there",
                    after,
                    is_surplus=True,
                )
    elif len(new) < len(old) and type(before) is type(after):
        yield _Loss(f"{path_text(path)} had {counted(len(new), 'item')} instead of {len(old)}", after)
    elif value_text(after, MAX_VALUE) == value_text(before, MAX_VALUE):  # they differ only in what is left out
        yield _Loss(f"{path_text(path)} had other contents", after)
    else:
        values = f"{value_text(after, MAX_VALUE)} instead of {value_text(before, MAX_VALUE)}"
        yield _Loss(f"{path_text(path)} was {values}", after)


def _has_text(value: Value) -> bool:
    return any(map(_has_text, parts_of(value).values())) or (isinstance(value, str) and value != "")


def _is_empty(value: Value) -> bool:
    return isinstance(value, dict | tuple) and all(map(_is_empty, parts_of(value).values()))


def _describe_loss(
    service: ServiceIndex,
    state: StateIndex[Any],
    executed: dict[int, _Checkpoint],
    restored: _Checkpoint,
    variable: Variable,
    loss: _Loss,
) -> Finding:
    """Describe a loss, and show first the side that has caused it: making the snapshot, or restoring it."""
    index = restored.log_index
    changes = state.between(restored.owner, [variable], restored.time, restored.time + MAX_TRANSITION_TIME)
    assignments = [change for change in changes if len(change.path) <= len(variable)]
    restoring = list(state.facts(assignments[-1:]))
    finding = Finding(
        f"server {restored.owner.server} {restored.restored} the snapshot of index {index} at {restored.time:.3f} s, "
        f"and then {loss.text}",
        kind="lost in a snapshot",
        facts=restoring,
        servers=[restored.owner.server],
        times=[restored.time],
    )

    if restored.restored == RESTARTED and not _has_got_snapshot(service, restored):
        return replace(
            finding,
            observation=f"{finding.observation}; it did not call ReadSnapshot of its persister when it started",
            places=service.source.reads("ReadSnapshot"),
        )

    if restored.restored != RESTARTED and _has_ignored(state, restored):
        finding = replace(finding, observation=f"{finding.observation}; the service changed no field for that message")
        if decisions := _decisions_about_snapshot(state, restored):
            return replace(finding, facts=[state.decided(decisions[-1], after=" for that snapshot")])
        question = "does its loop over applyCh handle a message with SnapshotValid?"
        return replace(finding, question=question, places=service.places.applying())

    if loss.is_surplus and restored.restored != RESTARTED:
        question = "does a snapshot replace the whole state, and keep no item of the old one?"
        return replace(finding, question=question, facts=restoring or list(state.facts(changes[-1:])))

    expected = values_at(executed[index].fields, variable)
    actual = values_at(restored.fields, variable)
    if expected in _values_around(state, assignments, variable)[1:-1]:
        observation = f"{finding.observation}, although the server had restored this field"
        question = "why does a later line change it?"
        return replace(finding, observation=observation, question=question, lines=[assignments[-1].origin.line])

    making = _making_of(service, state, index, restored.owner.server)
    if making and _value_before(state, making.owner, variable, state.position_at(making.origin.time)) == actual:
        return _with_wrong_index(finding, making, f"as on server {making.owner.server} when it made that snapshot")

    encoding = service.places.first_readers("Encode", "dumps")
    if encoding and not _is_mentioned(service, variable, encoding):
        question = f"{encoding[0].function} does not mention this field: does the snapshot contain it?"
        return replace(finding, question=question, lines=encoding[:1])
    decoding = service.places.first_readers("Decode", "loads")
    if decoding and not _is_mentioned(service, variable, decoding) and not _has_result(service, decoding[0]):
        question = f"{decoding[0].function} does not mention this field: does the server restore it?"
        return replace(finding, question=question, lines=decoding[:1])

    # If the server has got the field's value at another index, encoding and restoring have both worked.
    values = _values_around(state, changes[:1], variable)
    is_restored = bool(values) and actual != values[0] and not _is_empty(actual)
    matching = [other for other, checkpoint in executed.items() if values_at(checkpoint.fields, variable) == actual]
    if making and is_restored and matching:
        nearest = min(matching, key=lambda other: abs(other - index))
        return _with_wrong_index(finding, making, f"as after entry {nearest}")
    is_contained = is_restored and bool(loss.rest) and not _is_empty(loss.rest)
    return asking(
        replace(finding, lines=[*lines_of(restoring), *([] if is_contained else encoding[:1])]),
        Subquestion("does the snapshot contain this field", is_contained, encoding),
        Subquestion("does the server restore the field, and then keep it", places=decoding),
    )


def _has_ignored(state: StateIndex[Any], receipt: _Checkpoint) -> bool:
    """Whether a service has the same fields after a snapshot from applyCh as before it."""
    return receipt.fields == Object("", state.fields(receipt.owner, state.position_at(receipt.time)))


def _decisions_about_snapshot(state: StateIndex[Any], receipt: _Checkpoint) -> list[Branch]:
    """Return the conditions that mention a snapshot, and that a service has evaluated for one message."""
    decisions = []
    for decision in state.recording.decisions:
        is_for_message = decision.owner == receipt.owner and receipt.time <= decision.time < receipt.until
        if is_for_message and "snapshot" in (state.code.condition(decision.line) or "").lower():
            decisions.append(decision)
    return decisions


def _has_got_snapshot(service: ServiceIndex, restart: _Checkpoint) -> bool:
    """Whether a restarted service may have got its snapshot: from the persister, or from its Raft on applyCh."""
    known = service.trial.servers[restart.owner.server]
    if any(event.incarnation == restart.owner.incarnation for event in known.applied_snapshots):
        return True
    return any(map(service.source.has_run, service.source.reads("ReadSnapshot")))


def _value_before(state: StateIndex[Any], owner: Owner, variable: Variable, position: int) -> Value:
    """Return a variable before change number `position`, in the form that `values_at` gives it in a checkpoint."""
    return values_at(state.value(owner, variable[:1], position), variable[1:])


def _values_around(state: StateIndex[Any], changes: Sequence[Change], variable: Variable) -> list[Value]:
    """Return a variable's value before some changes of one server, if it had one, and its value after each change."""
    if not changes:
        return []
    positions = [state.position[changes[0]], *(state.position[change] + 1 for change in changes)]
    values = [_value_before(state, changes[0].owner, variable, position) for position in positions]
    return [value for value in values if value is not ABSENT]


def _with_wrong_index(finding: Finding, making: _Making, comparison: str) -> Finding:
    """Blame the call of Snapshot for a loss, because its data belongs to another index."""
    call = Fact.at(making.origin, making.owner, f"called Snapshot with index {making.log_index}")
    return replace(
        finding,
        observation=f"{finding.observation}, {comparison}",
        question="does the encoded state have exactly the entries up to the index that the service passes to Snapshot?",
        facts=[call, *finding.facts],
        lines=making.origin.stack[:2],
    )


def _making_of(service: ServiceIndex, state: StateIndex[Any], index: int, preferred: int) -> _Making | None:
    """Return a recorded call of Snapshot with an index. Several servers may have made one."""
    for server in sorted(service.trial.servers, key=lambda server: server != preferred):
        for made in service.trial.servers[server].made_snapshots:
            origin = state.recording.origins.get(made.number)
            if made.index == index and origin and origin.stack:
                return _Making(Owner("service", server, made.incarnation), origin, index)
    return None


def _has_result(service: ServiceIndex, line: Line) -> bool:
    """Whether a line's function returns a value, which its caller may store."""
    nodes = (node for function in service.source.functions_at(line) for node in ast.walk(function))
    return any(isinstance(node, ast.Return) and node.value is not None for node in nodes)


def _is_mentioned(service: ServiceIndex, variable: Variable, lines: Sequence[Line]) -> bool:
    """Whether the functions of some lines, or their helpers, use a field or a whole object around it."""
    helpers = [helper for line in lines for helper in service.places.helpers(line)]
    functions = [function for line in (*lines, *helpers) for function in service.source.functions_at(line)]
    nodes = [node for function in functions for node in ast.walk(function)]
    methods = {node.func for node in nodes if isinstance(node, ast.Call)}
    # In `self.state.data`, neither `self` nor `state` is used as a whole. In `self.state.copy()`, `state` is.
    inner = {node.value for node in nodes if isinstance(node, ast.Attribute) and node not in methods}
    for node in nodes:
        if isinstance(node, ast.Attribute) and node not in inner and node.attr in (*variable, "__dict__"):
            return True
        if isinstance(node, ast.Call) and any(getattr(argument, "id", "") == "self" for argument in node.args):
            return True
    return False
