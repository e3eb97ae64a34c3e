"""Limits, periods and phrases about waiting threads, for `locks`, `waiting_loops` and the labs' stages."""

import ast
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from labrpc.harness.failures import STALLS
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, STAGE, SYMPTOM, WARNING, Finding, detects
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line
from labwatch.source.call_graph import CallGraph
from labwatch.state.recording import Blockage, Owner, Wait

LATELY = 10.0  # s before a failure, in which a wait may have caused it
LONG = 1.0  # s after which a server has stopped doing its work
OVERDUE = 0.3  # s after which undone work may have caused a failure
MAX_SAMPLE_AGE = 0.1  # s

SIGNALS = {"Event": "set()", "Condition": "notify", "Queue": "put", "SimpleQueue": "put"}  # that end a wait
ALL_DELAYS = (WARNING, SYMPTOM, STAGE)  # while threads wait for each other, nothing else can work


def has_stalled(trial: AnyModel) -> bool:
    return trial.evidence.error is not None and trial.evidence.failure in STALLS


def end_of(owner: Owner, until: float, state: StateIndex[Any]) -> float:
    """Shorten a period to the life of its server."""
    crashes = {} if owner.is_client else state.trial.servers[owner.server].crashes
    return min(until, crashes.get(owner.incarnation, until))


def describe_period(since: float, until: float, state: StateIndex[Any]) -> str:
    return f"since {since:.3f} s" if lasts(until, state) else f"from {since:.3f} s to {until:.3f} s"


def lasts(until: float, state: StateIndex[Any]) -> bool:
    """Whether a period reaches the end of the trial. The last sample may be a little older."""
    return until > state.end - MAX_SAMPLE_AGE


def describe_wait(wait: Wait) -> str:
    """Say where a thread waits. The line's function is left out if the thread is named after it."""
    function = "" if wait.name.endswith(wait.line.function.rpartition(".")[2]) else f", in {wait.line.function},"
    return f"{wait.name} waits at {wait.line}{function}"


def wait_fact(wait: Wait, text: str) -> Fact:
    return Fact(wait.since or 0.0, wait.owner, text, wait.stack, visit=wait.visit)


def live_blockages(state: StateIndex[Any]) -> Iterator[Blockage]:
    """The blockages of servers that had not crashed."""
    for blockage in state.recording.waits.blockages:
        if owner := blockage.holder.owner:
            until = end_of(owner, blockage.until, state)
            if until > blockage.since:
                yield replace(blockage, until=until)


def duration(blockages: Iterable[Blockage]) -> float:
    return sum(blockage.until - blockage.since for blockage in blockages)


def is_call(wait: Wait) -> bool:
    return wait.call.endswith(".Call")


def is_in_loop(wait: Wait, state: StateIndex[Any]) -> bool:
    """Whether the outermost function of a thread waits in a `while`, as a server's own threads do."""
    return state.source.is_inside(wait.stack[-1], ast.While)


def waits_for_signals(trial: AnyModel) -> list[Wait]:
    """The waits in a Condition, an Event or a queue when the test failed. With a recording, only the long ones."""
    if state := trial.state:
        periods = state.recording.waits.for_signals.items()
        return [
            wait
            for wait, until in periods
            if wait.owner and (wait.since or 0.0) < state.end - OVERDUE
            if lasts(end_of(wait.owner, until, state), state)
        ]
    line = trial.evidence.source.line
    return [
        Wait(thread.name, stack, thread.call, owner=Owner("server", thread.server, 0))
        for thread in trial.evidence.threads
        if thread.server is not None and thread.call.partition(".")[0] in SIGNALS
        if (stack := tuple(line(at.file, at.line, at.function.rpartition(".")[2]) for at in thread.stack))
    ]


def _signal(wait: Wait) -> str:
    return SIGNALS.get(wait.call.partition(".")[0], "signal")


def describe_sleep(wait: Wait) -> str:
    unwoken = "" if wait.since is None else f", and no {_signal(wait)} has woken it since {wait.since:.3f} s"
    return f"a thread of {wait.owner} waits at {wait.line}{unwoken}"


def with_waiting_thread(found: Finding, trial: AnyModel, servers: Container[int], lines: Sequence[Line]) -> Finding:
    """Add the thread that waits at one of some servers, although its function leads to lines that should have run."""
    graph = CallGraph(trial.source, "")
    for wait in waits_for_signals(trial) if found.observation else ():
        if wait.owner and wait.owner.server in servers and any(graph.way_from(wait.stack[-1], at) for at in lines):
            observation = f"{found.observation}; {describe_sleep(wait)}"
            return replace(found, observation=observation, lines=[*found.lines, wait.line])
    return found


@detects("waiting threads", CONTEXT)
def waiting_threads(trial: AnyModel) -> Iterator[Finding]:
    """For a lab without stages: the lines at which threads waited for a signal. They may have had nothing to do."""
    if trial.state and has_stalled(trial):
        by_line = {wait.line: wait for wait in sorted(waits_for_signals(trial), key=lambda wait: wait.since or 0.0)}
        yield Finding(facts=[wait_fact(w, f"began to wait, and no {_signal(w)} woke it") for w in by_line.values()])
