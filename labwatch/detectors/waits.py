"""Limits, periods and phrases that the detectors of waits share: `locks`, `lost_wake_ups` and `waiting_loops`."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STALL, SYMPTOM, TIMING, WARNING
from labwatch.findings.state_index import StateIndex
from labwatch.state.recording import Blockage, Owner, Wait

LATELY = 10.0  # s before a failure, in which a wait may have caused it
LONG = 1.0  # s after which a server has stopped doing its work
OVERDUE = 0.3  # s after which undone work may have caused a failure
MAX_SAMPLE_AGE = 0.1  # s

STALLS = ("", "no return", "no progress", "duty", "too slow")  # the kinds of failures that a wait can cause
ALL_DELAYS = (WARNING, SYMPTOM, TIMING, STALL)  # while threads wait for each other, nothing else can work


def has_stalled(trial: AnyTrial) -> bool:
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
    return Fact(wait.since or 0.0, wait.owner, text, wait.stack)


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
    statement = state.source.statement(wait.stack[-1])
    return statement is not None and any(isinstance(node, ast.While) for node in state.source.around(statement))
