"""Diagnoses about a Raft's threads that wait: in a handler, or for a Call."""

from __future__ import annotations

import bisect
import functools
import statistics
from collections import defaultdict
from collections.abc import Iterator

from labrpc.harness.wording import time_of
from labrun.labs.lab2.diagnoses.common import REACTION_TIME
from labrun.labs.lab2.diagnoses.leaders import intervals
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labwatch.detectors.locks import SLOW_HANDLER, slow_requests
from labwatch.findings.finding import CONTEXT, SYMPTOM, TIMING, Finding, detects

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


@detects("delayed Calls", CONTEXT, explains=(TIMING,))
def delayed_calls(trial: TrialIndex) -> Iterator[Finding]:
    """Threads may have waited for a Call, so the times between messages do not show which timeouts the solution has."""
    if _queued_calls(trial) or _silences(trial):
        yield Finding()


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
    """A Call was sent only when another one had returned, or a leader was silent for long during a Call."""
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
    if _sends_during_calls(trial):
        return  # a silent leader was only slow
    for call, follower, until in _silences(trial):
        yield Finding(
            f"server {call.sent.server}, leader of term {call.term}, sent server {follower} nothing from "
            f"{call.sent.time:.3f} s to {until:.3f} s, while its Call to server {call.sent.to} had not returned",
            "does each Call have a thread of its own?",
            places=[trial.places.call_site("append")],
        )


def _silences(trial: TrialIndex) -> list[tuple[RaftCall, int, float]]:
    """AppendEntries during which the leader sent nothing for unusually long, a connected follower, and until when (s).

    A leader that pauses as long when its Call has returned does not wait for that Call.
    """
    pauses = _pauses(trial)
    idle = [until - call.returned for call, until in pauses if call.returned and until - call.returned > WAKE_UP_TIME]
    usual = min((interval for _, interval in intervals(trial.heartbeats())), default=0.0)
    if not idle and not usual:  # nothing shows how often this Raft sends
        return []
    too_long = max(REACTION_TIME, 2 * usual, 2 * statistics.median(idle or [0.0]))
    found = []
    for call, end in pauses:
        server, since, until = call.sent.server, call.sent.time, min(end, call.returned or end)
        if until - since > too_long:
            for other in sorted(trial.servers.keys() - {server, call.sent.to}):
                if all(trial.servers[s].was_connected(since, until) for s in (server, other)):
                    found.append((call, other, until))
    return found


def _pauses(trial: TrialIndex) -> list[tuple[RaftCall, float]]:
    """Each AppendEntries, and when (s) its server sent the next one, unless a newer term had reached a server first."""
    terms: dict[int, float] = {}  # when the first request of each reached a server, s
    for call, began in trial.received(*HANDLERS):
        terms.setdefault(call.term, began.time)
    over = functools.cache(lambda term: min((time for newer, time in terms.items() if newer > term), default=trial.end))
    found = []
    following: dict[int, float] = {}  # by server: when it sent the next AppendEntries, s
    for call in reversed(list(trial.calls_of("append"))):
        found.append((call, min(following.get(call.sent.server, trial.end), over(call.term))))
        following[call.sent.server] = call.sent.time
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
