"""Detectors of threads that keep a lock while they wait, and of the handlers that are slow for it."""

import ast
import linecache
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from labrpc.harness.wording import counted, joined
from labwatch import journal as j
from labwatch.detectors.waits import (
    ALL_DELAYS,
    LATELY,
    LONG,
    OVERDUE,
    describe_period,
    describe_wait,
    duration,
    has_stalled,
    is_call,
    lasts,
    live_blockages,
    wait_fact,
)
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import (
    DEFECT,
    LOCK_CYCLE,
    LOCK_TAKEN_TWICE,
    SYMPTOM,
    Finding,
    Link,
    Stack,
    detects,
    diagnosis,
)
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line, SelfDeadlock
from labwatch.stacks.threads import ThreadFacts
from labwatch.state.recording import Blockage, Wait
from labwatch.trial_model import Call

SLOW_HANDLER = 0.1  # s
STUCK_HANDLER = 1.0  # s
MAX_WAITERS = 3  # functions that get a fact
BLOCKING_CALLS = (".wait", ".wait_for", ".put", ".get", ".join", ".result", ".Call")


@detects("Call with a lock held", DEFECT, explains=(*ALL_DELAYS, "wait with a lock held"))
def call_with_lock_held(trial: AnyModel) -> Iterator[Finding]:
    """A line of the solution called another server inside `with lock`, or between acquire and release."""
    if call := trial.evidence.locked_call:
        blockages = live_blockages(trial.state) if trial.state else ()
        at_line = [
            blockage for blockage in blockages if blockage.lock and blockage.holder.line.location == call.line.location
        ]
        is_awaited = bool(at_line) or trial.state is None  # only a recording shows that no thread has waited
        yield Finding(
            f"server {call.server} calls {call.method} at {call.line}, in {call.line.function}, while it holds "
            f"{' and '.join(call.held)}: a Call can take seconds, and every thread that needs the lock waits as long",
            blamed=call.line if trial.evidence.source.has_run(call.line) else None,
            facts=list(_facts_of(_longest(at_line))) if at_line else (),
            servers=[call.server],
            lines=[call.line],
            link=Link.POSSIBLE if is_awaited else Link.NONE,
            only_delays=True,
        )


@detects("Call with a lock held", SYMPTOM)
def call_blocks_handlers(trial: AnyModel) -> Iterator[Finding]:
    """A server called a service that it offers itself, and held a lock that its own handlers of that service need.

    Two servers that do so at the same time wait for each other. A lock that guards only a client is no mistake.
    """
    state = trial.state
    if state is None:
        return
    for locked in state.recording.locked_calls:
        sent, origin = state.events.get(locked.sent), state.recording.origins.get(locked.sent)
        if not isinstance(sent, j.Sent) or not origin:  # the Call is not recorded
            continue
        if not origin.line or not locked.section.line:  # the Call or the lock is outside the solution
            continue
        service = sent.request.method.rpartition(".")[0]
        if handlers := sorted(m.rpartition(".")[2] for m in locked.needed_by if m.rpartition(".")[0] == service):
            yield Finding(
                f"server {sent.server} called {sent.request.method} of server {sent.to} at {origin.line} while it held "
                f"the lock of {locked.section.line}, which its own handlers need ({joined(handlers)}), so two "
                "servers that call each other in this way wait for ever",
                "can it release the lock before the Call?",
                certainty="warning",
                blamed=origin.line,
                facts=[Fact.at(origin, j.name_of(sent.server), f"called server {sent.to}")],
                servers=[sent.server, sent.to],
                lines=[locked.section.line],
            )


@diagnosis(LOCK_TAKEN_TWICE, DEFECT, explains=(*ALL_DELAYS, "wait with a lock held"))
def lock_taken_twice(trial: AnyModel) -> Iterator[Finding]:
    """A thread waits for a lock that it holds itself. That proves the cause of a stall."""
    for own in trial.evidence.self_deadlocks:
        yield replace(_describe_self_deadlock(own, trial), link=Link.PROVED if has_stalled(trial) else Link.POSSIBLE)


def _describe_self_deadlock(own: SelfDeadlock, trial: AnyModel) -> Finding:
    source = trial.evidence.source
    waits = f"{own.thread} waits at {own.at}, in {own.at.function}, for {own.lock}"
    if own.held_at == own.at:
        return Finding(
            f"{waits}, which it has taken earlier and not released",
            "does each path through that function release the lock, also before `continue`?",
            quoted=own.at,
            stack=Stack("the wait", [own.at]),
        )
    if source.functions_at(own.held_at) == source.functions_at(own.at) and own.held_at.number < own.at.number:
        return Finding(
            f"{waits}, which it already holds: the same function took it at {own.held_at}",
            quoted=own.at,
            lines=[own.at, own.held_at],
            stack=Stack("the wait", [own.at]),
        )
    stack = _stack_of(own, trial)
    calls = [line._replace(function=line.function.rpartition(".")[2]) for line in stack]
    between = stack[1 : stack.index(own.held_at)] if own.held_at in stack else []
    return Finding(
        f"{waits}, which it already holds: {own.held_at.function} took it, and is at {own.held_at}",
        places=between,
        quoted=[*between, own.held_at][0],
        lines=[own.at, own.held_at],
        stack=Stack("the wait", calls or [own.at, own.held_at], is_whole=bool(calls)),
    )


def _stack_of(own: SelfDeadlock, trial: AnyModel) -> list[Line]:
    """Return the lines of a thread that waits for its own lock, innermost first."""
    source = trial.evidence.source
    for thread in trial.evidence.threads:
        # Threads that run the same function of a server have the same name, but only one of them holds the lock.
        if thread.name != own.thread or thread.awaits is None or thread.awaits.holder != thread.ident:
            continue
        places = [place for place in thread.stack if source.has_file(place.file)]
        stack = [source.line(place.file, place.line, place.function) for place in places]
        if own.held_at in stack[1:]:
            return stack
    return []


@detects("wait with a lock held", SYMPTOM, explains=ALL_DELAYS)
def wait_with_lock_held(trial: AnyModel) -> Iterator[Finding]:
    """Before a failure, threads needed a lock for long, while its holder slept or waited for another thread.

    Without a recording, the stacks at the failure show the holder, but no times.
    """
    if not has_stalled(trial):
        return
    if trial.state:
        by_line: dict[Line, list[Blockage]] = defaultdict(list)
        for blockage in live_blockages(trial.state):
            if blockage.lock and blockage.until > trial.state.end - LATELY:
                by_line[_root(blockage, trial.state).holder.line].append(blockage)
        worst = max(by_line.values(), key=duration, default=[])
        if duration(worst) >= LONG:
            root = _root(_longest(worst), trial.state)
            link = Link.POSSIBLE if is_call(root.holder) else Link.PROVED  # `call_with_lock_held` says more
            yield replace(_held_lock(root, trial.state), link=link)
    if trial.evidence.is_hang or has_stuck_handler(trial):
        yield from _locks_held_at_failure(trial)


@detects("wait with a lock held", SYMPTOM)
def server_stays_locked(trial: AnyModel) -> Iterator[Finding]:
    """At the end, a lock's holder waits for another thread without a timeout, and its server has long been silent."""
    state = trial.state
    if state is None or trial.evidence.self_deadlocks:  # these have a diagnosis of their own
        return
    for blockage in live_blockages(state):
        holder = blockage.holder
        is_endless = lasts(blockage.until, state) and not holder.is_timed and not is_call(holder)
        is_stuck_with_lock = blockage.lock and is_endless and duration([blockage]) >= LONG
        if is_stuck_with_lock and _is_silent(trial, blockage):
            yield replace(_held_lock(_root(blockage, state), state), certainty="warning")


def _longest(blockages: Iterable[Blockage]) -> Blockage:
    return max(blockages, key=lambda blockage: duration([blockage]))


def _behind(wait: Wait, state: StateIndex[Any]) -> Blockage | None:
    """The last blockage in which a wait is one of the waiters."""
    return next((each for each in reversed(state.recording.waits.blockages) if wait in each.waiters), None)


def _root(blockage: Blockage, state: StateIndex[Any]) -> Blockage:
    """Follow holders that need another lock to the one that waits for something else. In a cycle, return the first."""
    chain = [blockage]
    while (next_one := _behind(chain[-1].holder, state)) and next_one.lock:
        if any(next_one.holder is each.holder for each in chain):
            return blockage
        chain.append(next_one)
    return chain[-1]


def _is_silent(trial: AnyModel, blockage: Blockage) -> bool:
    """Whether the holder's server has sent no request and finished no handler, once the blockage had begun."""
    owner, since = blockage.holder.owner, blockage.since + OVERDUE
    events = (event for call in trial.calls.values() for event in (call.sent, call.ended) if event)
    return owner is not None and not any(e.server == owner.server and since < e.time < blockage.until for e in events)


def _held_lock(blockage: Blockage, state: StateIndex[Any]) -> Finding:
    holder, period = blockage.holder, describe_period(blockage.since, blockage.until, state)
    lines = _holding_caller(holder, state)
    holding = f"{lines[0].function} ({lines[0]})" if lines else "it"
    said = (
        f"{describe_wait(holder)} while {holding} holds {blockage.lock}, which blocks "
        f"{counted(len(blockage.waiters), 'other thread')} {period}"
    )
    question = "can it release the lock while it waits?"
    facts = list(_facts_of(blockage))
    kind = ""
    if awaited := _behind(holder, state):
        other = awaited.holder
        if awaited.lock:
            said += f"; {describe_wait(other)} while it holds {awaited.lock}, which {holder.name} needs"
            question = "do all threads take the two locks in the same order?"
            lines.append(other.line)
            kind = LOCK_CYCLE if _root(awaited, state) is awaited and _behind(other, state) else ""
        facts.append(wait_fact(other, f"is the thread for which {holder.line.function} waits"))
    return Finding(
        said,
        question,
        kind=kind,
        blamed=holder.line,
        facts=facts,
        servers=[holder.owner.server] if holder.owner else (),
        times=[blockage.since, min(blockage.until, state.end)],
        lines=lines,
    )


def _holding_caller(holder: Wait, state: StateIndex[Any]) -> list[Line]:
    """If a thread waits in a helper that takes no lock, return the caller's line inside the `with`."""
    for line in holder.stack:
        if state.source.is_inside(line, ast.With):
            return [] if line == holder.line else [line]
    return []


def _facts_of(blockage: Blockage) -> Iterator[Fact]:
    """Describe the holder's wait, and the oldest waiter of each function."""
    call = f" in {blockage.holder.text}" if blockage.holder.text else ""
    yield wait_fact(blockage.holder, f"began to wait{call} with {blockage.lock} held")
    by_function: dict[str, list[Wait]] = defaultdict(list)
    for waiter in blockage.waiters:
        by_function[waiter.stack[-1].function].append(waiter)
    for first, *later in list(by_function.values())[:MAX_WAITERS]:
        more = f", and {counted(len(later), 'more thread')} later," if later else ""
        yield replace(
            wait_fact(first, f"began to wait for that lock{more}"), owner=first.owner or blockage.holder.owner
        )


def _locks_held_at_failure(trial: AnyModel) -> Iterator[Finding]:
    def wait_of(thread: ThreadFacts) -> Wait:
        stack = (trial.source.line(place.file, place.line, place.function) for place in thread.stack)
        return Wait(thread.name, tuple(stack), thread.call)

    threads = trial.evidence.threads
    for holder in threads:
        waiters = [thread for thread in threads if thread.awaits and thread.awaits.holder == holder.ident]
        if not waiters or not holder.holds:
            continue
        if holder.awaits is None and _is_blocked(holder):  # it waits, but not for another lock
            holding, waiter = wait_of(holder), wait_of(waiters[0])
            yield Finding(
                f"{describe_wait(holding)} while it holds {holder.holds[0]}, and {waiter.name} needs that lock at "
                f"{waiter.line}",
                "can it release the lock while it waits?",
                blamed=holding.line,
                lines=[line_of(trial, waiters[0])],
            )


def _is_blocked(thread: ThreadFacts) -> bool:
    """Whether a thread waits for another thread, or sleeps. On real threads, a stack does not show `sleep`."""
    place = thread.stack[0]
    return thread.call.endswith(BLOCKING_CALLS) or "sleep(" in linecache.getline(place.file, place.line)


def line_of(trial: AnyModel, thread: ThreadFacts) -> Line:
    place = thread.stack[0]
    return trial.source.line(place.file, place.line, place.function)


def slow_requests(trial: AnyModel, seconds: float = SLOW_HANDLER) -> list[Call]:
    """The requests whose handler took longer than some seconds, in the order of their arrival."""
    slow = []
    for call in trial.calls.values():
        end = call.handled or trial.end  # the handler may never have returned
        if call.began and end - call.began.time > seconds:
            slow.append(call)
    return sorted(slow, key=lambda call: call.began.number)


def stuck_requests(trial: AnyModel) -> list[Call]:
    """The requests whose handler had not returned for long when the trial ended."""
    return [call for call in slow_requests(trial, STUCK_HANDLER) if not call.ended]


def has_stuck_handler(trial: AnyModel) -> bool:
    """Whether a handler has taken very long, or a call from the test has not returned."""
    return trial.evidence.failure == "no return" or bool(slow_requests(trial, STUCK_HANDLER))
