"""Detectors of a thread that has work, and that nothing wakes.

A dry run (labwatch.state.dry_run) shows that a waiting thread would act if it were woken. Correct threads may do so
after every wake-up, or leave rare work to another thread. So a finding also needs a condition that would otherwise let
the thread wait, a change by another thread that has turned this condition, and work that no other thread has done.
"""

from __future__ import annotations

import ast
import functools
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from typing import Any

from labwatch.detectors.waits import (
    ALL_DELAYS,
    LATELY,
    LONG,
    MAX_SAMPLE_AGE,
    OVERDUE,
    describe_period,
    describe_wait,
    end_of,
    has_stalled,
    is_in_loop,
    lasts,
    wait_fact,
)
from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.finding import SYMPTOM, Finding, detects
from labwatch.findings.state_index import StateIndex
from labwatch.source.call_graph import CallGraph
from labwatch.state.recording import Branch, Change, Owner, PendingWork, Wait

MAX_CHANGES = 10  # the last ones, among which one is blamed
SIGNALS = {"Event": "set()", "Condition": "notify"}  # by the class in which a thread waits; a queue has "put"


@detects("lost wake-up", SYMPTOM, explains=ALL_DELAYS)
def lost_wake_up(trial: AnyTrial) -> Iterator[Finding]:
    """Before a failure, a thread slept although it had work.

    A thread may rely on its timeout for rare work. So waits with a timeout count only if they have made a test slow.
    """
    state = trial.state
    if state is None or not has_stalled(trial):
        return
    lately = [work for work in state.recording.waits.pending if work.until > state.end - LATELY]
    lost = _LostWakeUps(state)
    found = list(lost.among((work for work in lately if not work.wait.is_timed), OVERDUE))
    if trial.evidence.failure in ("too slow", "no progress"):
        timed = list(lost.among((work for work in lately if work.wait.is_timed), 0.0))
        if sum(seconds for seconds, _ in timed) >= LATELY / 2:
            found += timed
    if found:
        yield max(found, key=lambda pair: pair[0])[1]


@detects("lost wake-up", SYMPTOM)
def long_lost_wake_up(trial: AnyTrial) -> Iterator[Finding]:
    """At any time, a thread without a timeout slept for long although it had work."""
    if trial.state:
        untimed = (work for work in trial.state.recording.waits.pending if not work.wait.is_timed)
        for _, finding in _LostWakeUps(trial.state, is_lenient=True).among(untimed, LONG):
            yield replace(finding, certainty="warning")


class _LostWakeUps:
    """Tells which pending work is a mistake. With `is_lenient`, a server that still sends requests does its work."""

    def __init__(self, state: StateIndex[Any], *, is_lenient: bool = False) -> None:
        self._state, self._is_lenient = state, is_lenient
        self._call_sites = functools.cache(state.source.calls)
        self._ways = functools.cache(lambda start, line: self._graph.way_from(start, line))

    @functools.cached_property
    def _graph(self) -> CallGraph:
        return CallGraph(self._state.source, "")

    def among(self, pending: Iterable[PendingWork], seconds: float) -> Iterator[tuple[float, Finding]]:
        """Yield the work that no thread did for some seconds, each with its duration."""
        for work in pending:
            wait = work.wait
            if wait.owner is None or wait.since is None:
                continue
            until = end_of(wait.owner, work.until, self._state)
            if until - work.since < seconds - MAX_SAMPLE_AGE or (reason := self._reason(work, wait.owner)) is None:
                continue
            branch, changes = reason
            since = max(wait.since, changes[0].time)
            if until - since >= seconds and not self._is_done_by_others(wait, since, until):
                # All items of a list have one name. The branch has read the item whose number it knows.
                change = next((c for c in changes if type(c.new) is not int or c.new in branch.reads), changes[0])
                yield until - since, self._describe(wait, branch, change, since, until)

    def _reason(self, work: PendingWork, owner: Owner) -> tuple[Branch, list[Change]] | None:
        """The first branch whose other outcome lets the thread wait, and other threads' changes to it, newest first."""
        state, wait = self._state, work.wait
        idle = {(line[:2], outcome) for line, outcome in state.recording.waits.idle_paths.get(wait.line, ())}
        idle |= {(at[:2], needed) for line in wait.stack for at, needed in state.code.guards(line)}
        if wait.call == "Condition.wait_for" and (statement := state.source.statement(wait.line)):
            idle.add(((wait.line.file, statement.lineno), False))
        for branch in work.branches:
            if (branch.line[:2], branch.outcome) in idle or (branch.line[:2], not branch.outcome) not in idle:
                continue
            earlier = (state.recording.changes[position] for position in reversed(range(work.position)))
            own = (c for c in earlier if c.owner[1:] == owner[1:] and c.owner.is_client == owner.is_client)
            read = (c for c in own if c.variable[-1] in branch.reads and not c.is_initial)
            if changes := list(islice((c for c in read if c.origin.ident != wait.ident), MAX_CHANGES)):
                return branch, changes
        return None

    def _is_done_by_others(self, wait: Wait, since: float, until: float) -> bool:
        """Whether threads with other functions have sent what the waiting loop would send.

        A request from a line that the loop does not lead to, such as a heartbeat, may do less than the loop's own. But
        it shows that the server still works; and if it gets no reply, the loop's request might not get one either.
        """
        state, function = self._state, wait.stack[-1]
        if wait.owner is None or not is_in_loop(wait, state):  # no other thread can reply in the place of a handler
            return False
        calls = (call for call in state.trial.calls.values() if call.sent.server == wait.owner.server)
        sent = [(state.recording.origins.get(call.sent.number), call) for call in calls]
        sent += [(each.origin, None) for each in state.recording.messages if each.owner.server == wait.owner.server]
        for origin, call in sent:
            if origin is None or not since < origin.time < until:
                continue
            start = state.start_of(origin)
            lines = [*origin.stack, *(start.stack if start else ())]
            if any(line.function == function.function for line in lines):
                continue
            same_work = lines[:1]
            if call is not None and (self._is_lenient or call.lost or not call.reached):
                same_work += self._call_sites(call.sent.method_name)
            if any(self._ways(function, line) for line in same_work):
                return True
        return False

    def _describe(self, wait: Wait, branch: Branch, change: Change, since: float, until: float) -> Finding:
        line, signal = change.origin.line, SIGNALS.get(wait.call.partition(".")[0], "put")
        period, goes_on = describe_period(since, until, self._state), lasts(until, self._state)
        if branch.condition is None:
            reason = f"it {'has had' if goes_on else 'had'} work at {branch.line}"
        else:
            condition = ast.unparse(branch.condition).replace("self.", "")
            reason = f"`{condition}` {'has been' if goes_on else 'was'} {str(branch.outcome).lower()}"
        changed = f"{f'{line.function} ({line})' if line else 'Another thread'} changed {'.'.join(change.variable)}"
        said = f"{describe_wait(wait)} although {reason} {period}. {changed}"
        if change.time < (wait.since or 0.0):
            said += " before the wait began"
            question = f"does the thread look for work before it waits? It may have missed the {signal}"
        else:
            said += f", and no {signal} woke the thread"
            others = ", or must it be notify_all" if signal == "notify" else ""
            question = f"is a {signal} missing after that line{others}?"
        facts = [self._state.fact(change), wait_fact(wait, f"began to wait in {wait.text}")]
        return Finding(said, question, blamed=wait.line, facts=facts)
