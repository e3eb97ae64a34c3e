"""Diagnoses about a Raft's threads that wait: in a handler, for a Call, or far too long."""

from __future__ import annotations

import bisect
from collections.abc import Iterator

from labrpc.harness.wording import time_of
from labrun.labs.lab2.diagnoses.common import ELECTION_TIMEOUT, REACTION_TIME, by_link
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labwatch.detectors.locks import SLOW_HANDLER, slow_requests
from labwatch.findings.finding import PITFALL, SYMPTOM, Finding, detects
from labwatch.source import code_patterns

MIN_LONG_WAIT = 5.0  # s
WAKE_UP_TIME = 0.005  # s that a thread needs to go on


@detects("slow handlers", SYMPTOM)
def slow_handlers(trial: TrialIndex) -> Iterator[Finding]:
    """At least a fifth of all requests occupied their handler for long, although it has nothing to wait for."""
    slow, requests = slow_requests(trial), len(trial.received(*HANDLERS, "other"))
    if len(slow) < 5 or 5 * len(slow) < requests:
        return
    call, line = slow[0], next(trial.places.pauses_in_with(), None)
    duration = f"took {call.ended.time - call.began.time:.1f} s" if call.began and call.ended else "never returned"
    yield Finding(
        f"{len(slow)} of {requests} RPC handlers took longer than {SLOW_HANDLER} s: {call.sent.request.method} at "
        f"server {call.sent.to}, from {time_of(call.began)} on, {duration}",
        f"does a thread wait while it holds the lock{f', such as at {line}' if line else ''}?",
    )


def _queued_calls(trial: TrialIndex) -> list[tuple[RaftCall, RaftCall]]:
    """Pairs of a Call that took long, and one to another server that was sent only when the first had returned.

    The first got no reply, so its end gave the solution no reason for the second, except that a thread was free again.
    It counts only if this ended a pause, and at least a third of all pauses, because some heartbeats happen to follow
    the end of a Call.
    """
    found, pauses = [], 0
    for server in trial.servers:
        calls = [call for call in trial.calls.values() if call.sent.server == server and call.kind in HANDLERS]
        returned = sorted((call.returned, call.sent.number, call) for call in calls if call.returned)
        last: dict[tuple[str, int | None], float] = {}  # by kind and term: when the last one was sent, s
        if not returned:
            continue
        for call in calls:
            time = call.sent.time
            if time - last.get((call.kind, call.term), time) > REACTION_TIME:
                pauses += 1
                ended, _, first = returned[bisect.bisect(returned, (time, call.sent.number)) - 1]
                waited = time - first.sent.time > REACTION_TIME and 0 <= time - ended < WAKE_UP_TIME
                if waited and not first.delivered and first.sent.to != call.sent.to:
                    found.append((first, call))
            last[call.kind, call.term] = time
    return found if 3 * len(found) >= pauses else []


@detects("waits for a Call", SYMPTOM)
def waits_for_a_call(trial: TrialIndex) -> Iterator[Finding]:
    """A Call was sent only when another one had returned."""
    for first, second in _queued_calls(trial):
        server = first.sent.server
        observed = (
            f"its Call to server {first.sent.to} took from {time_of(first.sent)} to {time_of(second.sent)}, and it "
            f"called server {second.sent.to} only then"
        )
        if pools := trial.source.reads("submit"):
            yield Finding(
                f"all workers of server {server}'s thread pool waited in Calls: {observed}. A Call to an unreachable "
                f"server can take 7 s: give each Call a thread of its own, or the pool more workers ({pools[0]})"
            )
        else:
            yield Finding(
                f"server {server} calls one peer after another: {observed}; use one thread for each Call",
                places=trial.places.way_to_call(first.kind),
            )


@detects("milliseconds for seconds", PITFALL)
def milliseconds_for_seconds(trial: TrialIndex) -> Iterator[Finding]:
    """No server asked for votes, or no leader sent regular heartbeats, and a wait in the source takes many seconds."""
    if trial.end < ELECTION_TIMEOUT or not _was_too_slow(trial):
        return
    for line, seconds in code_patterns.long_waits(trial.source, MIN_LONG_WAIT):
        yield Finding(
            f"{line} waits for {seconds:g} s, longer than the lab allows for an election: Python counts seconds, not "
            "milliseconds",
            blamed=line,
        )


def _was_too_slow(trial: TrialIndex) -> bool:
    if not any(trial.calls_of("vote")):
        return not trial.has_other_methods
    first_led = min((act.time for act in trial.leaders.values()), default=trial.end)
    return first_led + ELECTION_TIMEOUT < trial.end and all(len(link) <= 3 for link in by_link(trial.heartbeats()))
