"""Diagnoses about locks, and about threads that wait for a Call."""

from __future__ import annotations

import bisect
from collections import defaultdict
from collections.abc import Iterator

from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses.common import GUESS, REACTION_TIME
from labrun.labs.lab2.diagnoses.leaders import intervals
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labrun.labs.lab2.model.trial_index import TrialIndex

SLOW_HANDLER = 0.1  # s; a handler has nothing to wait for
WAKE_UP_TIME = 0.005  # s that a thread needs to go on


def call_with_lock_held(trial: TrialIndex) -> Iterator[str]:
    """A line of the solution called another server inside `with lock`, or between acquire and release."""
    if call := trial.evidence.call:
        yield (
            f"server {call.server} calls {call.method} at {call.line}, in {call.line.function}, while it holds "
            f"{' and '.join(call.held)}: a Call can take seconds, and every thread that needs the lock waits as long"
        )


def lock_taken_twice(trial: TrialIndex) -> Iterator[str]:
    """A thread waits for a lock in the body of a `with` of the same lock."""
    for own in trial.evidence.self_deadlocks:
        yield (
            f"{own.thread} waits at {own.at}, in {own.at.function}, for {own.lock}, which it already holds: "
            f"{own.held_at.function} took it, and is at {own.held_at}"
        )


def _slow_requests(trial: TrialIndex) -> list[tuple[RaftCall, float]]:
    """The requests whose handler needed long, and when it began (s)."""
    received = ((call, began.time) for call, began in trial.received(*HANDLERS))
    return [(call, began) for call, began in received if (call.handled or trial.end) - began > SLOW_HANDLER]


def slow_handlers(trial: TrialIndex) -> Iterator[str]:
    """At least a fifth of all requests occupied their handler for long."""
    slow, requests = _slow_requests(trial), len(trial.received(*HANDLERS))
    if len(slow) < 5 or 5 * len(slow) < requests:
        return
    call, began = slow[0]
    duration = f"took {call.handled - began:.1f} s" if call.handled else "never returned"
    lines = trial.places.pauses_in_with()
    question = next((f"{GUESS}: does a thread wait while it holds the lock, such as at {line}?" for line in lines), "")
    yield (
        f"{len(slow)} of {requests} RPC handlers took longer than {SLOW_HANDLER} s: {call.sent.request.method} at "
        f"server {call.sent.to}, from {began:.3f} s on, {duration}{question}"
    )


def delay_messages(trial: TrialIndex) -> bool:
    """Whether messages may have been late because threads waited for a lock or a Call.

    Then the times between messages do not show which timeouts the solution has.
    """
    return bool(_slow_requests(trial) or _queued_calls(trial) or _silences(trial))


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
        for call in calls if returned else ():
            time = call.sent.time
            if time - last.get((call.kind, call.term), time) > REACTION_TIME:
                pauses += 1
                ended, _, first = returned[bisect.bisect(returned, (time, call.sent.number)) - 1]
                waited = time - first.sent.time > REACTION_TIME and 0 <= time - ended < WAKE_UP_TIME
                if waited and not first.delivered and first.sent.to != call.sent.to:
                    found.append((first, call))
            last[call.kind, call.term] = time
    return found if 3 * len(found) >= pauses else []


def calls_wait_for_calls(trial: TrialIndex) -> Iterator[str]:
    """A Call was sent only when another one had returned."""
    for first, second in _queued_calls(trial):
        server = first.sent.server
        observed = (
            f"its Call to server {first.sent.to} took from {at(first.sent)} to {at(second.sent)}, and it called server "
            f"{second.sent.to} only then"
        )
        if pools := trial.source.reads("submit"):
            yield (
                f"all workers of server {server}'s thread pool waited in Calls: {observed}. A Call to an unreachable "
                f"server can take 7 s: give each Call a thread of its own, or the pool more workers ({pools[0]})"
            )
        else:
            yield (
                f"server {server} calls one peer after another: {observed}; use one thread for each Call{GUESS}: see "
                f"{trial.call_site(first.kind)}"
            )


def silent_during_a_call(trial: TrialIndex) -> Iterator[str]:
    """A leader sent a follower nothing for long enough to cause an election, while its last Call was under way.

    A leader that has sent heartbeats during such a Call was only slow, so this diagnosis does not apply.
    """
    for call, follower, until in _silences(trial) if not _sends_during_calls(trial) else ():
        yield (
            f"server {call.sent.server}, leader of term {call.term}, sent server {follower} nothing from "
            f"{call.sent.time:.3f} s to {until:.3f} s, while its Call to server {call.sent.to} had not "
            f"returned{GUESS}: does each Call have a thread of its own? See {trial.call_site('append')}"
        )


def _silences(trial: TrialIndex) -> list[tuple[RaftCall, int, float]]:
    """AppendEntries during which the leader sent nothing for unusually long, a connected follower, and until when (s).

    No server had received a newer term by then.
    """
    found = []
    usual = min((interval for _, interval in intervals(trial.heartbeats())), default=0.0)
    pause = max(REACTION_TIME, 2 * usual)
    terms: dict[int, float] = {}  # when the first request of each reached a server, s
    for call, began in trial.received(*HANDLERS):
        terms.setdefault(call.term or 0, began.time)
    following: dict[int, float] = {}  # by server: when it sent the next AppendEntries, s
    for call in reversed(list(trial.calls_of("append"))):
        server, since = call.sent.server, call.sent.time
        until = min(following.get(server, trial.end), call.returned or trial.end)
        following[server] = since
        if until - since > pause:
            until = min([until, *(time for term, time in terms.items() if term > (call.term or 0))])
            for other in trial.servers.keys() - {server, call.sent.to}:
                connected = all(trial.servers[s].was_connected(since, until) for s in (server, other))
                if connected and until - since > pause:
                    found.append((call, other, until))
    return found[::-1]


def _sends_during_calls(trial: TrialIndex) -> bool:
    """Whether a leader ever sent a heartbeat while an older AppendEntries to another server was under way.

    AppendEntries with entries do not count, because Start may send them from its own thread.
    """
    latest: dict[int, dict[int, RaftCall]] = defaultdict(dict)  # by sender and receiver
    for call in trial.calls_of("append"):
        if not call.entries:
            for to, other in latest[call.sent.server].items():
                if to != call.sent.to and other.sent.time + 0.05 < call.sent.time < (other.returned or trial.end):
                    return True
        latest[call.sent.server][call.sent.to] = call
    return False
