"""The facts behind too many RPCs: the lines that sent them, those that started their threads, and the conditions."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from itertools import islice, zip_longest
from typing import Any

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex
from labwatch.state.recording import Decision, Origin, Owner

MAX_PAUSE = 0.05  # s between the end of a wait and the RPC that it has led to
MAX_GROUPS = 2  # of RPCs
MAX_RPCS_OF_THREAD = 2  # a thread that sends more counts as sending in a loop


def busiest_senders(state: StateIndex[Any], requests: Iterable[j.Sent]) -> Iterator[Fact]:
    groups: dict[object, list[tuple[j.Sent, Origin]]] = defaultdict(list)
    for sent in requests:
        if origin := state.recording.origins.get(sent.number):
            start = state.start_of(origin)
            groups[state.owner_of(sent), sent.request.method, origin.stack, start and start.stack].append(
                (sent, origin)
            )
    largest = sorted(groups.values(), key=len, reverse=True)[:MAX_GROUPS]
    described = [_describe_group(state, group) for group in largest if len(group) > max(1, len(largest[0]) // 3)]
    for facts in zip_longest(*described):  # in turns, so that each group gets some of the lines
        yield from filter(None, facts)


def _describe_group(state: StateIndex[Any], group: list[tuple[j.Sent, Origin]]) -> Iterator[Fact]:
    """Describe RPCs of one server and method, which one line has sent in threads that one line has started."""
    (first, _), (last, origin) = group[0], group[-1]
    owner, method = state.owner_of(last), last.method_name
    threads = Counter(each.ident for _, each in group)
    yield state.action(origin, owner, f"had sent {len(group)} {method} from here since {first.time:.3f} s")

    # If a thread sends many RPCs, its own loop lets it go on. Otherwise a condition lets another thread start it.
    thread, count = threads.most_common(1)[0]
    start = state.start_of(origin)
    if count > MAX_RPCS_OF_THREAD or start is None:
        cause = next(each for _, each in reversed(group) if each.ident == thread)
        decisions = state.guards_passed(owner, cause, state.position_at(cause.time))
        decisions = [decision for decision in decisions if state.code.is_loop(decision.line)] or decisions
    else:
        yield Fact.at(start, owner, f"had started {len(threads)} threads for {method}")
        guards = state.guards_passed(owner, start, state.position_at(start.time))
        decisions = _early_wake_ups(state, owner, start) or [d for d in guards if not state.decided(d).is_routine]
    if decisions:
        yield from islice(state.with_inputs(decisions[0]), 4 if state.code.is_wait(decisions[0].line) else 1)


def _early_wake_ups(state: StateIndex[Any], owner: Owner, start: Origin) -> list[Decision]:
    """The true predicates of `wait_for` in a thread shortly before it started another one; the last one first."""
    own = (d for d in reversed(state.decisions[owner]) if d.ident == start.ident and d.outcome)
    return [d for d in own if start.time - MAX_PAUSE <= d.time <= start.time and state.code.is_wait(d.line)]
