"""Diagnoses of a key/value service that gave a wrong result. They assume that its Raft is correct."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from kvraft._harness.clerk_calls import MAX_CLERK_CALLS
from kvraft._harness.contradictions import Contradiction, first_contradiction
from kvraft._harness.operation import Operation
from labrpc.harness.wording import describe_fields, short_repr, time_of
from labrun.labs.lab3.diagnoses.operations import decision_to_execute, effects_of
from labrun.labs.lab3.diagnoses.request_numbers import looks_repeated
from labrun.labs.lab3.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.lab3.service_model import Entry, ServiceIndex, fields_of
from labwatch.findings.finding import SYMPTOM, Finding, detects


@detects("answers in a minority", SYMPTOM)
def answered_in_minority(service: ServiceIndex) -> Iterator[Finding]:
    """The test failed because an operation returned whose clerk could reach only servers without a majority."""
    if service.trial.evidence.failure != "served by a minority":
        return
    for operation in service.operations:
        answer = service.answer(operation)
        if answer is None or operation.returned == math.inf or service.applied_entries(operation):
            continue
        yield from clerk_gave_up(service, operation)
        if answer.reply is not None and service.trial.servers[answer.server].was_cut_off(answer.sent, answer.ended):
            advice = "answer only when the operation has come out of applyCh"
            if operation.kind == "Get" and not service.entries(operation):
                advice = "a leader that is cut off has old data, so let Gets pass through the log, too"
            said = f"server {answer.server} had no majority, and answered {operation}: {advice}"
            yield Finding(said, places=[*service.handler(operation), *service.clerk(operation)])


@detects("clerk sent nothing", SYMPTOM)
def clerk_sent_nothing(service: ServiceIndex) -> Iterator[Finding]:
    """A write or a wrong Get returned, and no clerk had sent any request in the meantime."""
    calls = service.harness.clerk_calls
    contradiction = first_contradiction(service.harness.history)
    if contradiction is None or not 0 < len(calls) < MAX_CLERK_CALLS:
        return
    for operation in (contradiction.write, contradiction.get):
        is_silent = not any(operation.called <= call.sent <= operation.returned for call in calls)
        if is_silent and not service.calls(operation) and operation.returned < math.inf:
            yield Finding(
                f"{operation} returned, but its clerk had sent no request",
                places=service.clerk(operation),
            )


@detects("wrong result", SYMPTOM)
def contradicted_get(service: ServiceIndex) -> Iterator[Finding]:
    """A Get contradicts a Put or an Append. The Calls of their clerks and the log may say why."""
    contradiction = first_contradiction(service.harness.history)
    if contradiction is None:
        return
    explanations = {
        executed_twice: "executed twice",
        _one_entry_executed_twice: "executed twice",
        write_not_committed: "answers early",
        _reused_number: "looks repeated",
        _get_answered_early: "answers early",
        _repeated_get_has_no_result: "repeated Get has no result",
        _write_had_no_effect: "write has no effect",
    }
    if service.shows_operations():
        for explain, kind in explanations.items():
            for found in explain(service, contradiction):
                yield during(replace(found, kind=found.kind or kind), contradiction)
    harm = "was executed twice" if contradiction.kind == "repeated" else "has lost its effect"
    write = service.lost_write(contradiction) or contradiction.write
    if contradiction.kind == "repeated" or service.lost_write(contradiction):
        yield from _with_lost_field(service, f"{write.as_call} {harm}", "lost in a snapshot")
    if contradiction.kind == "repeated":
        yield replace(_repetition_has_passed(service, contradiction, f"{write.as_call} {harm}"), kind="executed twice")
    if not service.has_failed_with(contradiction):
        yield Finding(str(contradiction))


def during(finding: Finding, contradiction: Contradiction) -> Finding:
    """Give a finding the period from the write to the Get that contradicts it, unless it has another one."""
    if finding.times:
        return finding
    return replace(finding, times=[contradiction.write.called, contradiction.get.returned])


def executed_twice(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """The log contains a write twice, and a Get shows both, or shows the second after a Put replaced the first."""
    write = contradiction.write
    entries = service.applied_entries(write)
    if len(entries) < 2:
        return
    first, last = entries[0], entries[-1]
    puts = (service.applied_entries(o) for o in service.operations if (o.kind, o.key) == ("Put", write.key))
    was_replaced = any(first.index < of_put[0].index < last.index for of_put in puts if of_put)
    if contradiction.kind != "repeated" and not (contradiction.kind in ("replaced", "reordered") and was_replaced):
        return
    said = f"{write} was executed twice: entries {first.index} and {last.index} of the log contain it"
    if str(first.took.command) != str(last.took.command):
        yield from repeated_with_another_number(service, write, said)
    answer = service.answer(contradiction.get)
    for server in sorted(service.trial.servers, key=lambda server: answer is None or server != answer.server):
        for restored in _restored_snapshots(service, server, range(first.index, last.index)):
            yield from _with_lost_field(
                service, f"{write.as_call} was executed twice", "executed again after a snapshot"
            )
            yield Finding(
                f"{said}, and in between, {restored}",
                "do servers recognise a repeated operation, and do they restore the table for that from the snapshot?",
                kind="executed again after a snapshot",
                places=[*service.places.applying(), *service.places.first_readers("Encode", "Decode")],
            )
    yield _repetition_has_passed(service, contradiction, said)


def _repetition_has_passed(service: ServiceIndex, contradiction: Contradiction, observation: str) -> Finding:
    answer = service.answer(contradiction.get)
    server = answer.server if answer and answer.server in service.trial.numbers else service.trial.numbers[0]
    state = service.trial.state
    effects = (
        [fact for fact, _ in effects_of(state, server, contradiction.write, contradiction.get.returned)]
        if state
        else []
    )
    facts = [*effects[-1:], *decision_to_execute(service, contradiction.write, server)]
    return Finding(
        observation,
        "does every server recognise a repeated operation when it comes out of applyCh, even an old one?",
        places=[fact.stack[0] for fact in facts if fact.stack] or service.places.applying(),
        facts=facts,
    )


def repeated_with_another_number(service: ServiceIndex, write: Operation, said: str) -> Iterator[Finding]:
    """Continue a sentence about a write that was executed twice, if its requests differ."""
    tries = [fields_of(call.args) for call in service.calls(write)]
    if changed := next((fields for fields in tries if fields != tries[0]), None):
        names = [name for name in tries[0] | changed if tries[0].get(name) != changed.get(name)]
        before, after = (describe_fields({name: of.get(name, 0) for name in names}) for of in (tries[0], changed))
        said_of_clerk = f"{said}; its clerk sent {before} and then {after}: repeat an operation with the same number"
        yield Finding(said_of_clerk, kind="repeats with another number", places=service.clerk(write))


def _one_entry_executed_twice(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """A Get shows a value twice that the log contains once, and that no earlier phase of the test has written."""
    write = contradiction.write
    entries = service.applied_entries(write)
    equal = [o for o in service.operations if (o.key, o.value) == (write.key, write.value) and o.kind != "Get"]
    if contradiction.kind != "repeated" or len(entries) != 1 or len(equal) != 1:
        return
    yield Finding(
        f"{write} was executed twice, though only entry {entries[0].index} of the log contains it",
        places=service.places.applying(),
    )


def _with_lost_field(service: ServiceIndex, observation: str, kind: str) -> Iterator[Finding]:
    if loss := lost_in_snapshot(service):
        yield replace(loss, observation=f"{observation}; {loss.observation}", kind=kind)


def _restored_snapshots(service: ServiceIndex, server: int, indices: range) -> Iterator[str]:
    """Describe each time that a server received a snapshot, or restarted with one, that ends at one of some indices."""
    known = service.trial.servers[server]
    received = {call.args.lastincludedindex for call, _ in service.trial.received("install") if call.sent.to == server}
    for snapshot in known.applied_snapshots:
        if snapshot.index in indices and snapshot.index in received:
            when = f"up to index {snapshot.index}, {time_of(snapshot)}"
            yield f"server {server} received a snapshot from the leader ({when})"
    for start in known.starts[1:]:
        index = max((snapshot.index for snapshot in known.snapshots if snapshot.time < start.time), default=0)
        if index in indices:
            yield f"server {server} restarted with a snapshot (up to index {index}, {time_of(start)})"


def write_not_committed(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """A write returned although no server had applied it, and a later Get lacks its effect or shows it late."""
    write = contradiction.write if contradiction.kind == "reordered" else service.lost_write(contradiction)
    if write is not None and not _is_committed(service, write):
        yield from _explain_early_return(service, write)


@detects("answers early", SYMPTOM)
def write_returned_early(service: ServiceIndex) -> Iterator[Finding]:
    """The test found a wrong result on a key, and a write on that key returned before any server had applied it."""
    if not service.shows_operations():
        return
    for write in service.harness.history:
        is_finished = write.kind != "Get" and write.returned < math.inf
        is_wrong = write.key in service.wrong_keys
        if is_finished and is_wrong and not _is_committed(service, write):
            yield from _explain_early_return(service, write)


def _explain_early_return(service: ServiceIndex, write: Operation) -> Iterator[Finding]:
    yield from clerk_gave_up(service, write)
    entries, answer = service.applied_entries(write), service.answer(write)
    said = f"{write} returned, but no applied entry contains it"
    if entries:
        said = f"{write} returned before any server had applied its entry {entries[0].index}"
    started = [entry for entry in service.entries(write) if answer and entry.took.server == answer.server]
    yield from looks_repeated(service, write)
    if answer and started:
        when, question = _instead_of_waiting(service, started[-1], answer.ended)
        yield Finding(f"{said}: server {answer.server} answered {when}", question, places=service.handler(write))
    if answer and (others := service.unrecognised(write)):
        yield Finding(
            f"{said}: while server {others[-1].took.server} had this request, it passed "
            f"{short_repr(others[-1].took.command)} to Start, which lacks the operation's key or value",
            places=service.handler(write),
        )
    if answer and not service.has_started_during(answer):
        yield Finding(
            f"{said}: server {answer.server} answered without passing it to Start",
            "does the server confirm only what it has executed, and does the clerk retry until then?",
            places=[*service.handler(write), *service.clerk(write)],
        )


def _is_committed(service: ServiceIndex, operation: Operation) -> bool:
    """Whether a server had applied the operation when it returned."""
    return any(entry.committed <= operation.returned for entry in service.entries(operation))


def _instead_of_waiting(service: ServiceIndex, entry: Entry, answered: float) -> tuple[str, str]:
    """End a sentence about a server that answered at a time (s) when it had not applied the entry, and ask why."""
    other = service.trial.put.get(entry.index, {}).get(entry.took.server)
    if other and other.time <= answered and not entry.applied:
        return (
            f"after another command had come out of applyCh at index {entry.index}, which Start had returned",
            "does the handler check that the applied operation is its own?",
        )
    return (
        f"at {answered:.3f} s, before it had applied entry {entry.index}",
        "does the handler wait until its own operation comes out of applyCh, and report an error if it gives up?",
    )


def clerk_gave_up(service: ServiceIndex, operation: Operation) -> Iterator[Finding]:
    """An operation returned after no reply, after a reply like those that clerks retry, or after an unusual one."""
    answer = service.answer(operation)
    if answer is None:
        return
    said = f"{operation} returned, but no applied entry contains it"
    if service.applied_entries(operation):
        said = f"{operation} returned without a confirmation"
    question = "does the clerk retry until a server confirms the operation?"
    places = service.clerk(operation)
    if answer.reply is None:
        said += f", and its last Call, to server {answer.server}, returned False"
        yield Finding(said, question, kind="clerk gives up", places=places)
        return
    status = _status(answer.reply, operation)
    confirmations, refusals = [], []
    for other in service.operations:
        calls = [call for call in service.calls(other) if call.method == answer.method and call.reply is not None]
        last = service.answer(other)
        refusals += [_status(call.reply, other) for call in calls if call is not last]
        confirmations += [
            _status(call.reply, other) for call in calls if call is last and _is_committed(service, other)
        ]
    if status == max(confirmations[-100:], key=confirmations.count, default=None):
        return  # the usual confirmation
    if status in refusals or (confirmations and status not in confirmations and not service.entries(operation)):
        said += f", and the last reply, from server {answer.server}, had {describe_fields(status)}"
        if not status:
            question = f"does the server fill in its reply, and {question}"
            places += service.handler(operation)
        yield Finding(said, question, kind="clerk gives up", places=places)


def _status(reply: bytes | None, operation: Operation) -> dict[str, Any]:
    """The strings, flags and error numbers of a reply, without the result of a Get."""
    fields = {name: value for name, value in fields_of(reply).items() if value != operation.value}
    return {name: value for name, value in fields.items() if type(value) in (str, bool) or "err" in name.lower()}


def _reused_number(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """The lost write or the wrong Get looked like a repetition of another operation."""
    for operation in filter(None, (service.lost_write(contradiction), contradiction.get)):
        yield from looks_repeated(service, operation)


def _get_answered_early(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """A server answered the wrong Get before it had applied this Get, or the write whose effect it lacks."""
    get, write = contradiction.get, service.lost_write(contradiction)
    answer = service.answer(get)
    if answer is None:
        return
    server, reached = answer.server, _last_applied(service, answer.server, answer.ended)
    yield from clerk_gave_up(service, get)
    if any(entry.index <= reached for entry in service.applied_entries(get)):
        return
    if started := [entry for entry in service.entries(get) if entry.took.server == server]:
        when, question = _instead_of_waiting(service, started[-1], answer.ended)
        places = [*service.handler(get), *service.clerk(get)]
        yield Finding(f"{get} is wrong, and server {server} answered it {when}", question, places=places)
    entries = service.applied_entries(write) if write else []
    has_gets = any(o.kind == "Get" for entry in service.log.values() for o in entry.operations)
    if entries and not has_gets and _last_applied(service, server, answer.sent) < entries[0].index:
        yield Finding(
            f"{get} lacks the effect of {write}: server {server} answered it before it had applied entry "
            f"{entries[0].index}, and Gets do not pass through the log",
            kind="reads without the log",
            places=service.handler(get),
        )


def _repeated_get_has_no_result(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """A Get that its clerk had to repeat returned nothing, though its server had shown the missing value before."""
    get, write, kind = contradiction
    entries, answer = service.applied_entries(get), service.answer(get)
    if kind != "missing" or get.value or answer is None or not entries or entries[0].committed > answer.sent:
        return
    if any(_restored_snapshots(service, answer.server, range(entries[-1].index + 1))):
        return  # the server may have lost its data there
    if answer.server in _servers_that_showed(service, write):
        yield Finding(
            f"{get} lacks the value of {write}; the clerk had sent this Get again after its entry {entries[0].index} "
            "was applied",
            "does a server also return the value for a repeated Get?",
            places=[*service.handler(get), *service.places.applying()],
        )


def _last_applied(service: ServiceIndex, server: int, time: float) -> int:
    """The last index that the instance of a server which ran at this time (s) had put on applyCh; 0 if none."""
    known = service.trial.servers[server]
    incarnation = sum(start.time <= time for start in known.starts)
    indices = [put.index for put in known.applied_in(incarnation) if put.time <= time]
    indices += [e.index for e in known.applied_snapshots if e.incarnation == incarnation and e.time <= time]
    return max(indices, default=0)


def _write_had_no_effect(service: ServiceIndex, contradiction: Contradiction) -> Iterator[Finding]:
    """The log contains a write, and the server that answered a later Get does not show its effect."""
    write, answer = service.lost_write(contradiction), service.answer(contradiction.get)
    entries = service.applied_entries(write) if write else []
    if write is None or not entries or answer is None:
        return
    entry, server = entries[0], answer.server
    said = f"{contradiction.get} lacks the effect of {write}, though entry {entry.index} of the log contains it"
    reached = _last_applied(service, server, answer.ended)
    by_server = _servers_that_showed(service, write)
    if (applied := entry.applied.get(server)) and answer.sent < applied.time and server not in by_server:
        yield Finding(
            f"{said}, and server {server} applied that entry only while it handled the Get",
            "does every server execute it, and does the handler read the value only when its own operation has come "
            "out of applyCh?",
            places=[*service.handler(contradiction.get), *service.places.applying()],
        )
    restored = next(_restored_snapshots(service, server, range(entry.index, max(reached, entry.index) + 1)), "")
    if restored:
        yield from _with_lost_field(service, f"the effect of {write.as_call} is lost", "write lost in a snapshot")
        executes = "" if server in by_server or server not in entry.applied else f"did server {server} execute it, "
        yield Finding(
            f"{said}, and {restored}",
            f"{executes}does the snapshot contain all data up to its index, and does the server restore it?",
            kind="write lost in a snapshot",
            places=service.places.restoring(),
        )
    if server not in by_server and entry.took.server in by_server:
        yield Finding(
            f"{said}; its leader, server {entry.took.server}, showed it, and server {server}, a follower then, does "
            "not",
            "does every server execute all that comes out of applyCh?",
            kind="follower does not execute",
            facts=decision_to_execute(service, write, server),
            places=service.places.applying(),
        )
    effects = effects_of(service.trial.state, server, write, answer.ended) if service.trial.state else ()
    facts = [fact for fact, _ in effects][-1:] or decision_to_execute(service, write, server)
    yield Finding(said, places=service.places.applying(), facts=facts)


def _servers_that_showed(service: ServiceIndex, write: Operation) -> set[int]:
    """The servers that answered a later Get with the value of a write, before a Put replaced it."""
    later = [o for o in service.operations if o.key == write.key and o.called > write.returned]
    replaced = min((o.called for o in later if o.kind == "Put"), default=math.inf)
    gets = (o for o in later if o.kind == "Get" and o.called < replaced and write.value and write.value in o.value)
    return {answer.server for get in gets if (answer := service.answer(get))}
