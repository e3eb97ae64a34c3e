"""Diagnoses of a key/value service whose operations are slow, or whose saved data grows."""

import bisect
import statistics
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from labrpc.harness.wording import counted
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.service.service_model import ServiceIndex
from labwatch.findings.fact import Fact
from labwatch.findings.finding import SYMPTOM, Finding, detects
from labwatch.findings.obstacles import why_not_reached
from labwatch.state.recording import Owner
from labwatch.state.values import Object, parts_of, values_at
from labwatch.wording import time_of

SLOW_STEP = 0.015  # s; almost half of the time that the speed test allows for an operation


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
            places=[trial.source.head("Start")],
        ),
        4: Finding(
            f"the leader's Raft usually puts an entry on applyCh only {delay} after a majority has it",
            "does it commit when the reply arrives, and wake the thread that applies at once?",
            places=[*trial.places.committing(), *trial.places.puts()],
        ),
        5: Finding(
            f"a handler usually answers only {delay} after Raft has delivered its entry",
            "does the thread that applies notify the handler, or does the handler wait for a timeout or sleep?",
            places=[*service.places.first_readers("Start"), *service.places.applying()],
        ),
    }.get(step)


def _majority_times(trial: RaftModel) -> dict[int, float]:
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
                servers=[server],
                times=[made[0].time],
            )
        elif made and made[-1].size > 2 * made[0].size:
            growth = _largest_table(service, server)
            yield Finding(
                f"the snapshots of server {server} grew from {made[0].size} to {made[-1].size} bytes",
                "does the service keep something for each operation, and not only for the last one of each clerk?",
                facts=growth,
                servers=[server],
            )


def _largest_table(service: ServiceIndex, server: int) -> list[Fact]:
    """Describe the last change of the list, dict or set that has most items in a server's service at the end."""
    state = service.trial.state
    if state is None:
        return []
    owner = Owner(service.part, server, len(service.trial.servers[server].starts))
    last_changes = {change.variable: change for change in state.changes[owner] if change.origin.stack}
    fields = Object("", state.fields(owner, state.position_at(state.end)))
    sizes = {variable: len(parts_of(values_at(fields, variable))) for variable in last_changes}
    if not sizes:
        return []
    largest = max(sizes, key=sizes.__getitem__)
    text = f"{'.'.join(largest)} has grown to {counted(sizes[largest], 'item')}"
    return [replace(state.fact(last_changes[largest]), text=text)]


def _explain_long_log(service: ServiceIndex, server: int) -> Iterator[Finding]:
    known, limit = service.trial.servers[server], service.harness.maxraftstate
    full = next((saved for saved in reversed(known.saves) if saved.state <= limit), known.saves[0])
    made = [snapshot for snapshot in known.made_snapshots if snapshot.number > full.number]
    applied = [put for put in known.applied if put.time > full.time]
    said = (
        f"the state of server {server} grew from {full.state} bytes at {time_of(full)} to {known.saves[-1].state} bytes"
    )
    if made:  # the service has had a second to react to these entries
        applied = [put for put in applied if made[-1].time < put.time < service.trial.end - 1]
    if applied:
        state, size_check = service.trial.state, service.places.size_check()
        owner = Owner(service.part, server, len(known.starts))
        since = applied[len(applied) // 2].time  # the first entries may be of a kind that reaches the check
        skipped_check = list(why_not_reached(state, owner, [size_check], since)) if state and size_check else []
        yield Finding(
            f"{said}, and its service did not call Snapshot from the applied entry {applied[0].index} on",
            "does every server compare RaftStateSize() with maxraftstate after each kind of entry?",
            places=service.places.trimming(),
            quoted=size_check,
            facts=skipped_check,
            servers=[server],
            times=[full.time],
        )
