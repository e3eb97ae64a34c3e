"""Diagnoses of a wrong result whose operations are in the log: a server has executed a write twice, or not at all."""

import itertools
import math
from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.service.diagnoses.copies import effects_of, is_ambiguous, losses_in
from labrun.labs.service.diagnoses.execution import Execution, shows_stores
from labrun.labs.service.diagnoses.handling import Handler, lines_of
from labrun.labs.service.diagnoses.request_numbers import repeated_with_another_number
from labrun.labs.service.diagnoses.snapshots import lost_in_snapshot
from labrun.labs.service.diagnoses.without_messages import has_stand_ins
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import AnyOperation, ServiceIndex
from labwatch.findings.finding import SYMPTOM, Finding, detects, diagnosis
from labwatch.wording import time_of
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall


@detects("lost in a snapshot", SYMPTOM)
def field_lost_in_snapshot(result: WrongResult) -> Iterator[Finding]:
    """Before a write was lost or repeated, a server had restored a snapshot without one of its fields."""
    if result.write is None or result.harm not in ("lost", "repeated"):
        return
    for service in result.services:
        loss = lost_in_snapshot(service, result.read.returned)
        if loss is None:
            continue
        if result.harm == "lost":
            harm, kind = f"the effect of {result.write.as_call} is lost", "write lost in a snapshot"
        else:
            harm, kind = f"{result.write.as_call} was executed twice", "executed again after a snapshot"
        yield replace(loss, observation=f"{harm}; {loss.observation}", kind=kind)


# --- a write that was executed twice ---


@diagnosis("executed twice", SYMPTOM)
def executed_twice(result: WrongResult) -> Iterator[Finding]:
    """A read shows the effect of a write twice, or shows it again after a later write."""
    write = result.write
    if write is None or result.harm != "repeated":
        return
    reading = result.service_of(result.read)
    executing = groups_that_executed(result)
    service = max(executing, key=lambda each: len(each.applied_entries(write)), default=reading)
    entries = service.applied_entries(write)
    answer = result.answer(result.read)
    server = answer.server if answer and service is reading else service.trial.numbers[0]

    if len(entries) > 1:
        first, last = entries[0].index, _index_of_repetition(result, service, server)
        observation = f"{write} was executed twice: entries {first} and {last} of the log contain it"
        if str(entries[0].took.command) != str(entries[-1].took.command):
            yield from repeated_with_another_number(service, write, observation)
        if service.trial.state is None:  # otherwise `field_lost_in_snapshot` has compared the fields
            yield from _snapshot_between(service, range(first, last), observation)
        yield repetition_has_passed(result, service, server, observation)
    elif len(executing) == 1 and service.shows_operations() and _is_unique(service, write):
        observation = f"{write} was executed twice, though only entry {entries[0].index} of the log contains it"
        facts = [effect.fact for effect in effects_of(service, server, write, result.read.returned)[::-1]]
        yield Finding(observation, places=service.places.applying(), facts=facts)
    else:
        yield repetition_has_passed(result, service, server, f"{write.as_call} was executed twice")


def _index_of_repetition(result: WrongResult, service: ServiceIndex, server: int) -> int:
    """Return the later entry for which a server has executed a write again, or else the write's last entry."""
    _, *later = service.applied_entries(result.write)
    for entry in later:
        execution = Execution.at(service, server, entry.index, until=result.read.returned)
        if execution and execution.stores:
            return entry.index
    return later[-1].index


def groups_that_executed(result: WrongResult) -> list[ServiceIndex]:
    """Return the groups whose logs have the write, without those that are known to have refused it."""
    groups = []
    for service in result.services:
        entries = service.applied_entries(result.write)
        executions = [Execution.at(service, entry.took.server, entry.index) for entry in entries]
        is_readable = shows_stores(service)
        if any(execution is None or execution.stores or not is_readable for execution in executions):
            groups.append(service)
    return groups


def _is_unique(service: ServiceIndex, write: AnyOperation) -> bool:
    """Whether no other write of the trial is equal to this one, as one of an earlier phase of the test may be."""
    return sum(other.as_call == write.as_call for other in service.operations) == 1


def _snapshot_between(service: ServiceIndex, indices: range, observation: str) -> Iterator[Finding]:
    for server in service.trial.servers:
        for restored in restored_snapshots(service, server, indices):
            yield Finding(
                f"{observation}, and in between, {restored}",
                "do servers recognise a repeated operation, and do they restore the table for that from the snapshot?",
                kind="executed again after a snapshot",
                places=[*service.places.applying(), *service.places.first_readers("Encode", "Decode")],
            )


def repetition_has_passed(result: WrongResult, service: ServiceIndex, server: int, observation: str) -> Finding:
    """Show the line at which a server has executed a write again, and the condition that let it."""
    write, until = result.write, result.read.returned
    entries = service.applied_entries(write)
    executions = [Execution.at(service, server, entry.index, until=until) for entry in entries]
    storing = [execution for execution in executions if execution and execution.stores]
    facts = [replace(effect.fact, is_source=True) for effect in effects_of(service, server, write, until)[-1:]]
    if storing and service.trial.state:
        facts = [*storing[-1].why(write), *(facts or [service.trial.state.fact(storing[-1].stores[0])])]
    lines = lines_of(facts)
    if len(storing) > 1:
        facts += itertools.islice(storing[0].why_not_remembered(), 1)
    return Finding(
        observation,
        "does every server recognise a repeated operation when it applies the entry, even an old one?",
        places=lines or service.places.applying(),
        lines=lines,
        facts=facts,
    )


def restored_snapshots(service: ServiceIndex, server: int, indices: range) -> Iterator[str]:
    """Describe each time that a server received a snapshot, or restarted with one, that ends at one of some indices."""
    known = service.trial.servers[server]
    received = {call.args.lastincludedindex for call, _ in service.trial.received("install") if call.sent.to == server}
    for snapshot in known.applied_snapshots:
        if snapshot.index in indices and (snapshot.index in received or has_stand_ins(service.trial)):
            when = f"up to index {snapshot.index}, {time_of(snapshot)}"
            yield f"server {server} received a snapshot from the leader ({when})"
    for start in known.starts[1:]:
        index = max((snapshot.index for snapshot in known.snapshots if snapshot.time < start.time), default=0)
        if index in indices:
            yield f"server {server} restarted with a snapshot (up to index {index}, {time_of(start)})"


# --- a write without an effect ---


@diagnosis("write has no effect", SYMPTOM)
def not_executed(result: WrongResult) -> Iterator[Finding]:
    """A log contains a lost write, but the server that confirmed it, or that answered the read, has skipped it."""
    write = result.write
    confirmation = result.answer(write) if write and result.harm == "lost" else None
    if confirmation is None:
        return
    service = result.service_of(write)
    entries = service.applied_entries(write)
    if not entries:
        return
    lacking = f"{write.as_call} has no effect, though entry {entries[0].index} of the log contains it"

    if has_executed(service, confirmation.server, write, result.read.returned) is False:
        observation = f"{lacking}; server {confirmation.server} confirmed it, but stored nothing for that entry"
        yield _with_decision(Finding(observation), result, service, confirmation.server)

    answer = result.answer(result.read)
    if answer is None or answer.server not in service.trial.numbers:
        return
    leader = entries[0].took.server
    is_skipped = has_executed(service, answer.server, write, answer.ended) is False
    if service.trial.state is None:  # then only the results show who has executed it
        applied = entries[0].applied.get(answer.server)
        is_skipped = (
            applied is not None and applied.time < answer.sent and not _has_shown(service, answer.server, write)
        )
        is_skipped &= _has_shown(service, leader, write) and not any(_restored_with(service, answer, entries[0].index))
    if is_skipped:
        finding = Finding(
            f"{lacking}; its leader, server {leader}, executed it, and server {answer.server} did not",
            "does every server execute each command on applyCh?",
            kind="follower does not execute",
        )
        yield _with_decision(finding, result, service, answer.server)


def has_executed(service: ServiceIndex, server: int, write: AnyOperation, until: float) -> bool | None:
    """Whether a server has stored something for a write's entries before a time (s); None if that is unknown."""
    state = service.trial.state
    if state is None or write.called < state.recording.since or not shows_stores(service):
        return None
    if effects_of(service, server, write, until) and not is_ambiguous(service, write, until):
        return True
    executions = [Execution.at(service, server, entry.index, until=until) for entry in service.applied_entries(write)]
    if any(execution and execution.stores for execution in executions):
        return True
    if not executions or None in executions:  # a snapshot may have stood for an entry
        return None
    return False


def _with_decision(finding: Finding, result: WrongResult, service: ServiceIndex, server: int) -> Finding:
    """Add a server's decision not to execute the last entry of a lost write."""
    entry = service.applied_entries(result.write)[-1]
    execution = Execution.at(service, server, entry.index, until=result.read.returned)
    facts = execution.why(result.write) if execution else []
    return replace(finding, facts=facts, places=service.places.applying(), servers=[server])


def _restored_with(service: ServiceIndex, answer: ClerkCall, index: int) -> Iterator[str]:
    """Describe the snapshots with an index that a server had restored when it gave an answer."""
    reached = service.last_applied(answer.server, answer.ended)
    return restored_snapshots(service, answer.server, range(index, max(reached, index) + 1))


def _has_shown(service: ServiceIndex, server: int, write: AnyOperation) -> bool:
    """Whether a server has answered a later Get with the value of a write, before a Put replaced it."""
    value = service.written_value(write)
    if not value:
        return False
    later = [other for other in service.operations if other.key == write.key and other.called > write.returned]
    replaced = min((put.called for put in later if put.kind == "Put"), default=math.inf)
    for get in later:
        answer = service.answer(get)
        if service.is_read(get) and get.called < replaced and value in get.value and answer and answer.server == server:
            return True
    return False


@diagnosis("repeated Get has no result", SYMPTOM)
def repeated_read_has_no_result(result: WrongResult) -> Iterator[Finding]:
    """A read that its clerk had to repeat returned nothing, though its server had executed the missing write."""
    read, write = result.read, result.write
    service, answer = result.service_of(read), result.answer(read)
    entries = service.applied_entries(read)
    if write is None or result.harm != "lost" or answer is None or not entries or not service.has_empty_result(read):
        return
    if entries[0].committed > answer.sent:
        return  # the request that got the answer has not repeated an executed one
    if any(restored_snapshots(service, answer.server, range(entries[-1].index + 1))):
        return  # the server may have lost its data there
    if losses_in(effects_of(service, answer.server, write, answer.ended)):
        return  # the trail shows the line that has removed the value
    if not (has_executed(service, answer.server, write, answer.sent) or _has_shown(service, answer.server, write)):
        return

    facts = Handler.of(service, answer).last_decisions()
    execution = Execution.at(service, answer.server, entries[-1].index, until=answer.ended)
    if execution and entries[-1].took.time >= answer.sent:  # the repetition has an entry of its own
        facts = [*execution.why(read), *facts]
    yield Finding(
        f"{read} has an empty result; the clerk had sent this {read.kind} again after its entry {entries[0].index} "
        "was applied",
        f"does a server also return the result for a repeated {read.kind}?",
        places=[*service.handler(read), *service.places.applying()],
        facts=facts,
    )


@diagnosis("write lost in a snapshot", SYMPTOM)
def snapshot_before_read(result: WrongResult) -> Iterator[Finding]:
    """The server that answered the read had the lost write only from a snapshot, and no field is known to be lost."""
    answer = result.answer(result.read)
    if result.write is None or result.harm != "lost" or answer is None:
        return
    service = result.service_of(result.read)
    entries = service.applied_entries(result.write)
    effects = effects_of(service, answer.server, result.write, answer.ended)
    if not entries or (effects and (effects[-1].times or not effects[-1].change.is_initial)):
        return  # the server has the value, or the trail shows the line that has removed it
    for restored in _restored_with(service, answer, entries[0].index):
        yield Finding(
            f"{result.read} lacks the effect of {result.write}, though entry {entries[0].index} of the log contains "
            f"it, and {restored}",
            "does the snapshot contain all data up to its index, and does the server restore it?",
            places=service.places.restoring(),
            facts=[effect.fact for effect in effects[-1:]],
        )


# --- a read without its result ---
