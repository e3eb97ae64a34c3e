"""Ways to extend any scenario, so that no pattern needs a twin with a longer fault or another leader."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random

from labrun.hunt.steps import EVERY_ROLE, FOLLOWER, Step
from labrun.labs.lab2.hunt.patterns import SNAPSHOT
from labrun.labs.lab2.hunt.phrases import NEW_LEADER, maybe, replies, requests, timeouts

Extension = Callable[[Random, Sequence[Step]], list[Step]]

METHODS = ("RequestVote", "AppendEntries", "InstallSnapshot")
REPAIRS = ("connect", "connect_all", "restart", "set_reliable", "stop_holding", "release", "lose")


def long_pause(rng: Random) -> Step:
    return Step("wait", pause=rng.choice([3000, 5500]))


def longer_fault(rng: Random, steps: Sequence[Step], repairs: Sequence[str] = REPAIRS) -> list[Step]:
    """An outage or a delay lasts for several seconds. The end of a scenario repairs all faults."""
    place = rng.choice([len(steps), *(n for n, step in enumerate(steps) if step.kind in repairs)])
    return [*steps[:place], long_pause(rng), *steps[place:]]


def earlier_leader(rng: Random, steps: Sequence[Step]) -> list[Step]:
    """One of the followers has led before."""
    return [Step("await_leader", beats=1.5), Step("disconnect"), NEW_LEADER, Step("connect_all", beats=2), *steps]


def later_leader(rng: Random, steps: Sequence[Step]) -> list[Step]:
    """The leader is cut off right after the held messages have arrived, before it can repair their harm."""
    if steps and steps[-1].kind == "release":
        steps = steps[:-1]
    change = Step("release", pause=5), Step("connect_all"), Step("disconnect"), NEW_LEADER
    return [*steps, Step("stop_holding"), *change, Step("start_commands", commands=rng.randint(1, 2), beats=1.25)]


def one_kind_of_request(rng: Random, steps: Sequence[Step]) -> list[Step]:
    """A follower gets requests of only one method. If its replies are held, the leader keeps repeating them."""
    repair = (
        Step("stop_holding"),
        Step("release"),
        Step("connect_all"),
        Step("await_leader", beats=3),
        Step("assign_roles"),
    )
    holds = [requests(EVERY_ROLE, FOLLOWER, method) for method in rng.sample(METHODS, len(METHODS) - 1)]
    return [
        *steps,
        *repair,
        *holds,
        *maybe(rng, replies(FOLLOWER)),
        Step("start_commands", commands=SNAPSHOT),
        timeouts(2.5),
    ]


EXTENSIONS: list[Extension] = [longer_fault, earlier_leader, later_leader, one_kind_of_request]
