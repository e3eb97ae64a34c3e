"""Circumstances of a run in which some observations mean nothing. The run reports them in its own words."""

from collections import Counter
from collections.abc import Iterator
from itertools import islice
from typing import Any

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, HINT, STAGE, SYMPTOM, WARNING, Family, Finding, detects
from labwatch.findings.state_index import StateIndex

LONG_STANDSTILL = 0.3  # s


@detects("incomplete journal", CONTEXT, explains=tuple(Family))
def incomplete_journal(trial: AnyModel) -> Iterator[Finding]:
    """The test has created no servers, or the journal has dropped events. Then a missing event proves nothing."""
    if not trial.servers or trial.evidence.journal.dropped:
        yield Finding()


@detects("standstill", CONTEXT, explains=(WARNING, SYMPTOM, HINT))
def standstill(trial: AnyModel) -> Iterator[Finding]:
    """While the machine does not let a process run, its servers look like ones that do not react."""
    if any(end - begin >= LONG_STANDSTILL for begin, end in trial.evidence.standstills if 0 <= begin < trial.end):
        yield Finding()


@detects("stalls", CONTEXT, explains=(SYMPTOM, HINT))
def stalls(trial: AnyModel) -> Iterator[Finding]:
    """A thread that the test has stalled looks like one that is slow, or that waits for something."""
    if trial.evidence.has_stalls:
        yield Finding()


@detects("endless loop", CONTEXT, explains=(WARNING, SYMPTOM, STAGE, HINT))
def endless_loop(trial: AnyModel) -> Iterator[Finding]:
    """A thread has computed for seconds without waiting, so the simulator has stopped the trial.

    Show that thread's line. No other thread could run, so leave out the findings about missing elections or messages.
    """
    evidence = trial.evidence
    if evidence.has_endless_loop and evidence.error:
        lines = evidence.error.spinning
        yield Finding(quoted=next(iter(lines), None), places=lines)


@detects("busy loop", CONTEXT, explains=("waits for a Call",))
def busy_loop(trial: AnyModel) -> Iterator[Finding]:
    """A loop never waits. If a call into the solution does not return, the loop holds the lock."""
    if trial.evidence.has_busy_loop:
        facts = list(_expired_wait(trial.state)) if trial.state else []
        yield Finding(facts=facts, explains=(SYMPTOM,) if trial.evidence.failure == "no return" else ())


def _expired_wait(state: StateIndex[Any]) -> Iterator[Fact]:
    """If the busiest loop has a timed wait: the wait's timeout, and the branch that most rounds took."""
    decisions = [decision for decision in state.recording.decisions if decision.time <= state.end]
    if not decisions:
        return
    [((owner, thread, line), rounds)] = Counter((d.owner, d.ident, d.line) for d in decisions).most_common(1)
    waits = state.code.timed_waits(line)
    if not waits:
        return
    wait, timeout = waits[0]
    own = [d for d in decisions if d.ident == thread and d.line.function == line.function]
    sources = "".join(f"; {name} is at {at}" for name, at in state.code.local_sources(wait).items())
    yield Fact(own[-1].time, owner, f"has a wait with the timeout `{timeout}`{sources}", (wait,))
    branches = [d for d in own if d.outcome and not state.code.is_loop(d.line)]
    taken = Counter(decision.line for decision in branches)
    usual = max(reversed(branches), key=lambda decision: taken[decision.line], default=None)
    if usual and taken[usual.line] > rounds // 2:
        yield from islice(state.with_inputs(usual, after=" in most rounds"), 2)
