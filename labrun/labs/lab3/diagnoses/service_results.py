"""Diagnoses of a key/value service that gave a wrong result. They assume that its Raft is correct."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from kvraft._harness.clerk_calls import MAX_CLERK_CALLS
from kvraft._harness.contradictions import Contradiction, first_contradiction
from kvraft._harness.operation import Operation
from labrpc.harness.wording import describe_fields, short_repr
from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses.common import GUESS
from labrun.labs.lab2.diagnoses.pointers import see
from labrun.labs.lab3.diagnoses.request_numbers import looks_repeated
from labrun.labs.lab3.service_index import Entry, ServiceIndex, fields_of
from labwatch.source.lines import Line


def answered_in_minority(service: ServiceIndex) -> Iterator[str]:
    """The test failed because an operation returned whose clerk could reach only servers without a majority."""
    if service.trial.evidence.failure != "served by a minority":
        return
    for operation in service.operations:
        answer = service.answer(operation)
        if answer is None or operation.returned == math.inf or service.applied_entries(operation):
            continue
        yield from _clerk_gave_up(service, operation)
        if answer.reply is not None and service.trial.servers[answer.server].was_cut_off(answer.sent, answer.ended):
            advice = "answer only when the operation has come out of applyCh"
            if operation.kind == "Get" and not service.entries(operation):
                advice = "a leader that is cut off has old data, so let Gets pass through the log, too"
            advice += see(service.handler(operation))
            if operation.kind == "Get" and service.entries(operation):
                advice += see(service.clerk(operation), ". If the server needs a new number for each Get, see also")
            yield f"server {answer.server} had no majority, and answered {operation}: {advice}"


def clerk_sent_nothing(service: ServiceIndex) -> Iterator[str]:
    """A write or a wrong Get returned, and no clerk had sent any request in the meantime."""
    calls = service.evidence.calls
    contradiction = first_contradiction(service.evidence.history)
    if contradiction is None or not 0 < len(calls) < MAX_CLERK_CALLS:
        return
    for operation in (contradiction.write, contradiction.get):
        is_silent = not any(operation.called <= call.sent <= operation.returned for call in calls)
        if is_silent and not service.calls(operation) and operation.returned < math.inf:
            yield f"{operation} returned, but its clerk had sent no request{see(service.clerk(operation))}"


def changed_command(service: ServiceIndex) -> Iterator[str]:
    """A command came out of applyCh with other contents than Start had received, after its leader had applied it."""
    started = {repr(took.command) for took in service.trial.accepted}
    for entry in service.log.values():
        before, first = entry.took.command, entry.applied.get(entry.took.server)
        for applied in entry.applied.values() if first and repr(first.command) == repr(before) else ():
            fields = [getattr(command, "fields", None) for command in (before, applied.command)]
            if (
                first
                and applied.number > first.number
                and repr(applied.command) not in started
                and fields[0] != fields[1]
            ):
                yield (
                    f"entry {entry.index} was {short_repr(before)} when server {first.server} applied it, and "
                    f"{short_repr(applied.command)} at server {applied.server}{GUESS}: does the service change a "
                    "command that has come out of applyCh? Raft's log contains the same object"
                )


def contradicted_get(service: ServiceIndex) -> Iterator[str]:
    """A Get contradicts a Put or an Append. The Calls of their clerks and the log may say why."""
    contradiction = first_contradiction(service.evidence.history)
    if contradiction is None:
        return
    yield from changed_command(service)
    explanations = (
        _executed_twice,
        _one_entry_executed_twice,
        _write_not_committed,
        _reused_number,
        _get_answered_early,
        _repeated_get_has_no_result,
        _write_had_no_effect,
    )
    for explain in explanations if service.shows_operations() else ():
        yield from explain(service, contradiction)
    if str(contradiction) not in service.evidence.explanation:
        yield str(contradiction)


def _executed_twice(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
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
    tries = [fields_of(call.args) for call in service.calls(write)]
    changed = next((fields for fields in tries if fields != tries[0]), None)
    if changed and str(first.took.command) != str(last.took.command):
        names = [name for name in tries[0] | changed if tries[0].get(name) != changed.get(name)]
        before, after = (describe_fields({name: of.get(name, 0) for name in names}) for of in (tries[0], changed))
        clerk = see(service.clerk(write))
        yield f"{said}. Its clerk sent {before} and then {after}: repeat an operation with the same number{clerk}"
    answer = service.answer(contradiction.get)
    for server in sorted(service.trial.servers, key=lambda server: answer is None or server != answer.server):
        for restored in _restored_snapshots(service, server, range(first.index, last.index)):
            yield (
                f"{said}, and in between, {restored}{GUESS}. Do servers recognise a repeated operation, and do they "
                f"restore the table for that from the snapshot?{see(_executing_and_decoding(service), ' See')}"
            )
    yield (
        f"{said}. Servers must recognise a repeated operation when it comes out of applyCh, and execute it once"
        f"{see(service.places.applying())}"
    )


def _executing_and_decoding(service: ServiceIndex) -> list[Line]:
    places = service.places
    return [*places.applying(), *places.readers("Encode")[:1], *places.readers("Decode")[:1]]


def _one_entry_executed_twice(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
    """A Get shows a value twice that the log contains once, and that no earlier phase of the test has written."""
    write = contradiction.write
    entries = service.applied_entries(write)
    equal = [o for o in service.operations if (o.key, o.value) == (write.key, write.value) and o.kind != "Get"]
    if contradiction.kind != "repeated" or len(entries) != 1 or len(equal) != 1:
        return
    yield (
        f"{write} was executed twice, though only entry {entries[0].index} of the log contains it"
        f"{see(service.places.applying())}"
    )


def _restored_snapshots(service: ServiceIndex, server: int, indices: range) -> Iterator[str]:
    """Describe each time that a server received a snapshot, or restarted with one, that ends at one of some indices."""
    known = service.trial.servers[server]
    received = {call.args.lastincludedindex for call, _ in service.trial.received("install") if call.sent.to == server}
    for snapshot in known.applied_snapshots:
        if snapshot.index in indices and snapshot.index in received:
            yield f"server {server} received a snapshot from the leader (up to index {snapshot.index}, {at(snapshot)})"
    for time in known.starts[1:]:
        index = max((snapshot.index for snapshot in known.snapshots if snapshot.time < time), default=0)
        if index in indices:
            yield f"server {server} restarted with a snapshot (up to index {index}, {time:.3f} s)"


def _write_not_committed(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
    """A write returned although no server had applied it, and a later Get lacks its effect or shows it late."""
    write = contradiction.write if contradiction.kind == "reordered" else service.lost_write(contradiction)
    if write is not None and not _is_committed(service, write):
        yield from _explain_early_return(service, write)


def write_returned_early(service: ServiceIndex) -> Iterator[str]:
    """The test found a wrong result on a key, and a write on that key returned before any server had applied it."""
    for write in service.evidence.history if service.shows_operations() else ():
        is_finished = write.kind != "Get" and write.returned < math.inf
        is_wrong = write.key in (service.evidence.wrong_key, service.evidence.unexpected_key)
        if is_finished and is_wrong and not _is_committed(service, write):
            yield from _explain_early_return(service, write)


def _explain_early_return(service: ServiceIndex, write: Operation) -> Iterator[str]:
    yield from _clerk_gave_up(service, write)
    entries, answer = service.applied_entries(write), service.answer(write)
    said = f"{write} returned, but no applied entry contains it"
    if entries:
        said = f"{write} returned before any server had applied its entry {entries[0].index}"
    started = [entry for entry in service.entries(write) if answer and entry.took.server == answer.server]
    yield from looks_repeated(service, write)
    if answer and started:
        when = _instead_of_waiting(service, started[-1], answer.ended)
        yield f"{said}: server {answer.server} answered {when}{see(service.handler(write), ' See')}"
    if answer and (others := service.unrecognised(write)):
        yield (
            f"{said}: while server {others[-1].took.server} had this request, it passed "
            f"{short_repr(others[-1].took.command)} to Start, which lacks the operation's key or "
            f"value{see(service.handler(write))}"
        )
    if answer and not service.has_started_during(answer):
        yield (
            f"{said}: server {answer.server} answered without passing it to Start{GUESS}. Does the server confirm only "
            "what it has executed, and does the clerk retry until "
            f"then?{see([*service.handler(write), *service.clerk(write)], ' See')}"
        )


def _followed_by(cause: str, sentence: str) -> str:
    return f"{cause}.{sentence}" if sentence and not cause.endswith("?") else cause + sentence


def _is_committed(service: ServiceIndex, operation: Operation) -> bool:
    """Whether a server had applied the operation when it returned."""
    return any(entry.committed <= operation.returned for entry in service.entries(operation))


def _instead_of_waiting(service: ServiceIndex, entry: Entry, answered: float) -> str:
    """End a sentence about a server that answered at a time (s) when it had not applied the entry."""
    other = service.trial.put.get(entry.index, {}).get(entry.took.server)
    if other and other.time <= answered and not entry.applied:
        return (
            f"after another command had come out of applyCh at index {entry.index}, which Start had returned{GUESS}. "
            "Does the handler check that the applied operation is its own?"
        )
    return (
        f"at {answered:.3f} s, before it had applied entry {entry.index}{GUESS}. Does the handler wait until its own "
        "operation comes out of applyCh, and report an error if it gives up?"
    )


def _clerk_gave_up(service: ServiceIndex, operation: Operation) -> Iterator[str]:
    """An operation returned after no reply, after a reply like those that clerks retry, or after an unusual one."""
    answer = service.answer(operation)
    if answer is None:
        return
    said = f"{operation} returned, but no applied entry contains it"
    if service.applied_entries(operation):
        said = f"{operation} returned without a confirmation"
    question = f"does the clerk retry until a server confirms the operation?{see(service.clerk(operation), ' See')}"
    if answer.reply is None:
        yield f"{said}, and its last Call, to server {answer.server}, returned False{GUESS}: {question}"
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
        cause = (
            f"{said}, and the last reply, from server {answer.server}, had {describe_fields(status)}{GUESS}: {question}"
        )
        unusual = f" Does the server fill in its reply?{see(service.handler(operation), ' See')}"
        yield _followed_by(cause, "" if status else unusual)


def _status(reply: bytes | None, operation: Operation) -> dict[str, Any]:
    """The strings, flags and error numbers of a reply, without the result of a Get."""
    fields = {name: value for name, value in fields_of(reply).items() if value != operation.value}
    return {name: value for name, value in fields.items() if type(value) in (str, bool) or "err" in name.lower()}


def _reused_number(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
    """The lost write or the wrong Get looked like a repetition of another operation."""
    for operation in filter(None, (service.lost_write(contradiction), contradiction.get)):
        yield from looks_repeated(service, operation)


def _get_answered_early(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
    """A server answered the wrong Get before it had applied this Get, or the write whose effect it lacks."""
    get, write = contradiction.get, service.lost_write(contradiction)
    answer = service.answer(get)
    if answer is None:
        return
    server, reached = answer.server, _last_applied(service, answer.server, answer.ended)
    yield from _clerk_gave_up(service, get)
    if any(entry.index <= reached for entry in service.applied_entries(get)):
        return
    if started := [entry for entry in service.entries(get) if entry.took.server == server]:
        when = _instead_of_waiting(service, started[-1], answer.ended)
        both = see([*service.handler(get), *service.clerk(get)], " See")
        yield f"{get} is wrong, and server {server} answered it {when}{both}"
    entries = service.applied_entries(write) if write else []
    has_gets = any(o.kind == "Get" for entry in service.log.values() for o in entry.operations)
    if entries and not has_gets and _last_applied(service, server, answer.sent) < entries[0].index:
        yield (
            f"{get} lacks the effect of {write}: server {server} answered it before it had applied entry "
            f"{entries[0].index}. Gets do not pass through the log, so a leader that is cut off or new has old data"
            f"{see(service.handler(get))}"
        )


def _repeated_get_has_no_result(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
    """A Get that its clerk had to repeat returned nothing, though its server had shown the missing value before."""
    get, write, kind = contradiction
    entries, answer = service.applied_entries(get), service.answer(get)
    if kind != "missing" or get.value or answer is None or not entries or entries[0].committed > answer.sent:
        return
    if any(_restored_snapshots(service, answer.server, range(entries[-1].index + 1))):
        return  # the server may have lost its data there
    if answer.server in _servers_that_showed(service, write):
        yield (
            f"{get} lacks the value of {write}. The clerk had sent this Get again after its entry {entries[0].index} "
            f"was applied{GUESS}: does a server also return the value for a repeated Get?"
            f"{see([*service.handler(get), *service.places.applying()], ' See')}"
        )


def _last_applied(service: ServiceIndex, server: int, time: float) -> int:
    """The last index that the instance of a server which ran at this time (s) had put on applyCh; 0 if none."""
    known = service.trial.servers[server]
    incarnation = sum(start <= time for start in known.starts)
    indices = [index for when, index in known.applied.get(incarnation, ()) if when <= time]
    indices += [e.index for e in known.applied_snapshots if e.incarnation == incarnation and e.time <= time]
    return max(indices, default=0)


def _write_had_no_effect(service: ServiceIndex, contradiction: Contradiction) -> Iterator[str]:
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
        yield (
            f"{said}, and server {server} applied that entry only while it handled the Get{GUESS}. Does the handler "
            "wait until its own operation comes out of applyCh, and read the value only then? Does every server "
            f"execute it?{see([*service.handler(contradiction.get), *service.places.applying()], ' See')}"
        )
    restored = next(_restored_snapshots(service, server, range(entry.index, max(reached, entry.index) + 1)), "")
    if restored:
        executes = "" if server in by_server or server not in entry.applied else f"did server {server} execute it, "
        yield (
            f"{said}, and {restored}{GUESS}: {executes}does the snapshot contain all data up to its index, and does "
            f"the server restore it?{see(service.places.restoring(), ' See')}"
        )
    if server not in by_server and entry.took.server in by_server:
        yield (
            f"{said}. Its leader, server {entry.took.server}, showed it, and server {server}, a follower then, does "
            f"not{GUESS}: does every server execute all that comes out of "
            f"applyCh?{see(service.places.applying(), ' See')}"
        )
    yield said + see(service.places.applying())


def _servers_that_showed(service: ServiceIndex, write: Operation) -> set[int]:
    """The servers that answered a later Get with the value of a write, before a Put replaced it."""
    later = [o for o in service.operations if o.key == write.key and o.called > write.returned]
    replaced = min((o.called for o in later if o.kind == "Put"), default=math.inf)
    gets = (o for o in later if o.kind == "Get" and o.called < replaced and write.value and write.value in o.value)
    return {answer.server for get in gets if (answer := service.answer(get))}
