"""The facts behind a server that does too much: it sends too many RPCs, or a timed wait in a loop returns at once."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import islice, zip_longest

from labrun.labs.lab2.model.cluster import RaftCall
from labwatch.facts.state_index import StateIndex
from labwatch.findings.fact import Fact
from labwatch.state.recording import Decision, Origin, Owner

IDLE_TIME = 1.0  # s before the failure, in which the lab has counted the RPCs of an idle cluster
MAX_PAUSE = 0.05  # s between the end of a wait and the RPC that it has led to
MAX_GROUPS = 2  # of RPCs
MAX_RPCS_OF_THREAD = 2  # a thread that sends more counts as sending in a loop


def frequent_rpcs(state: StateIndex) -> Iterator[Fact]:
    """The lines that sent the most RPCs, with the lines that started their threads, and the conditions before them."""
    trial = state.trial
    since = state.end - IDLE_TIME if trial.evidence.failure == "RPCs while idle" else 0.0
    groups: dict[object, list[tuple[RaftCall, Origin]]] = defaultdict(list)
    for call in trial.calls.values():
        origin = state.recording.origins.get(call.sent.number)
        is_counted = since <= call.sent.time <= state.end and (call.entries or trial.evidence.failure != "RPC bytes")
        if origin and is_counted:
            start = state.start_of(origin)
            key = state.raft_of(call.sent), call.sent.request.method, origin.stack, start and start.stack
            groups[key].append((call, origin))
    largest = sorted(groups.values(), key=len, reverse=True)[:MAX_GROUPS]
    described = [_describe_group(state, group) for group in largest if len(group) > max(1, len(largest[0]) // 3)]
    for facts in zip_longest(*described):  # in turns, so that each group gets some of the six lines
        yield from filter(None, facts)


def _describe_group(state: StateIndex, group: list[tuple[RaftCall, Origin]]) -> Iterator[Fact]:
    """Describe RPCs of one server and method, which one line has sent in threads that one line has started."""
    (first, _), (last, origin) = group[0], group[-1]
    owner, method = state.raft_of(last.sent), last.sent.request.method.rpartition(".")[2]
    method += " with entries" * (state.trial.evidence.failure == "RPC bytes")
    threads = Counter(each.ident for _, each in group)
    yield state.action(origin, owner, f"had sent {len(group)} {method} from here since {first.sent.time:.3f} s")

    # If a thread sends many RPCs, its own loop lets it go on. Otherwise a condition lets another thread start it.
    thread, count = threads.most_common(1)[0]
    start = state.start_of(origin)
    if count > MAX_RPCS_OF_THREAD or start is None:
        cause = next(each for _, each in reversed(group) if each.ident == thread)
        decisions = state.guards_passed(owner, cause, state.position_at(cause.time))
        decisions = [decision for decision in decisions if state.code.is_loop(decision.line)] or decisions
    else:
        yield Fact.at(start, owner, f"had started {len(threads)} threads for {method}")
        decisions = _early_wake_ups(state, owner, start) or state.guards_passed(
            owner, start, state.position_at(start.time)
        )
    for decision in decisions[:1]:
        yield from islice(state.with_inputs(decision), 4 if state.code.is_wait(decision.line) else 1)


def _early_wake_ups(state: StateIndex, owner: Owner, start: Origin) -> list[Decision]:
    """The true predicates of `wait_for` in a thread shortly before it started another one; the last one first."""
    own = (d for d in reversed(state.decisions[owner]) if d.ident == start.ident and d.outcome)
    return [d for d in own if start.time - MAX_PAUSE <= d.time <= start.time and state.code.is_wait(d.line)]


def expired_wait(state: StateIndex) -> Iterator[Fact]:
    """For a busy loop that has a timed wait: the wait's timeout, and the branch that most rounds took."""
    if not state.trial.evidence.has_busy_loop:
        return
    decisions = [decision for decision in state.recording.decisions if decision.time <= state.end]
    rounds = Counter((decision.owner, decision.ident, decision.line) for decision in decisions)
    for (owner, thread, line), _ in rounds.most_common(1):
        own = [d for d in decisions if d.ident == thread and d.line.function == line.function]
        for wait, timeout in state.code.timed_waits(line)[:1]:
            sources = "".join(f"; {name} is at {at}" for name, at in state.code.local_sources(wait).items())
            yield Fact(own[-1].time, owner, f"has a wait with the timeout `{timeout}`{sources}", (wait,))
            taken = Counter(d.line for d in own if d.outcome and not state.code.is_loop(d.line))
            for branch, count in taken.most_common(1):
                if count > rounds[owner, thread, line] // 2:
                    last = next(d for d in reversed(own) if d.outcome and d.line == branch)
                    yield from islice(state.with_inputs(last, after=" in most rounds"), 2)
