"""Random scenarios, variants of an interesting scenario, and smaller variants of one that fails.

Each random scenario omits some kinds of steps (swarm testing). A bug that needs two crashes close together is then
found by scenarios that consist mostly of crashes. Other scenarios are built around a pattern (labrun.hunt.patterns).

`smaller` yields the greatest reductions first: fewer servers, then half of the steps, a quarter, and so on down to
single steps, and at last simpler single steps. The caller continues with the first variant that still fails, until none
does. This needs a fifth of the runs of Hypothesis, which does not know steps.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from dataclasses import replace
from random import Random

from labrun.hunt.patterns import EVERY_ROLE, Pattern, patterns_of
from labrun.hunt.scenario import Scenario, Step

SERVERS = (3, 3, 3, 3, 3, 4, 5, 5, 5, 7)
PAUSES = (0, 0, 0, 1, 3, 10, 30, 100, 300, 300, 600, 1000)  # ms
FIRST_PAUSES = (0, 300, 600, 1000, 1000, 1000)  # ms; there is usually a leader after one second
LOOK_SHARE, LOOK_PAUSE = 0.3, 300  # in this share of the scenarios, a `look` follows each pause of so many ms
MEAN_STEPS, MAX_STEPS = 8, 40
METHODS = ("", "", "", "RequestVote", "AppendEntries", "InstallSnapshot")  # of held messages
LONG_PAUSE = 1000  # ms, which replaces several pauses
MAX_BURST = {"2A": 0, "2B": 4, "2C": 4, "2D": 12, "3A": 0, "3B": 0}
"""The most commands of a burst. In 2D, services make a snapshot after every ten."""


_NETWORK = ("wait", "cut", "join", "join_all", "partition", "look", "lossy", "reorder", "calm")
_DELAYS = ("cast", "hold_requests", "hold_replies", "stop_holding", "release", "lose")
_COMMANDS = ("burst", "burst_everywhere", "trickle")
_CRASHES = ("crash", "restart", "bounce")

KINDS = {
    "2A": _NETWORK + _DELAYS,
    "2B": _NETWORK + _DELAYS + _COMMANDS,
    "2C": _NETWORK + _DELAYS + _COMMANDS + _CRASHES,
    "2D": _NETWORK + _DELAYS + _COMMANDS + _CRASHES + ("slow",),
    "3A": _NETWORK + _DELAYS + _CRASHES,  # clients send commands all the time
    "3B": _NETWORK + _DELAYS + _CRASHES,
}
"""The kinds of steps for each part of the lab."""


def generate(rng: Random, part: str) -> Scenario:
    """Return a scenario of random steps."""
    kinds = [kind for kind in KINDS[part] if rng.random() < 0.5] or list(KINDS[part])
    count = min(int(rng.expovariate(1 / MEAN_STEPS)) + 1, MAX_STEPS)
    steps = [Step("wait", pause=rng.choice(FIRST_PAUSES))]
    looks = rng.random() < LOOK_SHARE
    for _ in range(count):
        steps.append(_random_step(rng, rng.choice(kinds), part))
        if looks and steps[-1].pause >= LOOK_PAUSE:
            steps.append(Step("look"))
    return Scenario(part, rng.choice(SERVERS), tuple(steps))


def _random_step(rng: Random, kind: str, part: str) -> Step:
    step = Step(kind, rng.randrange(64), rng.randint(1, MAX_BURST[part] or 1), rng.choice(PAUSES))
    if kind not in ("hold_requests", "hold_replies"):
        return step
    senders, receivers = (rng.choice([EVERY_ROLE, EVERY_ROLE, 1, 2, 4, rng.randint(1, EVERY_ROLE)]) for _ in range(2))
    return Step(kind, pause=step.pause, roles=senders, receivers=receivers, method=rng.choice(METHODS))


def pattern_scenarios(rng: Random, part: str) -> Iterator[Scenario]:
    """Yield scenarios without end, in rounds that contain each pattern of the part. Every second round is varied."""
    patterns = patterns_of(part)
    for is_varied in itertools.cycle([False, True]):
        for pattern in rng.sample(patterns, len(patterns)):
            scenario = from_pattern(rng, pattern, part)
            yield vary(rng, scenario) if is_varied else scenario


def from_pattern(rng: Random, pattern: Pattern, part: str) -> Scenario:
    return Scenario(part, rng.choice(pattern.servers), (Step("wait", pause=1000), *_steps_of(rng, pattern, part)))


def _steps_of(rng: Random, pattern: Pattern, part: str) -> list[Step]:
    """Draw the steps of a pattern. Steps that the part does not have are replaced by their pauses."""
    steps = Step("cast"), *pattern.steps(rng)
    return [step if step.kind in KINDS[part] else Step("wait", pause=step.pause) for step in steps]


def vary(rng: Random, scenario: Scenario) -> Scenario:
    """Return a scenario with one to three changes: another step or pause, a step less, or a pattern at the end."""
    steps, part = list(scenario.steps), scenario.part
    for _ in range(rng.randint(1, 3)):
        change, place = rng.choice(["add", "add", "add", "pause", "remove", "pattern"]), rng.randint(0, len(steps))
        if change == "pattern":
            steps += _steps_of(rng, rng.choice(patterns_of(part)), part)
        elif change == "add" or place == len(steps):
            steps.insert(place, _random_step(rng, rng.choice(KINDS[part]), part))
        elif change == "pause":
            steps[place] = steps[place]._replace(pause=rng.choice(PAUSES))
        else:
            del steps[place]
    return replace(scenario, steps=tuple(steps[:MAX_STEPS]))


def smaller(scenario: Scenario) -> Iterator[Scenario]:
    """Yield scenarios that are smaller or simpler than this one, each by a single reduction."""
    for servers in (3, 5):
        if servers < scenario.servers:
            yield replace(scenario, servers=servers)
    steps = scenario.steps
    for kept in _fewer(steps):
        yield replace(scenario, steps=kept)
    for i, step in enumerate(steps):
        for simpler in _simpler(step):
            yield replace(scenario, steps=(*steps[:i], simpler, *steps[i + 1 :]))


def _fewer(steps: tuple[Step, ...]) -> Iterator[tuple[Step, ...]]:
    size = len(steps)
    while size:
        for start in range(len(steps) - size, -1, -size):  # later steps are needed less often
            before, after = steps[:start], steps[start + size :]
            yield before + after
            if before and any(step.pause for step in steps[start : start + size]) and before[-1].pause != LONG_PAUSE:
                yield (*before[:-1], before[-1]._replace(pause=LONG_PAUSE), *after)
        size //= 2


def _simpler(step: Step) -> Iterator[Step]:
    """Yield the pause of a step without the step, and the step with simpler values."""
    if step.kind != "wait":
        yield Step("wait", pause=step.pause)
    if step.pause:
        yield step._replace(pause=0)
    if step.target:
        yield step._replace(target=0)
    if step.commands > 1:
        yield step._replace(commands=1)
    if step.kind in ("burst_everywhere", "trickle"):
        yield step._replace(kind="burst")
    if step.kind == "partition" and not step.roles:
        yield step._replace(kind="cut", target=0)
