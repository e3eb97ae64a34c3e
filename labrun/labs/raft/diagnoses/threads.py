"""Diagnoses about a Raft's threads that wait: in a handler, for a Call, or far too long."""

import bisect
from collections.abc import Iterator

from labrpc.harness.wording import joined
from labrun.labs.raft.diagnoses.common import by_link
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall
from labrun.labs.raft.model.history import HANDLERS
from labwatch.detectors.locks import SLOW_HANDLER, line_of, slow_requests
from labwatch.detectors.premises import has_pool, has_waited_for_lock
from labwatch.detectors.waits import LONG, has_stalled, lasts, wait_fact
from labwatch.findings.finding import PITFALL, STAGE, SYMPTOM, Finding, Link, detects, diagnosis
from labwatch.source import Line, code_patterns
from labwatch.stacks.source_files import name_of
from labwatch.wording import time_of

FEW_HEARTBEATS = 3  # to one follower in a whole term
STORM = 4  # elections of one server
STORM_TIME = 0.3  # s; less than three of the paper's shortest timeouts
MIN_QUEUED = 3  # Calls; fewer may follow the end of another one by chance
WAKE_UP_TIME = 0.005  # s that a thread needs to go on


@diagnosis("slow handlers", SYMPTOM)
def slow_handlers(trial: RaftModel) -> Iterator[Finding]:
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
        rests_on=[has_waited_for_lock],
        servers=[call.sent.to],
        times=[call.sent.time],
        lines=[line],
    )


@detects("Snapshot does not return", SYMPTOM, explains=(STAGE,))
def snapshot_hangs(trial: RaftModel) -> Iterator[Finding]:
    """When the test failed, the service had long waited in its call of Snapshot or CondInstallSnapshot."""
    if not has_stalled(trial):
        return
    for thread in trial.evidence.threads:
        own = [place for place in thread.stack if trial.source.has_file(place.file)]
        function = own[-1].function.rpartition(".")[2] if own else ""
        if thread.server is None or function not in ("Snapshot", "CondInstallSnapshot"):
            continue
        known = trial.servers[thread.server]
        calls = known.made_snapshots if function == "Snapshot" else known.applied_snapshots
        if calls and calls[-1].time < trial.end - LONG:
            line = line_of(trial, thread)
            yield Finding(
                f"the service of server {thread.server} called {function} at {time_of(calls[-1])}, and that call has "
                f"not returned: it waits at {line}, and the service reads nothing from applyCh meanwhile",
                servers=[thread.server],
                times=[calls[-1].time, trial.end],
                quoted=line,
            )


def _queued_calls(trial: RaftModel) -> list[tuple[RaftCall, RaftCall]]:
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


@diagnosis("waits for a Call", SYMPTOM)
def full_pool(trial: RaftModel) -> Iterator[Finding]:
    """Calls have waited for a free worker of a thread pool. That delays all messages, so it explains a stall."""
    if not has_pool(trial):
        return
    pool = trial.source.first(trial.source.calls_of("ThreadPoolExecutor") or trial.source.reads("submit"))
    for first, second in _queued_calls(trial) or _calls_after_lost_ones(trial):
        yield Finding(
            f"server {first.sent.server} waited for a Call: {_describe_queued(first, second)}",
            f"has the thread pool ({pool}) enough workers if a Call to an unreachable server takes 7 s?",
            servers=[first.sent.server],
            times=[first.sent.time, second.sent.time],
            lines=[pool],
            link=Link.PROVED if has_stalled(trial) else Link.POSSIBLE,
        )


def _calls_after_lost_ones(trial: RaftModel) -> list[tuple[RaftCall, RaftCall]]:
    """Like `_queued_calls`, for a cluster whose terms are too short to have pauses.

    The pairs count if at least a third of the slow and lost Calls have one.
    """
    pairs = []
    lost_calls = 0
    for server in trial.servers:
        calls = [call for call in trial.calls.values() if call.sent.server == server]
        times = [call.sent.time for call in calls]
        for call in calls:
            if call.delivered or not call.returned or call.returned - call.sent.time <= REACTION_TIME:
                continue
            lost_calls += 1
            start, end = (bisect.bisect_left(times, time) for time in (call.returned, call.returned + WAKE_UP_TIME))
            if start < end and calls[start].sent.to != call.sent.to:
                pairs.append((call, calls[start]))
    return pairs if len(pairs) >= max(MIN_QUEUED, lost_calls / 3) else []


def _describe_queued(first: RaftCall, second: RaftCall) -> str:
    return (
        f"its Call to server {first.sent.to} took from {time_of(first.sent)} to {time_of(second.sent)}, and it "
        f"called server {second.sent.to} only then"
    )


@diagnosis("waits for a Call", SYMPTOM)
def waits_for_a_call(trial: RaftModel) -> Iterator[Finding]:
    """A Call was sent only when another one had returned."""
    for first, second in _queued_calls(trial):
        yield Finding(
            f"server {first.sent.server} calls one peer after another: {_describe_queued(first, second)}",
            "does each Call have a thread of its own?",
            places=trial.places.way_to_call(first.kind),
            servers=[first.sent.server],
            times=[first.sent.time, second.sent.time],
        )


@diagnosis("long sleep", PITFALL)
def long_sleep(trial: RaftModel) -> Iterator[Finding]:
    """Elections or heartbeats are missing, and a thread that sends them had slept for seconds when the test failed."""
    state = trial.state
    kind = _missing_requests(trial)
    if state is None or not kind:
        return
    sites = trial.places.call_sites(kind)
    leaders = {server for server, _, _ in trial.leaders}
    for wait, until in state.recording.waits.long_sleeps.items():
        if wait.owner is None or not lasts(until, state):
            continue
        if kind == "append" and wait.owner.server not in leaders:
            continue
        if any(trial.places.way_from(wait.stack[-1], site) for site in sites):
            yield Finding(
                f"the thread that sends {HANDLERS[kind]} for {wait.owner} has waited at {wait.line} from "
                f"{wait.since:.3f} s to the end at {state.end:.1f} s",
                "should it wait so long, given that Python counts seconds?",
                blamed=wait.line,
                facts=[wait_fact(wait, "began to wait")],
                servers=[wait.owner.server],
                times=[wait.since or 0.0, state.end],
            )


def _missing_requests(trial: RaftModel) -> str:
    """Return "vote" if no server has asked for votes, "append" if no leader has sent regular heartbeats, or else ""."""
    if not any(trial.calls_of("vote")):
        return "" if trial.has_other_methods else "vote"
    return "append" if all(len(link) <= FEW_HEARTBEATS for link in by_link(trial.heartbeats())) else ""


@diagnosis("uncancelled Timers", PITFALL)
def uncancelled_timers(trial: RaftModel) -> Iterator[Finding]:
    """A server has started elections faster than any election timeout allows, and no line cancels their Timers."""
    if trial.source.reads("cancel"):
        return
    timers = list(_election_timers(trial))
    if not timers:
        return
    for server in sorted(trial.servers):
        starts = [requests[0].sent.time for (sender, _, _), requests in trial.elections.items() if sender == server]
        for first, last in zip(starts, starts[STORM - 1 :], strict=False):
            if last - first < STORM_TIME:
                yield Finding(
                    f"server {server} started {STORM} elections within {last - first:.2f} s, from {first:.3f} s on, "
                    f"and no line cancels the Timers of {joined(timers)}",
                    "does an old Timer still start an election?",
                    blamed=timers[0],
                    servers=[server],
                    times=[first, last],
                    lines=timers,
                )


def _election_timers(trial: RaftModel) -> Iterator[Line]:
    """The lines that make a Timer whose function can begin an election, without first making another Timer."""
    timers = list(code_patterns.executed_calls(trial.source, "Timer"))
    makers = {line.function for _, line in timers}
    for call, line in timers:
        arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
        for _, head in trial.source.functions(*map(name_of, arguments)):
            ways = (trial.places.way_from(head, site) for site in trial.places.call_sites("vote"))
            if any(way and makers.isdisjoint(step.function for step in way[1:]) for way in ways):
                yield line
