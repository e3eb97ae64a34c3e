"""Diagnoses of a key/value service whose operations hang or are slow, or whose saved data grows."""

from __future__ import annotations

import bisect
import math
import statistics
from collections import defaultdict
from collections.abc import Iterator

from kvraft._harness.clerk_calls import ClerkCall
from kvraft._harness.operation import Operation
from labrpc.harness.wording import describe_fields, named_servers, time_of
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab3.service_index import Entry, ServiceIndex, fields_of
from labwatch.detectors.locks import line_of
from labwatch.detectors.waits import LATELY
from labwatch.findings.finding import SYMPTOM, Finding, detects
from labwatch.source import code_patterns
from labwatch.source.lines import Line

LONG = 3.0  # s that an operation does not need while all servers are connected
SLOW_STEP = 0.015  # s; almost half of the time that the speed test allows for an operation


# --- operations that hang ---


def hanging(service: ServiceIndex) -> list[Operation]:
    """The operations that had not returned for long when the test failed for that reason, the oldest first."""
    trial = service.trial
    if not trial.evidence.is_hang:
        return []
    return [o for o in service.operations if o.returned == math.inf and o.called < trial.end - LONG]


@detects("wait with a lock held", SYMPTOM)
def waits_with_lock(service: ServiceIndex) -> Iterator[Finding]:
    """Operations hang or are slow, and a line of the service waits with a lock held."""
    late = any(call.ended - call.sent > SLOW_STEP for call in service.harness.clerk_calls[-10 * service.trial.n :])
    if late and (hanging(service) or service.trial.evidence.failure == "too slow"):
        for line, lock in code_patterns.waits_with_lock(service.source):
            yield Finding(
                f"{line}, in {line.function}, waits while it holds {lock}, so no other thread can take that lock, for "
                "example to execute operations: do not wait with the lock held",
                blamed=line,
            )


@detects("applyCh not read", SYMPTOM)
def service_stopped_reading(service: ServiceIndex) -> Iterator[Finding]:
    """An operation hangs, and a leader's Raft has put nothing more on applyCh, though it has committed more."""
    trial = service.trial
    leader = max(trial.leaderships(), key=lambda leader: leader.term, default=None)
    if leader is None or not trial.evidence.is_hang or not trial.counts_from_one():
        return
    known = trial.servers[leader.server]
    applied = known.applied_in(len(known.starts))
    time, index = (applied[-1].time, applied[-1].index) if applied else (0.0, 0)
    announced = (c.sent.time for c in trial.calls_of("append") if c.sent.server == leader.server and c.commit > index)
    if not index or max(time, next(announced, trial.end)) > trial.end - LONG:
        return
    if any(thread.server == leader.server and thread.call.endswith("Channel.put") for thread in trial.evidence.threads):
        said = (
            f"server {leader.server} has committed entry {leader.commit}, but its service has not read applyCh since "
            f"{time:.3f} s, when entry {index} was due"
        )
        reader = service.places.applying()
        if reader and (reason := service.places.why_uncalled([reader[0]])):
            yield Finding(f"{said}: {reason}")
        yield Finding(said, "where does the thread that reads it wait, or has it ended?", places=reader)


@detects("handler waits", SYMPTOM)
def handler_waits(service: ServiceIndex) -> Iterator[Finding]:
    """A handler has passed an operation to Start, and has not returned for long."""
    trial = service.trial
    for operation in hanging(service):
        call = service.calls(operation)[-1]
        entries = [e for e in service.entries(operation) if e.took.server == call.server and e.took.time > call.sent]
        if call.ended < math.inf or call.sent > trial.end - LONG or not entries:
            continue
        entry, line = entries[-1], _waiting_line(service, call)
        said = f"a handler of server {call.server} has waited{f' at {line}' if line else ''} for {operation}"
        if applied := entry.applied.get(call.server):
            yield Finding(
                f"{said}, though its entry {entry.index} came out of applyCh at {time_of(applied)}",
                "is the handler woken, also for a repeated operation, or if the entry is applied before the handler "
                "begins to wait?",
            )
        elif over := _end_of_term(trial, entry):
            yield Finding(
                f"{said}, entry {entry.index} of term {entry.took.term}. That term has been over for the server since "
                f"{over:.3f} s: let a handler give up when the term changes, or after a timeout"
            )


def _waiting_line(service: ServiceIndex, call: ClerkCall) -> Line | None:
    """The line at which the handler of a Call waits, if all such handlers of its server wait at the same one."""
    method = call.method.rpartition(".")[2]
    threads = (thread for thread in service.trial.evidence.threads if thread.server in (call.server, None))
    handlers = (thread for thread in threads if thread.stack[-1].function.rpartition(".")[2] == method)
    of_server = (thread for thread in handlers if not thread.call.endswith("Call"))  # a clerk has a Get, too
    lines = {line_of(service.trial, thread) for thread in of_server}
    return lines.pop() if len(lines) == 1 else None


def _end_of_term(trial: TrialIndex, entry: Entry) -> float | None:
    """The time (s) when a newer term than the entry's first reached the server that started it."""
    server, term = entry.took.server, entry.took.term or 0
    times = [b.time for c, b in trial.received("vote", "append") if c.sent.to == server and c.term > term]
    replies = (c for c in trial.calls.values() if c.sent.server == server and c.reply_term > term)
    return min([*times, *(call.returned for call in replies if call.returned)], default=None)


@detects("stays with an old leader", SYMPTOM)
def stays_with_an_old_leader(service: ServiceIndex) -> Iterator[Finding]:
    """In the check of a duty, an operation has stayed for long with one server, while another one led a newer term."""
    trial = service.trial
    leader = max(trial.leaderships(), key=lambda leader: leader.term, default=None)
    if trial.evidence.failure != "duty" or leader is None:
        return
    for operation in hanging(service):
        calls = [call for call in service.calls(operation) if call.ended > trial.end - LATELY]
        if len(asked := {call.server for call in calls}) != 1 or leader.server in asked:
            continue
        last, meanwhile = calls[-1], f"while server {leader.server} led term {leader.term}"
        if len(calls) > 1:
            yield Finding(
                f"in the last {LATELY:g} s, the clerk sent all {len(calls)} requests for {operation} to server "
                f"{last.server}, {meanwhile}",
                "does it try another server after a timeout, too? A leader that is cut off goes on accepting commands",
                places=service.clerk(operation),
            )
        else:
            line = _waiting_line(service, last)
            yield Finding(
                f"a handler of server {last.server} has waited{f' at {line}' if line else ''} for {operation} since "
                f"{last.sent:.3f} s, {meanwhile}. A leader that is cut off learns of no newer term: let the handler "
                "or the clerk give up after a timeout"
            )


@detects("clerk retries in vain", SYMPTOM)
def clerk_retries_in_vain(service: ServiceIndex) -> Iterator[Finding]:
    """A clerk still repeats an operation, though one server has led for long."""
    trial = service.trial
    since = trial.end - LONG
    leaders = {call.sent.server for call in trial.calls_of("append") if call.sent.time > since}
    if len(leaders) != 1:
        return
    (leader,) = leaders
    for operation in hanging(service):
        calls = [call for call in service.calls(operation) if call.sent > since and call.ended < math.inf]
        answered = [call for call in calls if call.server == leader and call.reply is not None]
        if len(calls) > 2 * trial.n and all(call.server != leader for call in calls):
            clerk = service.clerk(operation)
            yield Finding(
                f"in the last {LONG:g} s, the clerk sent all {len(calls)} requests for {operation} to "
                f"{named_servers({call.server for call in calls})}, while server {leader} led",
                "does it try every server?",
                places=[*clerk, *(helper for line in clerk for helper in service.places.helpers(line))],
            )
        if not answered or not service.shows_operations():
            continue
        yield from _explain_answer(service, operation, answered[-1])


def _explain_answer(service: ServiceIndex, operation: Operation, call: ClerkCall) -> Iterator[Finding]:
    """Explain a reply of the leader after which the clerk tried again."""
    reply = describe_fields(fields_of(call.reply))
    said = f"the clerk still repeats {operation}. The leader, server {call.server}, last replied with {reply}"
    entries = [entry for entry in service.applied_entries(operation) if call.server in entry.applied]
    if entries and entries[0].applied[call.server].time < call.sent:
        yield Finding(
            f"{said}. Entry {entries[0].index} with this operation had come out of its applyCh at "
            f"{time_of(entries[0].applied[call.server])}",
            "if that reply is right, does the clerk accept it? If it is wrong, is the waiting handler told of the "
            "entry, also for a repeated operation?",
            places=[*service.clerk(operation), *service.handler(operation), *service.places.applying()],
        )
    elif not service.has_started_during(call):
        yield Finding(
            f"{said}, without passing it to Start",
            "is that reply right, and does the clerk accept it?",
            places=[*service.handler(operation), *service.clerk(operation)],
        )


# --- the speed test ---


@detects("slow step", SYMPTOM)
def slow_step(service: ServiceIndex) -> Iterator[Finding]:
    """The speed test failed, and most operations lose much time at the same step."""
    if service.trial.evidence.failure != "too slow":
        return
    trial = service.trial
    carrying: dict[int, list[tuple[int, float]]] = defaultdict(list)  # by leader: each new last index, and when, s
    for call in trial.calls_of("append"):
        sent = carrying[call.sent.server]
        if call.entries and (not sent or call.last > sent[-1][0]):
            sent.append((call.last, call.sent.time))
    accepted = _majority_times(trial)
    steps = []
    for entry in service.log.values():
        server, sent = entry.took.server, carrying[entry.took.server]
        position = bisect.bisect_left(sent, (entry.index,))
        for operation in entry.operations:
            answer, applied = service.answer(operation), entry.applied.get(server)
            if answer and applied and position < len(sent) and entry.index in accepted:
                times = operation.called, answer.sent, entry.took.time, sent[position][1], accepted[entry.index]
                steps.append((*times, applied.time, answer.ended))
    if not steps or not trial.counts_from_one():
        return
    delays = [statistics.median(times[i + 1] - times[i] for times in steps) for i in range(len(steps[0]) - 1)]
    for step, delay in sorted(enumerate(delays), key=lambda pair: -pair[1]):
        if delay > SLOW_STEP and (found := _describe_step(service, step, f"{1000 * delay:.0f} ms")):
            yield found


def _describe_step(service: ServiceIndex, step: int, delay: str) -> Finding | None:
    """Describe the delay in a step. The time in Start (1) and the time until a majority (3) have no clear cause."""
    trial = service.trial
    return {
        0: Finding(
            f"a clerk usually needs {delay} until it asks the leader",
            "does it begin with the server that answered last, at once?",
        ),
        2: Finding(
            f"the leader usually sends an entry only {delay} after Start has returned",
            "does Start wait for the next heartbeat, instead of sending at once?",
            places=[trial.source.head("Start"), *trial.places.way_to_call("append")],
        ),
        4: Finding(
            f"the leader's Raft usually puts an entry on applyCh only {delay} after a majority has it: commit when the "
            "reply arrives, and wake the thread that applies, instead of polling"
        ),
        5: Finding(
            f"a handler usually answers only {delay} after its entry has come out of applyCh: wake it with a "
            "Condition, an Event or a queue, instead of polling",
            places=[*service.places.first_readers("Start"), *service.places.applying()],
        ),
    }.get(step)


def _majority_times(trial: TrialIndex) -> dict[int, float]:
    """By index: the time (s) when a leader learned that a majority has the entry."""
    found: dict[int, float] = {}
    for leader in trial.leaderships():
        matched = [0] * trial.n
        for time, follower, last in sorted(leader.successes):
            matched[follower] = max(matched[follower], last)
            majority = sorted(matched, reverse=True)[trial.n // 2 - 1]
            found |= dict.fromkeys(range(len(found) + 1, majority + 1), time)
    return found


# --- snapshots ---


@detects("saved data grows", SYMPTOM)
def saved_data_grows(service: ServiceIndex) -> Iterator[Finding]:
    """The test failed because the largest log or snapshot is too large."""
    trial = service.trial
    last = {server: known.saves[-1] for server, known in trial.servers.items() if known.saves}
    if last and trial.evidence.failure == "log too large":
        yield from _explain_long_log(service, max(last, key=lambda server: last[server].state))
    if last and trial.evidence.failure == "snapshot too large":
        server = max(last, key=lambda server: last[server].snapshot)
        made = trial.servers[server].made_snapshots
        if made and service.harness.maxraftstate < 0:
            yield Finding(
                f"the service of server {server} called Snapshot at {time_of(made[0])}: -1 means no snapshots at all",
                places=service.places.trimming(),
            )
        elif made and made[-1].size > 2 * made[0].size:
            yield Finding(
                f"the snapshots of server {server} grew from {made[0].size} to {made[-1].size} bytes",
                "does the service keep something for each operation? The last operation of each clerk is enough",
            )


def _explain_long_log(service: ServiceIndex, server: int) -> Iterator[Finding]:
    known, limit = service.trial.servers[server], service.harness.maxraftstate
    full = next((saved for saved in reversed(known.saves) if saved.state <= limit), known.saves[0])
    made = [snapshot for snapshot in known.made_snapshots if snapshot.number > full.number]
    applied = [put.index for put in known.applied if put.time > full.time]
    said = (
        f"the state of server {server} grew from {full.state} bytes at {time_of(full)} to {known.saves[-1].state} bytes"
    )
    if not made and len(applied) > 10:
        yield Finding(
            f"{said}, and its service did not call Snapshot for {len(applied)} applied entries",
            "does every server compare RaftStateSize() with maxraftstate after each entry?",
            places=service.places.trimming(),
        )
    elif made and made[-1].index in applied[-10:] and made[-1].number < known.saves[-1].number:
        yield Finding(
            f"{said}, though its service passed a snapshot up to index {made[-1].index} at {time_of(made[-1])}",
            "does Snapshot discard the log up to its index, and save?",
            places=[service.trial.source.head("Snapshot")],
        )
