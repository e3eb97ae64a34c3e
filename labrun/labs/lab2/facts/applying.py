"""The facts behind a wrong message on applyCh: the thread and line of both puts, and the changes that led to them."""

from __future__ import annotations

from collections.abc import Iterator

from labrun.labs.lab2.apply_messages import Put, puts_in
from labrun.labs.lab2.facts.lost_state import Variables, last_save
from labwatch import journal as j
from labwatch.facts.state_index import StateIndex, describe_request, is_constant, is_opaque
from labwatch.findings.fact import Fact
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Object, Value, value_text


def wrong_order(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    """The first entry that certainly did not follow the messages before it. A service may refuse a snapshot."""
    allowed: dict[Owner, set[int]] = {}  # indices of the next entry
    for before, put, index in _puts(state):
        if put.is_snapshot:
            allowed.get(put.owner, set()).add(index + 1)
        elif index in allowed.get(put.owner, {index}):
            allowed[put.owner] = {index + 1}
        else:
            yield from _both_puts(state, variables, before, put)
            return


def rejected_message(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    """The message that lab 2's service has just rejected: a snapshot, or an entry after a snapshot or a restart."""
    evidence, failure = state.trial.evidence, state.failure
    if not (failure and failure.background and evidence.failure == "wrong result") or evidence.service:
        return
    events = (e for e in reversed(state.events.values()) if isinstance(e, j.Applied | j.AppliedSnapshot))
    event = next((event for event in events if event.number < failure.number), None)
    for before, put, index in reversed(list(_puts(state))) if event else ():
        if event and (put.owner, index, put.is_snapshot) == _message_of(state, event):
            yield from _snapshot(state, put) if put.is_snapshot else _both_puts(state, variables, before, put)
            return


def _snapshot(state: StateIndex, put: Put) -> Iterator[Fact]:
    """The put of a snapshot, the fields that it was made from, and where the snapshot's data went when it arrived."""
    yield _describe(state, put)
    read = [variable for line in put.origin.stack[:1] for variable in state.code.variables_read(line)]
    steps = [s for s in state.steps if s.owner == put.owner and s.handling and s.handling.kind == "install"]
    received = [change for step in steps for change in step.changes if change.time <= put.origin.time]
    yield from state.facts([change for change in received if isinstance(change.new, bytes | Object)][-2:])
    changes = state.last_changes(put.owner, read, put.origin.time)
    yield from state.facts(change for change in changes if not is_opaque(change.new))


def _message_of(state: StateIndex, event: j.Applied | j.AppliedSnapshot) -> tuple[Owner, int, bool]:
    return state.raft_of(event), event.index, isinstance(event, j.AppliedSnapshot)


def _puts(state: StateIndex) -> Iterator[tuple[Put | None, Put, int]]:
    """Yield each put before the failure, between its instance's previous put and its index."""
    last: dict[Owner, Put] = {}
    for put in puts_in(state.recording):
        if put.origin.time <= state.end and type(put.index) is int:
            yield last.get(put.owner), put, put.index
            last[put.owner] = put


def _both_puts(state: StateIndex, variables: Variables, before: Put | None, put: Put) -> Iterator[Fact]:
    owner, time = put.owner, put.origin.time
    yield from (_describe(state, each) for each in (put, before) if each)
    yield from state.facts(state.between(owner, [variables["applied"]], 0.0, time)[:-3:-1])
    if before is None and (crash := state.trial.servers[owner.server].crashes.get(owner.incarnation - 1)):
        yield from last_save(state, owner._replace(incarnation=owner.incarnation - 1), crash)
    changes = state.last_changes(owner, [variables["base"], variables["commit"]], time)
    yield from state.facts(change for change in changes if not is_constant(change))


def different_commands(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    """For two servers that applied different commands at one index: how each got its entry, and how it committed it."""
    conflicts = (
        (max(one, other, key=lambda e: e.number), min(one, other, key=lambda e: e.number))
        for by_server in state.trial.put.values()
        for one in list(by_server.values())[:1]
        for other in by_server.values()
        if repr(one.command) != repr(other.command) and other.time <= state.end
    )
    events = min(conflicts, key=lambda pair: pair[0].number, default=())
    yield from (fact for event in events for fact in put_of(state, event))
    for event in events:
        owner = state.raft_of(event)
        log = state.between(owner, [variables["log"]], 0.0, event.time)
        added = [change for change in log if _contains(change.new, event.command)][-1:] or log[-1:]
        commits = state.between(owner, [variables["commit"]], 0.0, event.time)
        yield from state.facts(added + [change for change in commits if _passes(change, event.index)][-1:])
        # A snapshot moves all entries in the list. Otherwise the leader's requests should have replaced the entry.
        moved = state.between(owner, [variables["base"]], added[0].time if added else 0.0, event.time)
        steps = [step for step in state.steps if moved and moved[-1] in step.changes]
        yield from state.facts(moved[-1:] + [change for step in steps for change in step.of(variables["log"])][:1])
        yield from () if moved else _last_look_at_log(state, variables, event)


def _last_look_at_log(state: StateIndex, variables: Variables, event: j.Applied) -> Iterator[Fact]:
    """How a follower dealt with the last request that concerned an entry which it then applied."""
    received = state.trial.received("append")
    calls = [call for call, began in received if began.server == event.server and began.number < event.number]
    calls = [call for call in calls if call.reply.success and call.last >= event.index and call.term == calls[-1].term]
    for call in [call for call in calls if (call.previous or 0) < event.index][:1] or calls[:1]:
        decisions = state.decisions_in_handler(call)
        log = variables["log"][:1]
        looks = [d for d in decisions if any(read[:1] == log for read in state.code.variables_read(d.line))]
        guards = {at[:2] for line in state.accepting_lines(call) for at, _ in state.code.guards(line)}
        checks = [decision for decision in decisions if decision in looks or decision.line[:2] in guards]
        for decision in [decision for decision in looks if decision.outcome][:1] or checks[-1:]:
            yield state.decided(decision, f"accepted {describe_request(call)}; ")
        yield from state.facts(c for step in state.steps if step.handling is call for c in step.of(variables["log"]))


def _contains(value: Value, command: object) -> bool:
    match value:
        case Object(_, parts) | (dict() as parts):
            return any(_contains(part, command) for part in parts.values())
        case tuple():
            return any(_contains(part, command) for part in value)
    return type(value) is type(command) and value == command


def _passes(change: Change, index: int) -> bool:
    return type(change.new) is int and change.new >= index and not (type(change.old) is int and change.old >= index)


def put_of(state: StateIndex, event: j.Applied | j.AppliedSnapshot) -> Iterator[Fact]:
    """The put of the message that an event reports."""
    wanted = _message_of(state, event)
    puts = [put for put in puts_in(state.recording) if (put.owner, put.index, put.is_snapshot) == wanted]
    for put in [put for put in puts if put.origin.event <= event.number][-1:]:
        yield _describe(state, put)


def _describe(state: StateIndex, put: Put) -> Fact:
    what = "a snapshot up to index" if put.is_snapshot else "entry"
    text = f"thread {put.origin.thread!r} put {what} {value_text(put.index)} on applyCh"
    return state.action(put.origin, put.owner, text)
