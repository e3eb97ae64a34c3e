"""Ways to extend any scenario of part 4B, like those of lab 2 (labrun.labs.lab2.hunt.extensions)."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from random import Random

from labrun.hunt.steps import Step
from labrun.labs.lab2.hunt.extensions import Extension, long_pause, longer_fault
from labrun.labs.lab2.hunt.phrases import replies, requests
from labrun.labs.lab4.hunt.interpreter import EVERY_GROUP, GROUPS
from labrun.labs.lab4.hunt.patterns import ELECTION, RELEASE, STOP

CHANGES = ("join", "leave", "move")
REPAIRS = ("start", "connect_all", "set_reliable", "stop_holding", "release", "lose")


def _first_transfer(steps: Sequence[Step]) -> tuple[int, list[int]]:
    """Return the place of the change that follows the first Join, and the groups of both."""
    changes = [n for n, step in enumerate(steps) if step.kind in CHANGES][:2]
    groups = [group for group in GROUPS if any(steps[n].roles & group for n in changes)]
    return (changes[1], groups) if len(changes) > 1 else (len(steps), list(GROUPS))


def long_outage(rng: Random, steps: Sequence[Step]) -> list[Step]:
    """An old or a new owner is down for several seconds of a transfer."""
    place, groups = _first_transfer(steps)
    crash = Step("crash", roles=rng.choice(groups))
    holds = [step for step in steps[:place] if step.kind.startswith("hold")]  # they go on after the outage
    outage = STOP, crash, *steps[place : place + 1], long_pause(rng), *holds, crash._replace(kind="start")
    return [*steps[:place], *outage, *steps[place + 1 :]]


def earlier_leaders(rng: Random, steps: Sequence[Step]) -> list[Step]:
    place, _ = _first_transfer(steps)
    change = Step("partition_leader", roles=EVERY_GROUP), ELECTION, Step("connect_all", roles=EVERY_GROUP)
    return [*steps[:place], *change, *steps[place:]]


def later_leaders(rng: Random, steps: Sequence[Step]) -> list[Step]:
    return [*steps, STOP, RELEASE._replace(pause=5), Step("partition_leader", roles=EVERY_GROUP), ELECTION]


def one_kind_of_message(rng: Random, steps: Sequence[Step]) -> list[Step]:
    """During a transfer, a group gets only requests or only replies from the other groups."""
    place, groups = _first_transfer(steps)
    group, hold = rng.choice(groups), rng.choice([requests, replies])
    return [*steps[:place], *(hold(other, group) for other in GROUPS if other != group), *steps[place:]]


EXTENSIONS: list[Extension] = [
    *[long_outage] * 3,
    partial(longer_fault, repairs=REPAIRS),
    earlier_leaders,
    later_leaders,
    one_kind_of_message,
]
