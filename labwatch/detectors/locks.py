"""Detectors of threads that keep a lock while they wait, and of the handlers that are slow for it."""

from __future__ import annotations

import linecache
from collections.abc import Iterator

from labrpc.harness.threads import ThreadFacts
from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.finding import CONTEXT, DEFECT, STALL, SYMPTOM, TIMING, WARNING, Finding, detects
from labwatch.source import Line
from labwatch.trial_model import Call

SLOW_HANDLER = 0.1  # s
STUCK_HANDLER = 1.0  # s
BLOCKING_CALLS = (".wait", ".wait_for", ".put", ".get", ".join", ".result", ".Call")
ALL_DELAYS = (WARNING, SYMPTOM, TIMING, STALL)  # while threads wait for each other, nothing else can work


@detects("Call with a lock held", DEFECT, explains=(*ALL_DELAYS, "wait with a lock held"))
def call_with_lock_held(trial: AnyTrial) -> Iterator[Finding]:
    """A line of the solution called another server inside `with lock`, or between acquire and release."""
    if call := trial.evidence.locked_call:
        yield Finding(
            f"server {call.server} calls {call.method} at {call.line}, in {call.line.function}, while it holds "
            f"{' and '.join(call.held)}: a Call can take seconds, and every thread that needs the lock waits as long"
        )


@detects("lock taken twice", DEFECT, explains=(*ALL_DELAYS, "wait with a lock held"))
def lock_taken_twice(trial: AnyTrial) -> Iterator[Finding]:
    """A thread waits for a lock in the body of a `with` of the same lock."""
    for own in trial.evidence.self_deadlocks:
        yield Finding(
            f"{own.thread} waits at {own.at}, in {own.at.function}, for {own.lock}, which it already holds: "
            f"{own.held_at.function} took it, and is at {own.held_at}"
        )


@detects("wait with a lock held", SYMPTOM)
def wait_with_lock_held(trial: AnyTrial) -> Iterator[Finding]:
    """When the test failed, a thread slept or waited for another one while it held a lock."""
    threads = trial.evidence.threads
    for holder in threads:
        if holder.holds and holder.awaits is None and _is_blocked(holder):
            said = f"{holder.name} waits at {line_of(trial, holder)} while it holds {holder.holds[0]}"
            if other := next((t for t in threads if t.awaits and t.awaits.holder == holder.ident), None):
                said += f", and {other.name} needs that lock at {line_of(trial, other)}"
            yield Finding(said, "can it release the lock while it waits?")


def _is_blocked(thread: ThreadFacts) -> bool:
    """Whether a thread waits for another thread, or sleeps. On real threads, a stack does not show `sleep`."""
    place = thread.stack[0]
    return thread.call.endswith(BLOCKING_CALLS) or "sleep(" in linecache.getline(place.file, place.line)


def line_of(trial: AnyTrial, thread: ThreadFacts) -> Line:
    place = thread.stack[0]
    return trial.source.line(place.file, place.line, place.function)


@detects("slow handler", CONTEXT, explains=(TIMING,))
def slow_handler(trial: AnyTrial) -> Iterator[Finding]:
    """A handler has waited, so the times between messages do not show which timeouts the solution has."""
    if slow_requests(trial):
        yield Finding()


def slow_requests(trial: AnyTrial, seconds: float = SLOW_HANDLER) -> list[Call]:
    """The requests whose handler took longer than some seconds, in the order of their arrival."""
    slow = (c for c in trial.calls.values() if c.began and (c.handled or trial.end) - c.began.time > seconds)
    return sorted(slow, key=lambda call: call.began.number)


def stuck_requests(trial: AnyTrial) -> list[Call]:
    """The requests whose handler had not returned for long when the trial ended."""
    return [call for call in slow_requests(trial, STUCK_HANDLER) if not call.ended]


def has_stuck_handler(trial: AnyTrial) -> bool:
    """Whether a handler has taken very long, or a call from the test has not returned."""
    return trial.evidence.failure == "no return" or bool(slow_requests(trial, STUCK_HANDLER))
