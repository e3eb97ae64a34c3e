"""Patterns for the boundaries of snapshots: one for each position just before, at and just after a snapshot's index.

labrun.hunt.situations.Boundary defines the positions. Each function here brings one of them to an offset from the
index, and draws the other details at random: which snapshot it is, how many entries follow it, and whether the follower
then restarts, times out or leads. Only part 2D has boundaries, because only its services make snapshots at known
indices.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable, Iterator
from random import Random

from labrun.hunt.plan import Pattern
from labrun.hunt.steps import EVERY_ROLE, FIFTH, FOLLOWER, LEADER, OTHER, Step, all_but
from labrun.labs.lab2.hunt.patterns import FIRST_SNAPSHOT, SECOND_SNAPSHOT
from labrun.labs.lab2.hunt.phrases import (
    NEW_LEADER,
    applied,
    beats,
    elect,
    hold_only,
    lose_held,
    maybe,
    replies,
    requests,
    stored,
    timed_out,
)
from labrun.labs.lab2.hunt.situations import Boundary, Position
from raft.config import SnapShotInterval

OFFSETS = (-1, 0, 1)
TAILS = (0, 0, 1, 3)  # entries in the leader's log after those that a boundary needs

NO_ENTRIES = requests(LEADER, FOLLOWER, "AppendEntries")  # so that the follower gets only snapshots
NO_ELECTION = requests(FOLLOWER)  # so that the follower deposes no leader


def _fill(at: int, roles: int = 0) -> Step:
    return Step("fill", roles=roles, at=at)


def _agree(at: int) -> Iterator[Step]:
    """All connected servers apply the entries up to an index, and not by way of a snapshot."""
    for index in range(FIRST_SNAPSHOT - 1, at, SnapShotInterval):
        yield from (_fill(index), stored(EVERY_ROLE))
    yield from (_fill(at), applied(EVERY_ROLE))


def _snapshot_arrives(rng: Random, index: int, *, needs_refusal: bool = True) -> Iterator[Step]:
    """Wait for the snapshot. A leader that advances nextIndex when it sends needs the follower's refusal first."""
    if needs_refusal and rng.random() < 0.5:
        yield from (applied(LEADER, index), *hold_only(NO_ELECTION))
    yield Step("await_snapshot", roles=FOLLOWER, at=index, pause=10)


def _diverge(agreed: int, end: int) -> Iterator[Step]:
    """Give FOLLOWER entries after `agreed` and up to `end` that no other server has. It is disconnected afterwards."""
    yield from _agree(agreed)
    yield from (Step("cut", roles=LEADER), _fill(end, LEADER), NEW_LEADER, Step("cast"))


def _use_follower(rng: Random) -> Iterator[Step]:
    """Make the follower show what it has kept: it restarts, asks for votes, gets the held messages, or leads."""
    yield Step("look")  # finds a deadlock, which a restart would end
    asks_for_votes = (requests(EVERY_ROLE, FOLLOWER), NO_ELECTION, timed_out(FOLLOWER))
    yield from maybe(rng, *asks_for_votes)
    restart = rng.choice(["first", "last", "never"])  # it shows mistakes in the saved state, and hides others
    if restart == "first":
        yield from (Step("bounce", roles=FOLLOWER), *maybe(rng, *asks_for_votes))
    yield from (Step("stop_holding"), Step(rng.choice(["release", "lose"]), beats=2))
    if rng.random() < 0.25:
        yield from (Step("await_leader"), stored(FOLLOWER), *elect(FOLLOWER), *lose_held())
    if restart == "last":
        yield Step("bounce", roles=FOLLOWER)


def log_end(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """The follower has entries that the leader does not know of, and then gets a snapshot."""
    agreed, end = index - rng.randint(2, 5), index + boundary.offset
    last = max(index, end) + rng.choice(TAILS)
    if boundary.conflicts:
        yield from _diverge(agreed, end)
        yield from (_fill(last), applied(LEADER), NO_ELECTION, NO_ENTRIES, Step("join_all"))
    else:
        yield from _agree(agreed)
        yield from (replies(EVERY_ROLE, LEADER), _fill(end), stored(FOLLOWER))
        yield from hold_only(NO_ELECTION, NO_ENTRIES, _fill(last))
    yield from _snapshot_arrives(rng, index, needs_refusal=boundary.offset < 0 and not boundary.conflicts)
    yield from _use_follower(rng)


def prev_log_index(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """The follower has a snapshot, and then gets entries that are late, repeated, or in conflict with its own."""
    prev = index + boundary.offset
    if boundary.conflicts:
        yield from _diverge(index, index + rng.randint(1, 4))
        if prev > index:  # the next leader begins at the end of its own log
            yield from (_fill(prev), applied(EVERY_ROLE), Step("bounce", roles=LEADER), NEW_LEADER, Step("cast"))
        yield from (_fill(prev + rng.randint(1, 3)), Step("join_all", beats=3))
    else:
        yield from _agree(prev)
        last = max(index, prev) + rng.choice(TAILS)
        if rng.random() < 0.5:
            yield from (NO_ELECTION, NO_ENTRIES, beats(1.1), _fill(last), beats(1.1), Step("stop_holding"))
            yield from (applied(FOLLOWER), _fill(last + rng.choice(TAILS)), applied(FOLLOWER))
            yield from (*maybe(rng, Step("bounce", roles=FOLLOWER)), Step("release", roles=LEADER, beats=1))
        else:  # the leader makes its snapshot late, and repeats the entries
            yield from (Step("hold_service", roles=LEADER, at=index), replies(FOLLOWER), _fill(last))
            yield from (applied(FOLLOWER), Step("stop_holding", beats=1.5))
    yield from _use_follower(rng)


def next_index(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """A follower returns to an idle leader with a snapshot: to the leader that it has left, or to a later one."""
    agreed = index + boundary.offset - 1
    if boundary.is_installed:
        yield Step("crash", roles=FIFTH)
    if boundary.conflicts:
        yield from _diverge(agreed, agreed + rng.randint(1, 4))
    else:
        yield from (*_agree(agreed), Step("crash", roles=FOLLOWER))
    yield from (_fill(max(index, agreed + boundary.conflicts) + rng.choice(TAILS)), applied(EVERY_ROLE))
    if boundary.is_installed:
        yield from (Step("restart", roles=FIFTH), applied(FIFTH), *elect(FIFTH), *lose_held())
    elif rng.random() < 0.6:
        yield from (Step("bounce", roles=rng.choice([LEADER, all_but(FOLLOWER)])), NEW_LEADER)
        yield from maybe(rng, Step("burst"), applied(EVERY_ROLE))  # the log ends in a later term than the snapshot
    yield from (Step("restart", roles=FOLLOWER), Step("join_all"), stored(FOLLOWER), beats(2))
    yield from _use_follower(rng)


def applier(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """The follower applies entries, and then gets a snapshot: a late copy, or one that the leader thinks it needs."""
    yield from _agree(index - rng.randint(2, 4))
    may_have_installed = boundary.offset > 0 or (boundary.offset == 0 and not boundary.is_busy)
    steps = _late_copy if may_have_installed and rng.random() < 0.5 else _first_copy
    yield from steps(rng, index, boundary)
    yield from _resume_service(rng)


def _first_copy(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """The leader makes its snapshot when the follower has applied entries, and misses the follower's replies."""
    ahead = rng.choice(TAILS) if boundary.is_busy and boundary.offset >= 0 else 0  # committed, and not yet applied
    position = index + boundary.offset
    yield from (NO_ENTRIES, Step("hold_service", roles=LEADER, at=index), _fill(position + ahead), applied(OTHER))
    yield from hold_only(NO_ELECTION)
    if boundary.offset >= 0:
        yield replies(FOLLOWER)
    yield from _apply_until(position, is_busy=boundary.is_busy)
    yield from (NO_ENTRIES, Step("release", roles=LEADER), _fill(index + rng.choice(TAILS)))
    yield from _snapshot_arrives(rng, index, needs_refusal=boundary.offset < 0)


def _late_copy(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """The follower installs the second copy of a snapshot and applies entries. Then the first copy arrives."""
    position = index + boundary.offset
    yield from (NO_ENTRIES, _fill(position), applied(LEADER))
    yield from hold_only(NO_ELECTION, requests(LEADER, FOLLOWER, "InstallSnapshot"), beats(2), Step("stop_holding"))
    yield from _apply_until(position, is_busy=boundary.is_busy)
    yield Step("release", roles=LEADER, pause=10)


def _apply_until(position: int, *, is_busy: bool) -> Iterator[Step]:
    if is_busy:
        yield Step("hold_service", roles=FOLLOWER, at=position)
    yield applied(FOLLOWER, position)


def lagging_applier(rng: Random, index: int, boundary: Boundary) -> Iterator[Step]:
    """The follower's service stops near its first snapshot, with more entries committed, until the second arrives."""
    position = FIRST_SNAPSHOT + boundary.offset
    yield from _agree(position - rng.randint(1, 3))
    yield Step("hold_service", roles=FOLLOWER, at=position)
    yield from (_fill(position + rng.choice([0, 1, 3, 4, 5])), applied(FOLLOWER, position), NO_ELECTION, NO_ENTRIES)
    yield _fill(SECOND_SNAPSHOT + rng.choice(TAILS))
    yield from _snapshot_arrives(rng, SECOND_SNAPSHOT)
    yield from _resume_service(rng)


def _resume_service(rng: Random) -> Iterator[Step]:
    """Let the follower's service continue, perhaps after the entries behind the snapshot have arrived."""
    yield from maybe(rng, Step("stop_holding", beats=1.5))
    yield Step("release", roles=FOLLOWER, beats=1)
    yield from _use_follower(rng)


STEPS: dict[Position, Callable[[Random, int, Boundary], Iterator[Step]]] = {
    "log end": log_end,
    "PrevLogIndex": prev_log_index,
    "nextIndex": next_index,
    "applier": applier,
    "lagging applier": lagging_applier,
}


def _all_boundaries() -> Iterator[Boundary]:
    for offset, either in itertools.product(OFFSETS, (False, True)):
        yield Boundary("log end", offset, conflicts=either)
        if offset >= 0 or not either:  # a leader that sends entries before a follower's snapshot has matched its log
            yield Boundary("PrevLogIndex", offset, conflicts=either)
        yield Boundary("nextIndex", offset, conflicts=either)
        yield Boundary("nextIndex", offset, conflicts=either, is_installed=True)
        yield Boundary("applier", offset, is_busy=either)
    for offset in OFFSETS:
        yield Boundary("lagging applier", offset, is_busy=True)


def _draw_steps(boundary: Boundary, rng: Random) -> Iterator[Step]:
    return STEPS[boundary.position](rng, rng.choice([FIRST_SNAPSHOT, SECOND_SNAPSHOT]), boundary)


def pattern_for(boundary: Boundary) -> Pattern:
    servers = 5 if boundary.is_installed else 3  # a majority commits while the follower and the next leader are away
    steps = functools.partial(_draw_steps, boundary)
    return Pattern(steps, (servers,), lambda seen: seen == boundary, str(boundary), is_sign_enough=True)


BOUNDARIES = [pattern_for(boundary) for boundary in _all_boundaries()]
