"""Random scenarios, variants of an interesting scenario, and smaller variants of one that fails.

Each random scenario omits some kinds of steps (swarm testing). A bug that needs two crashes close together is then
found by scenarios that consist mostly of crashes. Other scenarios are built around a pattern (patterns.py).

`smaller` yields the greatest reductions first: fewer servers, then half of the steps, a quarter, and so on down to
single steps, and at last simpler single steps. The caller continues with the first variant that still fails, until none
does. This needs a fifth of the runs of Hypothesis, which does not know steps.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from random import Random

from labrun.hunt.steps import EVERY_ROLE, WAIT, Scenario, Step
from labrun.labs.lab2.hunt.patterns import Pattern, patterns_of

SERVERS = (3, 3, 3, 3, 3, 4, 5, 5, 5, 7)
PAUSES = (
    *(Step("wait", pause=ms) for ms in (0, 0, 0, 1, 3, 10)),
    *(Step("wait", beats=beats) for beats in (0.25, 0.8, 2.5)),
    *(Step("wait", timeouts=timeouts) for timeouts in (0.4, 0.75, 1.25)),
)
FIRST_STEPS = (WAIT, Step("wait", timeouts=0.4), Step("wait", timeouts=0.75), *[Step("await_leader", beats=2)] * 3)
LOOK_SHARE = 0.3  # in this share of the scenarios, a `look` follows each pause of more than a heartbeat
MEAN_STEPS, MAX_STEPS = 8, 60
METHODS = ("", "", "", "RequestVote", "AppendEntries", "InstallSnapshot")  # of held messages
WAIT_BEATS = 1.5  # replace a wait for entries in a part whose scenarios send no commands
LONG_PAUSE = Step("wait", timeouts=1.25)  # replaces several pauses
MAX_BURST = {"2A": 0, "2B": 4, "2C": 4, "2D": 12, "3A": 0, "3B": 0}
"""The most commands of a burst. In 2D, services make a snapshot after every ten."""


_NETWORK = ("wait", "cut", "join", "join_all", "partition", "look", "lossy", "reorder", "calm", "await_leader")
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
"""The kinds of random steps for each part of the lab."""

_NEEDS = {"fill": "burst", "await_entry": "burst", "await_applied": "burst", "await_snapshot": "slow"}
_NEEDS |= {"hold_service": "slow", "await_election": "await_leader", "await_timeout": "await_leader"}
"""The kinds of steps that only patterns have. A part has each of them if it has the other kind."""


def generate(rng: Random, part: str) -> Scenario:
    """Return a scenario of random steps."""
    kinds = [kind for kind in KINDS[part] if rng.random() < 0.5] or list(KINDS[part])
    count = min(int(rng.expovariate(1 / MEAN_STEPS)) + 1, MAX_STEPS)
    steps = [rng.choice(FIRST_STEPS)]
    looks = rng.random() < LOOK_SHARE
    for _ in range(count):
        steps.append(_random_step(rng, rng.choice(kinds), part))
        if looks and (steps[-1].beats > 1 or steps[-1].timeouts):
            steps.append(Step("look"))
    return Scenario(part, rng.choice(SERVERS), tuple(steps))


def _random_step(rng: Random, kind: str, part: str) -> Step:
    step = Step(kind, rng.randrange(64), rng.randint(1, MAX_BURST[part] or 1)).with_pause_of(rng.choice(PAUSES))
    if kind not in ("hold_requests", "hold_replies"):
        return step
    senders, receivers = (rng.choice([EVERY_ROLE, EVERY_ROLE, 1, 2, 4, rng.randint(1, EVERY_ROLE)]) for _ in range(2))
    return Step(kind, roles=senders, receivers=receivers, method=rng.choice(METHODS)).with_pause_of(step)


def from_pattern(rng: Random, pattern: Pattern, part: str) -> Scenario:
    return Scenario(part, rng.choice(pattern.servers), tuple(_steps_of(rng, pattern, part)))


def _steps_of(rng: Random, pattern: Pattern, part: str) -> Iterator[Step]:
    """Draw the steps of a pattern. Steps that the part does not have are replaced by pauses."""
    for step in (Step("await_leader", beats=rng.choice([1.5, 3.2, 4])), Step("cast"), *pattern.steps(rng)):
        if _NEEDS.get(step.kind, step.kind) in KINDS[part]:
            yield step
        else:
            yield WAIT.with_pause_of(step)._replace(beats=step.beats + (WAIT_BEATS if step.awaits_a_state else 0))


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
            steps[place] = steps[place].with_pause_of(rng.choice(PAUSES))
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
    if step.kind in ("burst_everywhere", "trickle"):
        yield step._replace(kind="burst")
    if step.kind == "partition" and not step.roles:
        yield step._replace(kind="cut", target=0)
