"""The smaller variants of a failing scenario, and the order in which a hunt tries them.

A scenario that has just failed has many steps that do not matter, and the student must read them all. Shrinking is a
greedy search for a shorter one. `Hunt._shrink` runs the candidates from `candidates_for`, keeps the first one that has
the same failure and a smaller `size_of`, and continues from there until no candidate succeeds.

The first candidate replaces each wait for a state by a pause of the length that it had, which is shorter to read. Then
`smaller` yields the greatest reductions first: no check of duties, fewer servers, the removal of all steps, of half of
them, of a quarter and so on, and at last simpler single steps. It works on steps, and not on the random choices that
generated them, because that needs fewer runs.

Removing a step also changes the schedule of everything after it, so a candidate may pass by luck. Hence there are two
passes. The first tries each candidate with the current seed. The second tries further seeds, when few candidates are
left.

Invariants:

- Only a run decides. The reported scenario has failed with the reported seed, so a reduction need not preserve the
  failure. A useless reduction only costs runs.
- Each reduction must give a scenario that the lab can run. A step chooses its servers when it runs (labrun.hunt.steps),
  so it survives the removal of other steps and of servers.
- Each accepted candidate is strictly smaller by `size_of`, so shrinking cannot go in a circle. A new reduction has no
  effect unless it lowers that measure.

Limits: the result is a local minimum at best, because each candidate has a single reduction, and the runs and the time
are limited. "The same failure" means the same cause, and the same rule or the same message apart from its numbers
(`Outcome.is_like`). So shrinking can slip from one mistake to another with the same message. Fixed scenarios are
functions, and are not shrunk.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from labrun.hunt.plan import Outcome, Plan
from labrun.hunt.steps import WAIT, Scenario, Step

# One pause that stands in for the pauses of removed steps. It outlasts the solution's longest election timeout; the
# margin is a guess.
LONG_PAUSE = Step("wait", timeouts=1.25)


def candidates_for(outcome: Outcome, plan: Plan, seeds: int, start: int) -> Iterator[tuple[int, Scenario, int]]:
    """Yield (position, scenario, seed) for each smaller scenario, with `seeds` seeds from the outcome's own upwards.

    The scenario without waits comes first, with only its own seed. The others begin at position `start` and wrap
    around, because the earlier reductions have just failed on a similar scenario.
    """
    if any(step.awaits_a_state for step in outcome.scenario.steps):
        yield start, replace(outcome.scenario, steps=outcome.timed_steps), outcome.seed
    scenarios = list(enumerate(smaller(outcome.scenario, plan)))
    for place, scenario in scenarios[start:] + scenarios[:start]:
        for seed in range(outcome.seed, outcome.seed + seeds):
            yield place, scenario, seed


def size_of(outcome: Outcome) -> tuple[int | list[str], ...]:
    """Return the sort key by which shrinking compares runs.

    The lines to read count most, and two further servers count as one line. The number of steps, the pauses and the
    numbers in the steps and in their code break ties.
    """
    scenario = outcome.scenario
    return (
        outcome.steps + (scenario.servers - 3) // 2,
        sum(line.count("\n") + 1 for line in outcome.lines),
        len(scenario.steps),
        sum(step.kind != "wait" for step in scenario.steps),
        sum(step.pause for step in outcome.timed_steps),
        sum(step.target + step.commands for step in scenario.steps),
        sum(len(step.code) for step in scenario.steps),
        [step.code for step in scenario.steps],
    )


def smaller(scenario: Scenario, plan: Plan) -> Iterator[Scenario]:
    """Yield scenarios that are smaller or simpler than this one, each by a single reduction."""
    if walks := plan.walks_of(scenario):
        yield from walks.smaller(scenario)
        return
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
    """Yield the steps without one block, for ever smaller blocks. If the block had a pause, also try LONG_PAUSE."""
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
