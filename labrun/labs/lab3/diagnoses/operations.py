"""The facts behind a wrong or missing result of a key/value service: what its servers did with the operation."""

from __future__ import annotations

import math
from collections.abc import Container, Iterator
from dataclasses import replace
from itertools import islice
from typing import Any

from kvraft._harness.clerk_calls import ClerkCall
from kvraft._harness.contradictions import first_contradiction
from kvraft._harness.operation import Operation
from labrpc.harness.wording import short_repr
from labrun.labs.lab2.apply_messages import receipts_in
from labrun.labs.lab2.diagnoses.stages import WITHOUT_STATE
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab3.service_model import CLOCK_SKEW, ServiceIndex, fields_of
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, Finding, detects
from labwatch.findings.obstacles import why_unchanged
from labwatch.findings.state_index import StateIndex, concerns, is_constant
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Decision, Origin, Owner
from labwatch.state.values import Key, Object, Path, Value, parts_of, path_text, value_text

State = StateIndex[RaftCall]


@detects("failed operation", STAGE)
def failed_operation(service: ServiceIndex) -> Iterator[Finding]:
    """An operation has a wrong result."""
    state, evidence = service.trial.state, service.trial.evidence
    if state and evidence.error and evidence.failure not in WITHOUT_STATE:
        yield Finding(facts=list(_wrong_result(state, service)))


def _wrong_result(state: State, service: ServiceIndex) -> Iterator[Fact]:
    """Follow the write that a Get contradicts, at the server that has answered the Get. Screen: service-do-3."""
    contradiction = first_contradiction(service.harness.history)
    answer = service.answer(contradiction.get) if contradiction else None
    if contradiction is None or answer is None:
        return

    get, write, kind = contradiction
    effects = list(effects_of(state, answer.server, write, get.returned)) if kind == "missing" else []
    if not effects:
        yield from follow(state, service, service.lost_write(contradiction) or write, answer.server)
        return
    last_effect, stored_copies = effects[-1]
    yield last_effect
    if stored_copies:  # only the Get lacks the value
        yield from follow(state, service, get)
    else:
        yield from _snapshot_without(state, service, write)


def _snapshot_without(state: State, service: ServiceIndex, write: Operation) -> Iterator[Fact]:
    """The first snapshot that stands for a write's entry. A server that has lost the value may have restored it.

    Screen: service-init.
    """
    index = min((entry.index for entry in service.applied_entries(write)), default=math.inf)
    made = [e for known in service.trial.servers.values() for e in known.made_snapshots if e.index >= index]
    first = min(made, key=lambda event: event.number, default=None)
    if first is not None and (origin := state.recording.origins.get(first.number)):
        text = f"made the first snapshot that covers entry {index}, up to index {first.index}"
        yield state.action(origin, Owner("service", first.server, first.incarnation), text)


def effects_of(state: StateIndex[Any], server: int, write: Operation, until: float) -> Iterator[tuple[Fact, int]]:
    """The changes in how often a server's value for the key contained the write's value, each with the new count."""
    counts: dict[Path, int] = {}  # by the place of a value
    owner = emptied = None
    for change in changes_of_service(state, server, write.key, until):
        if not write.value or change.time < write.called:
            continue
        if change.owner != owner and any(counts.values()):
            fields = {path[0] for path, count in counts.items() if count}
            if loss := _lost_in_restart(state, change.owner, fields, write):
                yield loss, 0
                counts.clear()
                emptied = change.owner
        owner = change.owner
        if owner == emptied:
            continue
        replaced = {path: "" for path in counts if change.start is None and path[: len(change.path)] == change.path}
        for path, text in (replaced | values_for(change, write.key)).items():
            if (count := text.count(write.value)) != counts.get(path, 0):
                counts[path] = count
                value = value_text(write.value) + (f" {count} times" if count > 1 else "")
                restart = " after the restart" if change.is_initial and change.origin.stack else ""
                said = f"{path_text(path)} {'now contains' if count else 'no longer contains'} {value}{restart}"
                yield replace(state.fact(change), text=said), count


def _lost_in_restart(state: StateIndex[Any], owner: Owner, fields: Container[object], write: Operation) -> Fact | None:
    """The last line of a restart that set one of the fields, if neither it nor the log has brought a value back."""
    changes = [c for c in state.recording.changes if c.owner == owner and c.field in fields]
    made = max((n for n, change in enumerate(changes) if change.is_initial and len(change.path) == 1), default=None)
    if made is None or any(write.value in text for c in changes[made:] for text in values_for(c, write.key).values()):
        return None
    text = f"had {value_text(write.value)} before its restart, and not after it; {changes[made].field} was last set"
    return replace(state.fact(changes[made]), text=text)


def changes_of_service(state: StateIndex[Any], server: int, key: str, until: float) -> list[Change]:
    """The changes that may concern a key. A constructor begins with an empty table, also if it then restores data."""
    changes = [c for c in state.recording.changes_until(until) if c.owner.identity == ("service", server)]
    changes = [c for c in changes if Key(key) in c.path or {type(c.old), type(c.new)} & {dict, Object, tuple}]
    if tables := {c.field for c in state.recording.changes if c.owner.part == "service" and is_store(c)}:
        changes = [change for change in changes if change.field in tables]  # not the copies in commands and results
    restored = {(c.owner, c.field): c for c in changes if c.is_initial}
    restored |= {(c.owner, c.field): c for c in changes if c.is_initial and values_for(c, key)}
    return [change for change in changes if not change.is_initial or change in restored.values()]


def values_for(change: Change, key: str) -> dict[Path, str]:
    """The strings that a change leaves under a key, by their places. A table may lie at any depth."""

    def find(path: Path, value: Value, start: int = 0) -> Iterator[tuple[Path, str]]:
        if Key(key) in path:
            yield path, _text(value)
        else:
            for step, part in parts_of(value, start).items():
                yield from find((*path, step), part)

    return dict(find(change.path, change.new, change.start or 0))


def _text(value: Value) -> str:
    parts = value.fields.values() if isinstance(value, Object) else value if isinstance(value, tuple) else ()
    return value if isinstance(value, str) else "".join(map(_text, parts))


def follow(state: State, service: ServiceIndex, operation: Operation, server: int | None = None) -> Iterator[Fact]:
    """An operation's command, its execution at a server (by default the one that took it), and how it ended."""
    entries = service.applied_entries(operation) or service.entries(operation) or service.unrecognised(operation)
    last = service.answer(operation)
    numbers = _numbers_in(last) if last else set()
    is_regular = any(entry.committed <= operation.returned < math.inf for entry in entries)
    if entries:
        entry = entries[-1]
        origin = state.recording.origins.get(entry.took.number)
        owner = Owner("service", entry.took.server, entry.took.incarnation)
        if origin is not None:
            text = f"passed {short_repr(entry.took.command)} to Start, index {entry.index}"
            # The call is no change, so it has no position of its own. It goes after the last change of its time
            # (next_change - 1), and before the decisions that follow that change (next_change - 0.5). It must not
            # share a position with either, or `first_facts` may drop one of the two facts as a repetition.
            next_change = state.position_at(origin.time)
            yield Fact(origin.time, owner, text, origin.stack, position=next_change - 0.75)
        server = entry.took.server if server is None else server
        yield from islice(_execution(state, server, entry.index, numbers), 3)
        if len(entries) > 1:
            yield from islice(_not_remembered(state, server, entries[0].index), 1)
        is_suspect = not is_regular or operation.kind == "Get"
        if origin is not None and is_suspect and (later := _later_decisions(state, owner, origin)):
            yield state.decided(later[-1])
    if last is not None:
        if not entries:
            yield from last_decisions(state, last)
        if not is_regular:
            yield from _last_decision_of_clerk(state, last)


def decision_to_execute(service: ServiceIndex, operation: Operation, server: int) -> list[Fact]:
    """A server's decision whether to execute the last entry of an operation, and the change that has led to it."""
    state, entries, answer = service.trial.state, service.applied_entries(operation), service.answer(operation)
    if state is None or not entries:
        return []
    return list(_execution(state, server, entries[-1].index, _numbers_in(answer) if answer else set()))


def last_decisions(state: StateIndex[Any], call: ClerkCall) -> Iterator[Fact]:
    """The last decision of a handler of this method while the server had the request. Screen: shardctrler-submit."""
    decisions = [d for d in state.recording.decisions if d.owner.server == call.server and d.owner.part != "server"]
    during = [decision for decision in decisions if call.sent <= decision.time <= call.ended + CLOCK_SKEW]
    threads = [d.ident for d in during if d.line.function == call.method.rpartition(".")[2]]
    if threads:
        decision = next(decision for decision in reversed(during) if decision.ident == threads[-1])
        yield from islice(state.with_inputs(decision), 2)


def _last_decision_of_clerk(state: State, call: ClerkCall) -> Iterator[Fact]:
    """Yield the clerk's last decision in the operation of a Call. Screen: service-do-3."""
    operation = call.operation
    for decision in reversed(state.decisions[Owner("clerk", call.clerk, 1)]):
        if operation.called <= decision.time <= operation.returned + CLOCK_SKEW:
            yield replace(state.decided(decision), owner=f"client {operation.client}")
            return


def _numbers_in(call: ClerkCall) -> set[int]:
    return {value for value in fields_of(call.args).values() if type(value) is int}


def _handling(state: State, server: int, index: int) -> tuple[list[Change], list[Decision]]:
    """The changes and decisions of a service's thread, from its last receipt of an entry to the next message."""
    receipts = [r for r in receipts_in(state.recording) if r.owner.server == server and r.origin.time <= state.end]
    found = [n for n, receipt in enumerate(receipts) if receipt.index == index and not receipt.is_snapshot]
    if not found:
        return [], []
    receipt, *following = receipts[found[-1] :]
    owner, origin, until = receipt.owner, receipt.origin, following[0].origin.time if following else math.inf
    changes = [c for c in state.changes[owner] if c.origin.ident == origin.ident and origin.time <= c.time < until]
    decisions = [d for d in state.decisions[owner] if d.ident == origin.ident and origin.time <= d.time < until]
    return changes, decisions


def _not_remembered(state: State, server: int, index: int) -> Iterator[Fact]:
    """If a service has executed an entry, say why the fields that let the entry pass have remained as they were.

    Screen: service-forgets-writes.
    """
    changes, decisions = _handling(state, server, index)
    stores = [change for change in changes if is_store(change)]
    if not stores or not decisions:
        return
    store = stores[0]
    for guard in state.guards_passed(store.owner, store.origin, state.position[store]):
        for variable in state.code.variables_read(guard.line):
            if not any(concerns(change, variable) for change in changes):
                yield from why_unchanged(state, store.owner, variable, decisions[0].time, decisions[-1].time)


def _execution(state: State, server: int, index: int, numbers: set[int]) -> Iterator[Fact]:
    """Show how a service handled an entry: its decision whether to execute the entry, and the change behind that.

    `numbers` are those of the request. One of them is the client's key in the table of executed operations.
    Screen: service-init-2.
    """
    changes, decisions = _handling(state, server, index)
    stores = [change for change in changes if is_store(change)]
    if decision := _decisive_guard(state, decisions, stores):
        yield state.decided(decision, f"received entry {index}; ")
        if last_input := _last_input(state, decision, numbers):
            yield state.fact(last_input)
    if not stores:  # show how far the service got, such as its note of the request's number
        yield from state.facts(change for change in changes if len(change.path) > 1)


def _decisive_guard(state: State, decisions: list[Decision], stores: list[Change]) -> Decision | None:
    """Choose the decision that best explains why a service has made `stores` for an entry, or has made none."""
    needed_outcomes = _guards_of_stores(state)
    guards = [decision for decision in decisions if decision.line.location in needed_outcomes]
    if stores:
        # Conditions on stored data matter most. Take the last one before the first store.
        for guard in reversed(guards):
            values = state.describe_values(guard.owner, state.code.variables_read(guard.line), guard.changes)
            if values and guard.changes <= state.position[stores[0]]:
                return guard
        return None
    for guard in guards:
        if guard.outcome not in needed_outcomes[guard.line.location]:  # it has kept the service from storing
            return guard
    return guards[-1] if guards else None


def _guards_of_stores(state: State) -> dict[tuple[str, int], set[bool]]:
    """The conditions for executing a write, by file and line number, each with the outcomes that lead to a write.

    A line executes writes if it has stored a string under a key, or has called the function that did.
    """
    storing_lines: set[Line] = set()
    for change in state.recording.changes:
        if change.owner.part == "service" and is_store(change):
            storing_lines.update(change.origin.stack[:2])
    needed_outcomes: dict[tuple[str, int], set[bool]] = {}
    for line in storing_lines:
        for guard_line, outcome in state.code.guards(line):
            if not state.code.is_loop(guard_line):
                needed_outcomes.setdefault(guard_line.location, set()).add(outcome)
    return needed_outcomes


def _last_input(state: State, decision: Decision, numbers: set[int]) -> Change | None:
    """The last change of a value that a decision has read. In a table, only the keys in `numbers` count."""
    variables = state.code.variables_read(decision.line)
    for change in reversed(state.between(decision.owner, variables, 0.0, decision.time)):
        if state.position[change] >= decision.changes or is_constant(change):
            continue
        keys = [step for step in change.path if not isinstance(step, str)]
        if isinstance(change.new, dict) or all(key.value in numbers for key in keys[-1:]):
            return change
    return None


def is_store(change: Change) -> bool:
    return isinstance(change.new, str) and any(isinstance(step, Key) for step in change.path)


def _later_decisions(state: State, owner: Owner, origin: Origin) -> list[Decision]:
    """The decisions of a handler after it has called Start, until its thread calls Start again.

    Screen: fact-change-outside-the-log.
    """
    again = (o.time for o in state.recording.origins.values() if o.ident == origin.ident and o.time > origin.time)
    until, functions = next(again, math.inf), {line.function for line in origin.stack}
    decisions = (d for d in state.decisions[owner] if d.ident == origin.ident and origin.time <= d.time < until)
    return [decision for decision in decisions if decision.line.function in functions]
