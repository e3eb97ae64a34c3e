"""Detectors of a server's loop that waits for a Call, so that the server sends too little meanwhile."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from labrpc.harness.wording import named_servers
from labwatch import journal as j
from labwatch.detectors.waits import (
    LATELY,
    LONG,
    OVERDUE,
    describe_period,
    describe_wait,
    duration,
    has_stalled,
    is_call,
    is_in_loop,
    live_blockages,
    wait_fact,
)
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, SYMPTOM, Finding, detects
from labwatch.state.recording import Origin

MIN_CALLS = 3  # that show what a thread or a server usually does


@detects("waits for a Call", SYMPTOM, explains=(STAGE,))
def loop_waits_in_call(trial: AnyModel) -> Iterator[Finding]:
    """Before a failure, a server left out a peer for long, while the thread that calls this peer waited in a Call."""
    state = trial.state
    if state is None or not has_stalled(trial):
        return
    requests: dict[int, list[j.Sent]] = defaultdict(list)  # by server
    counts: Counter[object] = Counter()  # by thread, line and peer
    slow: list[tuple[j.Sent, Origin, float]] = []  # with the time when the Call returned
    for call in trial.calls.values():
        sent, until = call.sent, call.returned or state.end
        if sent.server >= 0 and (origin := state.recording.origins.get(sent.number)) and origin.stack:
            requests[sent.server].append(sent)
            counts[key := (origin.ident, origin.line, sent.to)] += 1
            if counts[key] >= MIN_CALLS and until > max(state.end - LATELY, sent.time + LONG):
                slow.append((sent, origin, until))
    for sent, origin, until in sorted(slow, key=lambda each: each[0].time - each[2]):
        meanwhile = [other for other in requests[sent.server] if other.number > sent.number and other.time < until]
        served = [other for other in meanwhile if other.request.method == sent.request.method]
        ends = trial.servers[sent.server], trial.servers[sent.to]
        missed = [other for other in served if all(end.was_connected(other.time, other.time) for end in ends)]
        if len(missed) >= MIN_CALLS and all(other.to != sent.to for other in meanwhile):
            yield Finding(
                f"server {sent.server} sent server {sent.to} nothing {describe_period(sent.time, until, state)}, but "
                f"{len(served)} {sent.method_name} to {named_servers({other.to for other in served})}; "
                f"{origin.stack[-1].function}, which had called server {sent.to} before, waited in the Call at "
                f"{origin.line}",
                "does each Call have a thread of its own, since a lost message can hold it up for seconds?",
                blamed=origin.line,
                facts=[Fact.at(origin, state.owner_of(sent), f"began to wait in a Call to server {sent.to}")],
                servers=[sent.server, sent.to],
                times=[sent.time, until],
            )


@detects("waits for a Call", SYMPTOM, explains=(STAGE,))
def loop_joins_call(trial: AnyModel) -> Iterator[Finding]:
    """Before a failure, a server was silent for long, while a loop joined a thread that was in a Call."""
    state = trial.state
    if state is None or not has_stalled(trial):
        return
    joins = [b for b in live_blockages(state) if not b.lock and is_call(b.holder) and b.until > state.end - LATELY]
    for blockage in sorted(joins, key=lambda each: -duration([each])):
        wait, owner = blockage.waiters[0], blockage.holder.owner
        requests = (call.sent for call in trial.calls.values() if owner and call.sent.server == owner.server)
        since, until = blockage.since, blockage.until
        is_silent = until - since >= LONG and not any(since + OVERDUE < sent.time < until for sent in requests)
        if is_silent and is_in_loop(wait, state):
            yield Finding(
                f"{describe_wait(wait)} for a thread that is in the Call at {blockage.holder.line}, "
                f"{describe_period(since, until, state)}, and the server sends nothing meanwhile",
                "must the loop wait for that thread, which a lost message can hold up for seconds?",
                blamed=wait.line,
                servers=[owner.server] if owner and not owner.is_client else (),
                facts=[
                    wait_fact(blockage.holder, "began to wait in a Call"),
                    wait_fact(wait, "began to join that thread"),
                ],
                times=[since, min(until, state.end)],
                lines=[blockage.holder.line],
            )
