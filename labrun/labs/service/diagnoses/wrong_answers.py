"""Diagnoses of a wrong result whose cause is a handler or a clerk: an operation has returned without its entry.

They need only the Calls and the log. The recording adds the lines.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from labrun.labs.service.diagnoses.copies import effects_of, losses_in
from labrun.labs.service.diagnoses.execution import Execution
from labrun.labs.service.diagnoses.handling import Handler, last_decision_of_clerk, lines_of, way_to_call
from labrun.labs.service.diagnoses.request_numbers import looks_repeated
from labrun.labs.service.diagnoses.wrong_effects import has_executed
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.harness.clerk_calls import MAX_CLERK_CALLS
from labrun.labs.service.service_model import AcceptedEntry, AnyOperation, ServiceIndex, reply_of
from labwatch.command_summary import describe_command
from labwatch.findings.fact import Fact
from labwatch.findings.finding import SYMPTOM, Finding, detects
from labwatch.source import Line
from labwatch.state.values import Key
from labwatch.wording import describe_fields
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall

MAX_COMPARED = 100  # the last confirmations, among which the usual one is found


@detects("answers early", SYMPTOM)
def wrong_answer(result: WrongResult) -> Iterator[Finding]:
    """The lost write or the wrong read has returned before a server had executed it, or has looked like another one."""
    if result.harm == "repeated":
        return
    read = result.read
    write = result.write if result.harm in ("lost", "late") else None
    for operation in filter(None, (write, read)):
        yield from _returned_without_a_call(result.service_of(operation), operation)
    if write and result.has_returned_early(write):
        yield from _write_returned_early(result.service_of(write), write)
    # Equal numbers do no harm by themselves: a sharded service may count the requests of each shard.
    if write and result.harm == "lost" and not _was_executed(result, write):
        yield from looks_repeated(result.service_of(write), write)
    if result.service_of(read).shows_operations():
        if not _reader_lacked_value(result):
            yield from looks_repeated(result.service_of(read), read)
        yield from _read_returned_early(result.service_of(read), read, result.may_be_stale)


def _was_executed(result: WrongResult, write: AnyOperation) -> bool:
    answer = result.answer(write)
    return bool(answer and has_executed(result.service_of(write), answer.server, write, result.read.returned))


def _reader_lacked_value(result: WrongResult) -> bool:
    """Whether the recording shows that the read's server did not have a lost value, which another server had stored."""
    answer = result.answer(result.read)
    if answer is None or result.harm != "lost" or not _was_executed(result, result.write):
        return False
    service = result.service_of(result.read)
    effects = effects_of(service, answer.server, result.write, answer.ended)
    if not service.written_value(result.write):
        return False
    return not effects or bool(losses_in(effects))  # the server has never stored the value, or has lost it


@detects("answers in a minority", SYMPTOM)
def answered_in_minority(service: ServiceIndex) -> Iterator[Finding]:
    """The test failed because an operation returned whose clerk could reach only servers without a majority."""
    if service.trial.evidence.failure != "served by a minority":
        return
    for operation in service.operations:
        answer = service.answer(operation)
        if answer is None or operation.returned == math.inf or service.applied_entries(operation):
            continue
        yield from _clerk_gave_up(service, operation, answer)
        if answer.reply is not None and service.trial.servers[answer.server].was_cut_off(answer.sent, answer.ended):
            advice = "answer only when Raft has delivered the operation on applyCh"
            if service.is_read(operation) and service.has_bypassed_the_log(operation):
                advice = "a leader that is cut off has old data, so let Gets pass through the log, too"
            observation = f"server {answer.server} had no majority, and answered {operation}: {advice}"
            yield _about_handler(Finding(observation), service, answer)


# --- the clerk ---


def _returned_without_a_call(service: ServiceIndex, operation: AnyOperation) -> Iterator[Finding]:
    """An operation has returned although none of its Calls had."""
    all_calls = service.harness.clerk_calls
    if not 0 < len(all_calls) < MAX_CLERK_CALLS or operation.returned == math.inf or service.answer(operation):
        return
    of_client = [call for call in all_calls if call.operation.client == operation.client]
    abandoned = [call for call in of_client if call.operation.returned < call.ended <= operation.returned]
    if abandoned:
        late = max(abandoned, key=lambda call: call.ended)
        yield Finding(
            f"{operation} returned before any of its own Calls had; a late reply to the same client's earlier "
            f"{late.operation.as_call} had arrived at {late.ended:.3f} s",
            "can the clerk take the reply to one operation for the reply to another?",
            kind="clerk takes another reply",
            lines=_waiting_for_thread(service, late),
            places=service.clerk(operation),
        )
    # A thread of the clerk may send for several operations, so that the harness cannot tell whose Call it is.
    is_silent = not any(operation.called <= call.sent <= operation.returned for call in all_calls)
    if is_silent and not service.calls(operation):
        observation = f"{operation} returned, but its clerk had sent no request"
        yield Finding(observation, kind="clerk sent nothing", places=service.clerk(operation))


def _waiting_for_thread(service: ServiceIndex, call: ClerkCall) -> list[Line]:
    """Return the clerk's line that has given a Call to a thread of its own, if it has."""
    source = service.source
    for line in way_to_call(service, service.in_journal(call)):
        if line.function == "<lambda>":
            return [source.enclosed(line)]
    return []


def _clerk_gave_up(service: ServiceIndex, operation: AnyOperation, answer: ClerkCall) -> Iterator[Finding]:
    """An operation returned after no reply, after a reply like those that clerks retry, or after an unusual one."""
    if service.applied_entries(operation) or not service.shows_operations():
        observation = f"{operation} returned without a confirmation"
    else:
        observation = f"{operation} returned, but no applied entry contains it"
    question = "does the clerk retry until a server confirms the operation?"
    places = service.clerk(operation)
    facts = last_decision_of_clerk(service, answer)
    if answer.reply is None:
        observation += f", and its last Call, to server {answer.server}, returned False"
    elif _is_refusal(service, answer):
        status = describe_fields(_status(service, answer))
        observation += f", and the last reply, from server {answer.server}, had {status}"
        facts += Handler.of(service, answer).reply_line(f"answered {status}")
        if not _status(service, answer):
            question = f"does the server fill in its reply, and {question}"
            places += service.handler(operation)
    else:
        return
    yield Finding(observation, question, kind="clerk gives up", places=places, facts=facts, lines=lines_of(facts))


def _is_refusal(service: ServiceIndex, answer: ClerkCall) -> bool:
    """Whether a reply is unlike those to committed operations: clerks have retried after it, or it is new."""
    confirmations, refusals = [], []
    for operation in service.operations:
        last_call = service.answer(operation)
        for call in service.calls(operation):
            if call.method != answer.method or call.reply is None:
                continue
            if call is not last_call:
                refusals.append(_status(service, call))
            elif service.was_committed_in_time(operation):
                confirmations.append(_status(service, call))
    status = _status(service, answer)
    if status not in refusals and any(_differs_only_in_data(service, status, each) for each in confirmations):
        return False
    if status == max(confirmations[-MAX_COMPARED:], key=confirmations.count, default=None):
        return False
    may_be_result = service.is_read(answer.operation) and bool(service.entries(answer.operation))  # such as ErrNoKey
    if status in refusals:  # a clerk has retried after such a reply
        return True
    is_new = bool(confirmations) and status not in confirmations
    return is_new and not may_be_result


def _differs_only_in_data(service: ServiceIndex, one: dict[str, Any], other: dict[str, Any]) -> bool:
    """Whether two statuses are equal apart from values that clerks have written, as when a reply is another's."""
    data = {"", *(str(getattr(operation, "value", "")) for operation in service.operations)}
    different = [
        (one.get(name, ""), other.get(name, "")) for name in {*one, *other} if one.get(name) != other.get(name)
    ]
    return bool(different) and all(any(pair) and set(pair) <= data for pair in different)


def _status(service: ServiceIndex, call: ClerkCall) -> dict[str, Any]:
    """Return the strings, flags and error numbers of a reply, without the result of a read."""
    status = {}
    for name, value in reply_of(call).items():
        may_be_status = isinstance(value, str | bool) or "err" in name.lower()
        if may_be_status and not service.is_argument(call.operation, name, value):
            status[name] = value
    return status


# --- the handler ---


def _write_returned_early(service: ServiceIndex, write: AnyOperation) -> Iterator[Finding]:
    answer = service.answer(write)
    if answer is None:
        return
    yield from _clerk_gave_up(service, write, answer)
    yield from looks_repeated(service, write)

    if applied := service.applied_entries(write):
        observation = f"{write} returned before any server had applied its entry {applied[0].index}"
    else:
        observation = f"{write} returned, but no applied entry contains it"
    reply = describe_fields(_status(service, answer))
    own_entries = [entry for entry in service.entries(write) if entry.took.server == answer.server]
    unknown_entries = [entry for entry in service.started_for(answer) if not entry.operations]
    if own_entries:
        observation += f": server {answer.server} answered {reply}"
        yield _instead_of_waiting(observation, service, own_entries[-1], answer)
    elif unknown_entries and service.written_value(write):
        command = describe_command(unknown_entries[-1].took.command)
        observation += (
            f": while server {answer.server} had this request, it passed {command} to Start, which lacks the "
            "operation's key or value"
        )
        starting = Handler.of(service, answer).start_line(f"passed {command} to Start")
        yield _about_handler(Finding(observation), service, answer, starting)
    elif not unknown_entries:
        observation += f": server {answer.server} answered without passing it to Start"
        question = "does the server confirm only what it has executed, and does the clerk retry until then?"
        of_clerk = last_decision_of_clerk(service, answer)
        finding = Finding(observation, question, places=service.clerk(write), facts=of_clerk, lines=lines_of(of_clerk))
        yield _about_handler(finding, service, answer)


def _read_returned_early(service: ServiceIndex, read: AnyOperation, may_be_stale: bool) -> Iterator[Finding]:
    """A server answered a read before it had applied this read, or else before it had applied what others had."""
    answer = service.answer(read)
    if answer is None:
        return
    yield from _clerk_gave_up(service, read, answer)
    server = answer.server
    _, answered = service.handling_period(answer)
    reached = service.last_applied(server, answered)
    if any(entry.index <= reached for entry in service.applied_entries(read)):
        return
    if own_entries := [entry for entry in service.entries(read) if entry.took.server == server]:
        yield _instead_of_waiting(f"{read} is wrong, and server {server} answered it", service, own_entries[-1], answer)
    elif may_be_stale:
        yield from _read_from_old_data(service, read, answer)


def _read_from_old_data(service: ServiceIndex, read: AnyOperation, answer: ClerkCall) -> Iterator[Finding]:
    """A read without a known entry explains a wrong result only if its server was behind the others."""
    began, ended = service.handling_period(answer)
    if service.has_bypassed_the_log(read):  # the handler may have read at once, and answered later
        reached = service.last_applied(answer.server, began)
        observation = f"{read} did not pass through the log, and server {answer.server} got it"
    else:
        reached = service.last_applied(answer.server, ended)
        observation = f"{read} is wrong, and server {answer.server} answered it"
    for index, applied in sorted(service.trial.put.items()):
        if index > reached and any(event.time < read.called for event in applied.values()):
            finding = Finding(
                f"{observation} before it had applied entry {index}, which was committed",
                "does the handler read only when its own entry is applied, as a deposed or new leader has old data?",
                kind="reads without the log",
            )
            yield _about_handler(finding, service, answer)
            return


def _instead_of_waiting(observation: str, service: ServiceIndex, entry: AcceptedEntry, answer: ClerkCall) -> Finding:
    """End a sentence about a server that has answered although it had not applied the entry that it had started."""
    server, index = entry.took.server, entry.index
    other = service.trial.put.get(index, {}).get(server)
    _, answered = service.handling_period(answer)
    if other and other.time <= answered and not entry.applied:
        observation += f" after another command had taken index {index}, which Start had returned"
        if len(service.log[index].operations) == 1:
            (rival,) = service.log[index].operations
            is_earlier = rival.client == answer.operation.client and rival.called < answer.operation.called
            whose = "the same client's earlier" if is_earlier else f"client {rival.client}'s"
            observation += f"; that command was {whose} {rival.as_call}"
        finding = Finding(observation, "does the handler check that the applied operation is its own?")
        return _about_handler(finding, service, answer)

    for snapshot in service.trial.servers[server].applied_snapshots:
        if snapshot.index >= index and entry.took.time <= snapshot.time <= answered:
            observation += f" after a snapshot had replaced index {index}, which Start had returned"
            finding = Finding(observation, "does a handler report an error if a snapshot skips its index?")
            return _about_handler(finding, service, answer, _woken_by_snapshot(service, entry, snapshot.index))

    observation += f" at {answered:.3f} s, before it had applied entry {index}"
    question = "does the handler wait until its own operation is applied, and report an error if it gives up?"
    return _about_handler(Finding(observation, question), service, answer)


def _woken_by_snapshot(service: ServiceIndex, entry: AcceptedEntry, snapshot_index: int) -> list[Fact]:
    """Describe what a snapshot's installation has changed for the handler of an entry, at the line that chose it."""
    state = service.trial.state
    execution = Execution.at(service, entry.took.server, snapshot_index, of_snapshot=True)
    if state is None or execution is None:
        return []
    first_line = execution.changes[0].origin.line if execution.changes else None
    installing = first_line.function if first_line else None
    for change in reversed(execution.changes):
        if Key(entry.index) in change.path:
            stack = change.origin.stack
            depth = next((n for n, line in enumerate(stack) if line.function == installing), 0)
            return [replace(state.fact(change), stack=stack[depth:])]
    return []


def _about_handler(finding: Finding, service: ServiceIndex, answer: ClerkCall, first: Sequence[Fact] = ()) -> Finding:
    """Add the lines of the handler that gave an answer: its last decision, and the line that filled in its reply."""
    handler = Handler.of(service, answer)
    decision = handler.last_decisions()
    reply = handler.reply_line(f"answered {describe_fields(reply_of(answer))}")
    return replace(
        finding,
        places=[*service.handler(answer.operation), *finding.places],
        facts=[*first, *decision, *finding.facts, *reply],
        lines=[*lines_of(first), *handler.deciding_lines(), *finding.lines, *lines_of(reply)],
        servers=[answer.server],
    )
