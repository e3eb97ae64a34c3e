"""Short forms of the steps that patterns and boundaries use most."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from labrun.hunt.steps import EVERY_ROLE, FOLLOWER, LEADER, OTHER, Step, all_but
from labrun.labs.lab2.hunt.profile import PIPELINING

NEW_LEADER = Step("await_election", beats=2)
"""Wait for a new leader, and let it send its first heartbeats."""


def requests(senders: int, receivers: int = EVERY_ROLE, method: str = "") -> Step:
    """Hold these requests."""
    return Step("hold_requests", roles=senders, receivers=receivers, method=method)


def replies(senders: int, receivers: int = EVERY_ROLE, method: str = "") -> Step:
    """Hold these replies."""
    return Step("hold_replies", roles=senders, receivers=receivers, method=method)


NO_ENTRIES = requests(LEADER, FOLLOWER, "AppendEntries")
NO_SNAPSHOTS = requests(LEADER, FOLLOWER, "InstallSnapshot")
NO_ELECTION = requests(FOLLOWER)  # so that the follower deposes no leader


def fill(at: int, roles: int = 0) -> Step:
    """Send commands to the leader, or to these servers, until the log ends at an index."""
    return Step("fill", roles=roles, at=at)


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


def only_with(trait: str, *steps: Step) -> Iterator[Step]:
    """Leave these steps out if the solution lacks the trait."""
    return (step._replace(needs=trait) for step in steps)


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


def catch_snapshot(index: int) -> Iterator[Step]:
    """Make the leader send its snapshot to the follower, and hold it.

    Heartbeats pass meanwhile, because some leaders send a snapshot only when the follower has refused one.
    """
    yield from (applied(LEADER, index), *hold_only(NO_ELECTION, NO_SNAPSHOTS))
    yield Step("await_sent", roles=FOLLOWER, method="InstallSnapshot", at=index)


def deliver_snapshot(index: int) -> Iterator[Step]:
    """Bring the leader's snapshot to the follower, and hold the entries after it."""
    yield from (*catch_snapshot(index), *hold_only(NO_ELECTION, NO_ENTRIES))
    yield Step("release", roles=LEADER, method="InstallSnapshot")
    yield Step("await_snapshot", roles=FOLLOWER, at=index, pause=10)


def snapshot_behind_entries(index: int, end: int, last: int) -> Iterator[Step]:
    """Hold uncommitted entries up to `end` for the follower, and then a snapshot. The log grows up to `last`."""
    yield from (requests(LEADER, FOLLOWER), replies(OTHER), fill(end), Step("await_sent", roles=FOLLOWER, at=end))
    yield Step("disconnect", roles=FOLLOWER)  # so that no held request says that the entries are committed
    yield from (Step("stop_holding"), Step("release", roles=OTHER), fill(last), applied(LEADER, index))
    yield from (Step("connect", roles=FOLLOWER), *catch_snapshot(index))


def needless_snapshot(index: int, end: int, last: int) -> Iterator[Step]:
    """The follower acknowledges the entries up to `end`, and gets a snapshot before it knows that they are committed.

    A leader that must hear a refusal first sends this snapshot only while the entries are on their way. A leader that
    waits for its Calls sends it only after a lost reply.
    """
    entries_arrive = replies(FOLLOWER), Step("release", roles=LEADER, method="AppendEntries")
    if end >= index:
        yield from only_with(PIPELINING, *snapshot_behind_entries(index, end, last), *entries_arrive)
    yield from (replies(EVERY_ROLE, LEADER), fill(end), stored(FOLLOWER, end))
    yield from (*hold_only(NO_ELECTION, NO_ENTRIES), fill(last), *deliver_snapshot(index))
