"""Short forms of the steps that patterns and boundaries use most."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from labrun.hunt.steps import EVERY_ROLE, Step, all_but

NEW_LEADER = Step("await_election", beats=2)
"""Wait for a new leader, and let it send its first heartbeats."""


def requests(senders: int, receivers: int = EVERY_ROLE, method: str = "") -> Step:
    """Hold these requests."""
    return Step("hold_requests", roles=senders, receivers=receivers, method=method)


def replies(senders: int, receivers: int = EVERY_ROLE, method: str = "") -> Step:
    """Hold these replies."""
    return Step("hold_replies", roles=senders, receivers=receivers, method=method)


def beats(count: float) -> Step:
    """Pause for some of the solution's heartbeats."""
    return Step("wait", beats=count)


def timeouts(count: float) -> Step:
    """Pause for some of the solution's longest election timeouts."""
    return Step("wait", timeouts=count)


def timed_out(roles: int) -> Step:
    """Wait until each of these servers starts an election."""
    return Step("await_timeout", roles=roles)


def stored(roles: int, at: int = 0) -> Step:
    """Wait until these servers have the entry at an index, or else the leader's last one."""
    return Step("await_entry", roles=roles, at=at)


def applied(roles: int, at: int = 0) -> Step:
    """Wait until these servers have applied the entry at an index, or else the leader's last one."""
    return Step("await_applied", roles=roles, at=at)


def maybe(rng: Random, *steps: Step) -> tuple[Step, ...]:
    return steps if rng.random() < 0.5 else ()


def hold_only(*holds: Step) -> Iterator[Step]:
    """Hold these messages from now on, in place of the earlier kinds."""
    yield Step("stop_holding")
    yield from holds


def lose_held() -> Iterator[Step]:
    """Lose the held messages, and let new ones pass."""
    yield Step("stop_holding")
    yield Step("lose")


def elect(role: int) -> Iterator[Step]:
    """Make a follower with a complete log the leader: it times out first, and the others' requests stay held."""
    yield from (requests(all_but(role), role), timed_out(role))
    yield from (requests(all_but(role)), Step("await_leader", roles=role))
