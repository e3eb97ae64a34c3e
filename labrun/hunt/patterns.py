"""Patterns: sequences of steps that bring about a situation which random steps rarely do.

Each pattern begins in a cluster with a leader, and draws its details at random. Its steps name servers by their roles
(labrun.hunt.scenario). It does not know the solution's timeouts, so it brings its situation about only in some runs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random
from typing import NamedTuple

from labrun.hunt.scenario import Step

LEADER, FOLLOWER, OTHER = 1, 2, 4  # roles, at the beginning of a pattern
EVERY_ROLE = 127
ELECTION = 1200  # ms, in which a majority without a leader usually elects one
SNAPSHOT = 11  # so many commands make the services take a snapshot
FIRST_SNAPSHOT = 9  # the last index of their first one


def _all_but(roles: int) -> int:
    return EVERY_ROLE & ~roles


def _requests(senders: int, receivers: int = EVERY_ROLE, method: str = "", pause: int = 0) -> Step:
    return Step("hold_requests", pause=pause, roles=senders, receivers=receivers, method=method)


def _replies(senders: int, receivers: int = EVERY_ROLE, method: str = "", pause: int = 0) -> Step:
    return Step("hold_replies", pause=pause, roles=senders, receivers=receivers, method=method)


def _maybe(rng: Random, *steps: Step) -> tuple[Step, ...]:
    return steps if rng.random() < 0.5 else ()


def _hold_only(*holds: Step) -> Iterator[Step]:
    """Hold these messages from now on, in place of the earlier kinds."""
    yield Step("stop_holding")
    yield from holds


def _lose_held(pause: int = 0) -> Iterator[Step]:
    """Lose the held messages, and let new ones pass."""
    yield Step("stop_holding")
    yield Step("lose", pause=pause)


def late_votes(rng: Random) -> Iterator[Step]:
    """Votes arrive when their candidate is in a later term."""
    yield _replies(EVERY_ROLE, method="RequestVote")
    yield Step("cut", pause=rng.choice([800, 1500]))
    yield _requests(EVERY_ROLE, pause=rng.choice([400, 800]))
    yield Step("release", roles=rng.choice([LEADER, FOLLOWER, OTHER]), pause=100)


def rival_candidates(rng: Random) -> Iterator[Step]:
    """The requests of candidates arrive one candidate after another, and servers restart in between."""
    yield _requests(EVERY_ROLE, pause=rng.choice([800, 800, 1500]))
    for role in rng.sample([FOLLOWER, OTHER], 2):
        yield from _maybe(rng, Step("bounce", roles=rng.choice([LEADER, _all_but(role)])))
        yield Step("release", roles=role, pause=10)


def silent_winner(rng: Random) -> Iterator[Step]:
    """Servers vote, and then hear nothing from the winner."""
    yield _requests(EVERY_ROLE, method="AppendEntries", pause=rng.choice([2000, 3000]))


def power_cut(rng: Random) -> Iterator[Step]:
    """All servers restart at once, so that a service has only what it has saved."""
    yield Step("wait", pause=rng.choice([300, 1000]))
    yield Step("bounce", roles=EVERY_ROLE, pause=ELECTION)


def old_leader(rng: Random) -> Iterator[Step]:
    """The requests of a leader arrive after the next election, perhaps at servers that have restarted."""
    yield from _maybe(rng, Step("cut", roles=FOLLOWER), Step("burst", commands=SNAPSHOT, pause=200))
    yield _requests(LEADER)
    yield from _maybe(rng, _requests(EVERY_ROLE, OTHER, "RequestVote"), _requests(OTHER))
    yield Step("join_all")
    yield Step("burst", commands=rng.randint(1, 3), pause=ELECTION)
    yield Step("burst", commands=rng.choice([0, 1, SNAPSHOT]), pause=rng.choice([100, 600]))
    yield Step("stop_holding", pause=rng.choice([0, 500]))
    yield from _maybe(rng, Step("bounce", roles=rng.choice([FOLLOWER, OTHER, EVERY_ROLE])))
    yield Step("release", roles=LEADER, pause=50)
    yield Step("look", pause=300)


def next_leader(rng: Random) -> Iterator[Step]:
    """A follower catches up, becomes the leader, and then gets the entries or snapshots that were held for it."""
    yield _requests(LEADER, FOLLOWER)
    yield Step("burst", commands=rng.choice([1, SNAPSHOT, SNAPSHOT]), pause=200)
    yield Step("stop_holding", pause=300)
    yield _requests(LEADER, method="AppendEntries")
    yield _requests(OTHER, pause=1500)
    yield Step("stop_holding", pause=300)
    yield Step("release", roles=LEADER, pause=50)
    yield Step("look")


def outdated_leader(rng: Random) -> Iterator[Step]:
    """A server that is many terms ahead gets the requests of a leader, whose followers do not know these terms."""
    yield from _run_ahead(commands=rng.choice([0, SNAPSHOT, SNAPSHOT]))
    if rng.random() < 0.8:
        yield _replies(FOLLOWER)
    yield Step("wait", pause=3500)
    yield Step("look")


def outdated_candidates(rng: Random) -> Iterator[Step]:
    """A server that is many terms ahead gets the requests of candidates that hear nothing."""
    yield from _run_ahead(commands=0)
    yield _replies(FOLLOWER)
    yield _requests(LEADER)
    yield _requests(EVERY_ROLE, _all_but(FOLLOWER))
    yield Step("bounce", roles=LEADER, pause=900)
    yield Step("lose", pause=3500)  # the follower's last Calls end when the candidates have begun


def _run_ahead(commands: int) -> Iterator[Step]:
    """A follower holds many elections alone. Afterwards, its requests are still held."""
    yield _requests(FOLLOWER)
    yield _requests(EVERY_ROLE, FOLLOWER)
    yield Step("burst", commands=commands, pause=6000)
    yield Step("stop_holding")
    yield _requests(FOLLOWER)
    yield Step("lose")


def server_far_behind(rng: Random) -> Iterator[Step]:
    """A restarted server can learn the newer terms only from replies."""
    yield _requests(EVERY_ROLE, pause=2500)
    yield Step("bounce", roles=LEADER)
    yield Step("stop_holding")
    yield _requests(_all_but(LEADER), pause=1700)


def lagging_follower(rng: Random) -> Iterator[Step]:
    """Entries and snapshots for a follower overtake each other, or their replies do, or some of them are lost."""
    holds = [
        _requests(LEADER, FOLLOWER),
        _requests(LEADER, FOLLOWER, "AppendEntries"),
        _requests(LEADER, FOLLOWER, "InstallSnapshot"),
        _replies(FOLLOWER),
        _replies(FOLLOWER, method="AppendEntries"),
    ]
    yield from _maybe(rng, _requests(FOLLOWER))  # so that it deposes no leader
    yield from _maybe(rng, Step("burst", commands=rng.randint(1, SNAPSHOT), pause=150))
    for _ in range(rng.randint(1, 3)):
        yield from rng.sample(holds, rng.randint(1, 2))
        yield Step("burst", commands=rng.choice([2, SNAPSHOT, SNAPSHOT]), pause=rng.choice([30, 150, 300, 1000]))
        yield Step("stop_holding", pause=rng.choice([0, 150, 300]))
    yield Step(rng.choice(["release", "release", "lose"]), pause=100)
    yield from _maybe(rng, Step("bounce", roles=FOLLOWER, pause=100))


def two_snapshots(rng: Random) -> Iterator[Step]:
    """Two snapshots and the entries before them reach a follower in any order."""
    yield _requests(FOLLOWER)
    yield _requests(LEADER, FOLLOWER)
    for _ in range(2):
        yield Step("burst", commands=SNAPSHOT, pause=150)
    yield from _maybe(rng, Step("slow", roles=FOLLOWER))
    yield Step("release", roles=LEADER, pause=150)


def late_acknowledgement(rng: Random) -> Iterator[Step]:
    """A follower gets a snapshot that covers only some of the entries which it has acknowledged."""
    yield _replies(EVERY_ROLE, LEADER)
    yield Step("burst", commands=rng.randint(SNAPSHOT, 15), pause=150)
    yield _requests(LEADER, FOLLOWER, "AppendEntries")
    yield Step("release", roles=OTHER, pause=200)


def late_entries(rng: Random) -> Iterator[Step]:
    """A follower catches up, and then gets an old snapshot, and later entries with an old LeaderCommit."""
    yield _replies(EVERY_ROLE, LEADER)
    yield Step("burst", commands=SNAPSHOT, pause=130)
    yield _requests(LEADER)
    yield Step("burst", commands=rng.randint(1, 3), pause=130)
    yield Step("release", roles=OTHER, pause=130)  # the leader commits only the first burst
    yield from _hold_only(_requests(LEADER, OTHER), _replies(FOLLOWER, method="AppendEntries", pause=130))
    yield Step("release", roles=LEADER, pause=150)


def only_a_snapshot(rng: Random) -> Iterator[Step]:
    """A follower catches up by a snapshot that no entry follows."""
    yield _requests(LEADER, FOLLOWER)
    yield Step("burst", commands=FIRST_SNAPSHOT, pause=rng.choice([150, 250]))
    yield from _lose_held(pause=2000)


def refused_snapshot(rng: Random) -> Iterator[Step]:
    """A follower refuses a snapshot of an older term, and the refusal arrives when its sender leads again."""
    yield _requests(LEADER, FOLLOWER)
    yield Step("burst", commands=SNAPSHOT, pause=200)
    yield from _lose_held()
    yield _requests(LEADER, FOLLOWER, "InstallSnapshot", pause=250)
    yield from (_requests(OTHER), _replies(FOLLOWER), _requests(LEADER, FOLLOWER, pause=900))
    yield Step("release", roles=LEADER, pause=50)
    yield from _hold_only(_requests(OTHER), _replies(FOLLOWER), _requests(LEADER, FOLLOWER, "InstallSnapshot"))
    yield Step("wait", pause=rng.choice([1200, 2000]))
    yield Step("release", roles=FOLLOWER, pause=50)
    yield from _lose_held()


def busy_service(rng: Random) -> Iterator[Step]:
    """A snapshot arrives while the follower's service is still busy with older entries."""
    yield Step("slow", roles=FOLLOWER)
    yield Step("burst", commands=rng.choice([8, SNAPSHOT, 17]), pause=rng.choice([150, 250]))
    yield _requests(LEADER, FOLLOWER, "AppendEntries")
    yield Step("burst", commands=SNAPSHOT, pause=rng.choice([300, 450, 600]))
    yield Step("stop_holding")
    yield from _maybe(rng, Step("bounce", roles=FOLLOWER))


def conflicting_log(rng: Random) -> Iterator[Step]:
    """A deposed leader with a long log returns, gets only some kinds of messages, and times out first."""
    yield Step("cut", roles=LEADER)
    yield Step("burst", roles=LEADER, commands=rng.choice([3, 15, 15]), pause=ELECTION)
    yield Step("burst", commands=rng.choice([2, SNAPSHOT, SNAPSHOT]), pause=200)
    yield rng.choice([_requests(EVERY_ROLE, LEADER, "AppendEntries"), _replies(LEADER)])
    yield _requests(LEADER)
    yield Step("join_all", pause=rng.choice([300, 1200, 1200]))
    yield Step("stop_holding")
    yield from _maybe(rng, Step("cut", pause=ELECTION))


def snapshot_over_conflict(rng: Random) -> Iterator[Step]:
    """A deposed leader with a long log refuses entries, gets only a snapshot, and times out."""
    yield from (_requests(LEADER), _requests(EVERY_ROLE, LEADER))
    yield Step("burst", roles=LEADER, commands=15, pause=ELECTION)
    yield Step("burst", commands=SNAPSHOT, pause=200)
    yield from _lose_held()
    yield from (_requests(LEADER), _replies(LEADER, pause=150))
    yield from _hold_only(_requests(LEADER), _requests(EVERY_ROLE, LEADER, "AppendEntries"))
    yield Step("release", roles=LEADER, pause=rng.choice([1200, 2000]))


def conflict_after_snapshot(rng: Random) -> Iterator[Step]:
    """A leader backs up through a conflict that reaches back to a snapshot."""
    yield from _late_refusal(before=SNAPSHOT, between=SNAPSHOT)


def snapshot_after_conflict(rng: Random) -> Iterator[Step]:
    """A leader gets a refusal when a snapshot has replaced the entries in conflict."""
    between = rng.randint(1, 3)
    yield from _late_refusal(before=0, between=between)
    yield Step("burst", commands=rng.choice([10, 20]) - between, pause=rng.choice([10, 60]))


def _late_refusal(before: int, between: int) -> Iterator[Step]:
    """The first leader returns with a conflicting log to the third one, and its refusals are held.

    The first leader commits `before` commands, and the second one `between`.
    """
    yield Step("burst", commands=before, pause=150)
    yield Step("cut", roles=LEADER)
    yield Step("burst", roles=LEADER, commands=15, pause=ELECTION)
    yield Step("burst", commands=between, pause=200)
    yield Step("bounce", pause=ELECTION)  # the next leader begins at the end of its own log
    yield _replies(LEADER)
    yield Step("join_all", pause=150)


def forgotten_term(rng: Random) -> Iterator[Step]:
    """A server learns a term without voting in it, restarts, and then gets the requests of older terms."""
    yield _requests(EVERY_ROLE)
    yield Step("burst", pause=rng.choice([2500, 3500]))
    yield Step("release", roles=FOLLOWER, pause=10)
    yield Step("bounce", roles=LEADER)
    yield Step("release", roles=OTHER, pause=10)


def two_lost_leaders(rng: Random) -> Iterator[Step]:
    """Two leaders in a row append entries that reach nobody, and then the first one returns (Figure 8)."""
    yield Step("burst", commands=rng.choice([0, SNAPSHOT]), pause=150)
    yield Step("cut", roles=LEADER)
    yield Step("burst", roles=LEADER, commands=rng.randint(1, 4), pause=ELECTION)
    yield Step("cut")
    yield Step("burst", commands=rng.randint(1, 5))
    yield Step("join", roles=LEADER, pause=1500)
    yield from _maybe(rng, Step("cut", roles=LEADER), Step("join", roles=_all_but(LEADER), pause=1500))
    yield from _maybe(rng, Step("burst_everywhere", pause=150))


def figure_8(rng: Random) -> Iterator[Step]:
    """A leader brings entries of its earlier term to a majority, and the next leader replaces them (Figure 8)."""
    for commands in (rng.randint(2, 4), 1):
        # The leader reaches nobody and hears no successor. So it gets ahead in terms, and wins once it is heard.
        yield from (_requests(LEADER), _requests(EVERY_ROLE, LEADER, "AppendEntries"))
        yield Step("burst", roles=LEADER, commands=commands, pause=2000)
        yield from _lose_held()
        yield Step("cast")
    yield _requests(EVERY_ROLE, FOLLOWER, "AppendEntries", pause=ELECTION)
    yield from _maybe(rng, Step("stop_holding", pause=300))
    yield Step("burst_everywhere", pause=150)


def minority(rng: Random) -> Iterator[Step]:
    """A leader commits an entry, and then reaches only one follower, which has not heard of this."""
    yield from _maybe(rng, _requests(LEADER, FOLLOWER))
    yield Step("burst", pause=rng.choice([3, 30, 150]))
    yield Step("partition", roles=LEADER | FOLLOWER)
    yield Step("burst", commands=2)
    yield Step("stop_holding", pause=ELECTION)
    yield Step("burst", commands=2, pause=300)


def returning_leader(rng: Random) -> Iterator[Step]:
    """A leader loses entries that one follower has acknowledged, and then leads again, with a shorter log."""
    yield Step("partition", roles=LEADER | FOLLOWER)
    yield from _maybe(rng, _replies(FOLLOWER, LEADER))
    yield Step("burst", commands=rng.randint(2, 4), pause=150)
    yield Step("stop_holding")
    yield Step("cut", roles=FOLLOWER, pause=ELECTION)
    yield Step("burst")
    yield Step("partition", roles=FOLLOWER, pause=300)
    yield _requests(_all_but(LEADER), pause=rng.choice([1200, 2000]))
    yield Step("partition", roles=LEADER | OTHER)
    yield Step("burst", roles=LEADER, pause=150)
    yield Step("release", roles=FOLLOWER, pause=300)
    yield Step("burst", roles=LEADER, pause=150)


class Pattern(NamedTuple):
    steps: Callable[[Random], Iterator[Step]]
    servers: tuple[int, ...]  # the sizes of clusters to choose from
    parts: str  # those that have the steps which it needs


PATTERNS = (
    Pattern(late_votes, (3,), "2A 2B 2C 2D"),
    Pattern(rival_candidates, (3,), "2A 2B 2C 2D"),
    Pattern(rival_candidates, (3,), "2C 2D"),
    Pattern(silent_winner, (3,), "2A 2B 2C 2D"),
    Pattern(old_leader, (3, 3, 5), "2A 2B 2C 2D 3A 3B"),
    Pattern(next_leader, (3,), "2A 2B 2C 2D 3A 3B"),
    Pattern(outdated_leader, (3,), "2A 2B 2C 2D"),
    Pattern(outdated_candidates, (5,), "2A 2C"),
    Pattern(server_far_behind, (3,), "2C 2D"),
    Pattern(lagging_follower, (3,), "2B 2C 2D 3A 3B"),
    *[Pattern(lagging_follower, (3,), "2D 3B")] * 2,
    Pattern(two_snapshots, (3,), "2D 3B"),
    *[Pattern(power_cut, (3,), "3A 3B")] * 2,
    Pattern(busy_service, (3,), "2D"),
    Pattern(late_acknowledgement, (3,), "2D"),
    Pattern(late_entries, (3,), "2D"),
    Pattern(only_a_snapshot, (3,), "2D"),
    Pattern(refused_snapshot, (3,), "2D"),
    Pattern(snapshot_over_conflict, (3,), "2D"),
    Pattern(conflict_after_snapshot, (3,), "2D"),
    Pattern(snapshot_after_conflict, (3,), "2D"),
    Pattern(forgotten_term, (3,), "2C 2D"),
    Pattern(two_lost_leaders, (3,), "2B 2C 2D"),
    Pattern(conflicting_log, (3,), "2B 2C 2D 3A 3B"),
    Pattern(figure_8, (5,), "2B 2C 2D"),
    Pattern(minority, (4, 5, 5), "2B 2C 2D 3A 3B"),
    Pattern(returning_leader, (5,), "2B 2C 2D"),
)
"""A pattern is listed again for the parts in which it has more to find."""


def patterns_of(part: str) -> list[Pattern]:
    return [pattern for pattern in PATTERNS if part in pattern.parts]
