"""Smaller variants of a scenario that fails.

`smaller` yields the greatest reductions first: fewer servers, then half of the steps, a quarter, and so on down to
single steps, and at last simpler single steps. The caller continues with the first variant that still fails, until none
does. This needs a fifth of the runs of Hypothesis, which does not know steps.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from labrun.hunt.plan import Outcome, Plan
from labrun.hunt.steps import WAIT, Scenario, Step

LONG_PAUSE = Step("wait", timeouts=1.25)  # replaces several pauses


def candidates_for(outcome: Outcome, plan: Plan, seeds: int, start: int) -> Iterator[tuple[int, Scenario, int]]:
    """Yield smaller scenarios, each with its place in their order and with a seed.

    The scenario without waits comes first. The others begin at `start`, because the earlier ones have just failed to
    shrink a similar scenario.
    """
    if any(step.awaits_a_state for step in outcome.scenario.steps):
        yield start, replace(outcome.scenario, steps=outcome.timed_steps), outcome.seed
    scenarios = list(enumerate(smaller(outcome.scenario, plan)))
    for place, scenario in scenarios[start:] + scenarios[:start]:
        for seed in range(outcome.seed, outcome.seed + seeds):
            yield place, scenario, seed


def size_of(outcome: Outcome) -> tuple[int, ...]:
    """Return a sort key for outcomes: first the lines to read and the servers, then steps and the numbers in them."""
    scenario = outcome.scenario
    return (
        outcome.steps + (scenario.servers - 3) // 2,
        sum(line.count("\n") + 1 for line in outcome.lines),
        len(scenario.steps),
        sum(step.kind != "wait" for step in scenario.steps),
        sum(step.pause for step in outcome.timed_steps),
        sum(step.target + step.commands for step in scenario.steps),
    )


def smaller(scenario: Scenario, plan: Plan) -> Iterator[Scenario]:
    """Yield scenarios that are smaller or simpler than this one, each by a single reduction."""
    if scenario.checks_duties:
        yield replace(scenario, checks_duties=False)
    for servers in (3, 5):
        if servers < scenario.servers:
            yield replace(scenario, servers=servers)
    steps = scenario.steps
    for kept in _fewer(steps):
        yield replace(scenario, steps=kept)
    for i, step in enumerate(steps):
        for simpler in (*_simpler(step), *plan.simpler(step)):
            yield replace(scenario, steps=(*steps[:i], simpler, *steps[i + 1 :]))


def _fewer(steps: tuple[Step, ...]) -> Iterator[tuple[Step, ...]]:
    size = len(steps)
    while size:
        for start in range(len(steps) - size, -1, -size):  # later steps are needed less often
            before, after = steps[:start], steps[start + size :]
            yield before + after
            if before and any(step.has_pause for step in steps[start : start + size]) and not before[-1].timeouts:
                yield (*before[:-1], before[-1].with_pause_of(LONG_PAUSE), *after)
        size //= 2


def _simpler(step: Step) -> Iterator[Step]:
    """Yield the pause of a step without the step, and the step with simpler values."""
    if step.kind != "wait":
        yield WAIT.with_pause_of(step)
    if step.has_pause:
        yield step.with_pause_of(WAIT)
    if step.target:
        yield step._replace(target=0)
    if step.commands > 1:
        yield step._replace(commands=1)
