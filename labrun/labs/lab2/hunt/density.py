"""Make a random scenario long and dense, so that rare coincidences happen without a pattern that aims at them.

A short scenario has one or two faults, and a few commands. In a dense one, commands flow all the time, each service has
its own snapshot interval, and a fault follows about every tenth of a second. Most faults leave the servers connected,
and lose or delay only one direction, or one kind of message. So leaders change often, old leaders keep accepting
commands, and the cluster still makes progress. The shares and lengths here are guesses.

These steps name servers by their roles at the time of the step, so a step keeps its meaning when shrinking removes
earlier ones.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from random import Random

from labrun.hunt.activity import Activity
from labrun.hunt.steps import EVERY_ROLE, LEADER, WAIT, Step, all_but
from labrun.labs.lab2.hunt.interpreter import CRASHES_AT_EVENTS

INTERVALS = (1, 2, 3, 5, 8, 1000)  # entries between two snapshots
COMMAND_INTERVALS = (50, 100, 200, 400)  # ms
PACES = (0.06, 0.2, 0.2, 0.5)  # election timeouts: the mean pause after a fault
DELAYS = (0.5, 2.5, 6)  # election timeouts. A message is delayed for a random part of this time
LEADER_SHARE = 0.6  # of the faults. The others hit any server
ONE_KIND_SHARE = 0.4  # of the faults of messages
DROP_SHARE = 0.4  # of the faults of messages. The others delay them
EVENT_WAIT = 1.0  # election timeouts for which a crash waits for its event
STALL_SHARE = 0.7  # of the scenarios
LASTING_SHARE = 0.3  # of the scenarios


Route = tuple[str, int, int]
"""The "requests" or the "replies", with the roles of their senders and receivers."""


def disturb(rng: Random, routes: Sequence[Route], kinds: Sequence[str] = ()) -> Iterator[Step]:
    """Yield steps that lose or delay the messages on some routes: all, or those of one of the kinds."""
    method = rng.choice(kinds) if kinds and rng.random() < ONE_KIND_SHARE else ""
    verb, length = ("drop", 0.0) if rng.random() < DROP_SHARE else ("delay", rng.choice(DELAYS))
    for messages, senders, receivers in routes:
        yield Step(f"{verb}_{messages}", roles=senders, receivers=receivers, method=method, length=length)


def crash_at_event(rng: Random) -> Step:
    """Return a step that crashes a server at its `at`-th event. With a `target`, the server lives a little longer."""
    kind = rng.choice(["crash_in_save", "crash_in_shrinking_save", *["crash_after_commit"] * 2, "crash_after_reply"])
    if kind == "crash_in_shrinking_save":  # these are rare: a log is cut, or a snapshot replaces it
        return Step(kind, at=1, length=EVENT_WAIT)
    return Step(kind, target=rng.choice([0, 1, 1]), at=rng.choice([1, 2, 2, 3]), length=EVENT_WAIT)


class DenseSteps:
    """Draws the steps for one scenario."""

    def __init__(self, rng: Random, activity: Activity, servers: int) -> None:
        self._rng = rng
        self._activity = activity
        self._roles = [1 << role for role in range(servers)]
        self._has_stalls = rng.random() < STALL_SHARE

    def around(self, steps: Sequence[Step], timeouts: float) -> Iterator[Step]:
        """Yield steps that take about so many election timeouts, with the given `steps` among them."""
        rng = self._rng
        given = iter(steps)
        weights = {
            self._isolate: 1,
            self._disturb_link: 1.5,
            self._disturb_all: 0.5,
            self._split: 0.7,
            self._mend: 1.2,
            self._depose_leader: 1.5,
            self._restart: 0.7,
            self._crash_at_event: 1.5,
            self._slow_service: 0.3,
            self._change_stalls: 0.3,
            lambda: itertools.islice(given, 1): 1,  # the next one of the given steps
        }
        # Each scenario omits some kinds of faults, and has three times as many of others. But each deposes leaders.
        shares = [weight * rng.choice([0, 1, 1, 3]) for weight in weights.values()]
        faults = [*weights, self._depose_leader]
        pace = rng.choice(PACES)
        yield from self._beginning()
        while timeouts > 0:
            (fault,) = rng.choices(faults, [*shares, 0.5])
            *first, last = list(fault()) or [WAIT]
            for step in (*first, last._replace(timeouts=round(rng.expovariate(1 / pace), 2))):
                timeouts -= step.timeouts + (1 if step.awaits_a_state or step.kind in CRASHES_AT_EVENTS else 0)
                yield step
        if rng.random() < LASTING_SHARE:
            yield from self._lasting_fault()

    def _beginning(self) -> Iterator[Step]:
        for role in self._roles:
            yield Step("snapshot_every", roles=role, at=self._rng.choice(INTERVALS))
        if self._has_stalls:
            yield from self._activity.random_stalls(self._rng)
        yield Step("start_random_commands", at=self._rng.choice(COMMAND_INTERVALS))
        yield Step("await_leader")

    def _lasting_fault(self) -> Iterator[Step]:
        yield from (Step("stop_holding"), Step("connect_all"), Step("await_leader", beats=2))
        yield Step(self._rng.choice(["disconnect", "disconnect", "crash"]), self._rng.choice([0, 0, 1]), beats=2)
        yield Step("check_majority")

    def _someone(self) -> int:
        return LEADER if self._rng.random() < LEADER_SHARE else self._rng.choice(self._roles)

    def _isolate(self) -> Iterator[Step]:
        """Disturb a server's messages with all of its peers, or all but one."""
        server = self._someone()
        peers = all_but(server | self._rng.choice([0, 0, self._rng.choice(self._roles)]))
        outgoing = "requests", server, peers
        incoming = "requests", peers, server
        replies = "replies", peers, server
        routes = self._rng.choice([[outgoing, incoming], [outgoing, incoming], [outgoing], [incoming], [replies]])
        yield from disturb(self._rng, routes, self._activity.kinds_of_messages())

    def _disturb_link(self) -> Iterator[Step]:
        server = self._someone()
        peer = self._rng.choice([role for role in self._roles if role != server])
        route = self._rng.choice([("requests", server, peer), ("replies", peer, server)])
        yield from disturb(self._rng, [route], self._activity.kinds_of_messages())

    def _disturb_all(self) -> Iterator[Step]:
        """Disturb the requests or the replies between all servers, so that elections fail and overlap."""
        route = self._rng.choice(["requests", "replies"]), EVERY_ROLE, EVERY_ROLE
        yield from disturb(self._rng, [route], self._activity.kinds_of_messages())

    def _split(self) -> Iterator[Step]:
        """Put other servers together than before, so that a leader or a candidate reaches a part of its peers."""
        side = sum(self._rng.sample(self._roles, len(self._roles) // 2))
        yield Step("stop_holding")
        yield from disturb(self._rng, [("requests", side, all_but(side)), ("requests", all_but(side), side)])
        yield Step("await_election", length=1)

    def _mend(self) -> Iterator[Step]:
        yield from (Step("stop_holding"), Step("connect_all"), Step("restart"))

    def _depose_leader(self) -> Iterator[Step]:
        """End the earlier faults, and keep the leader's requests from its followers until one of them leads."""
        outgoing = "requests", LEADER, all_but(LEADER)
        incoming = "requests", all_but(LEADER), LEADER
        yield from self._mend()
        yield from disturb(self._rng, self._rng.choice([[outgoing], [outgoing, incoming]]))
        yield Step("await_election", length=2)

    def _restart(self) -> Iterator[Step]:
        yield Step(
            "crash_and_restart", 0 if self._rng.random() < LEADER_SHARE else self._rng.randrange(len(self._roles))
        )

    def _crash_at_event(self) -> Iterator[Step]:
        """With late replies, a leader repeats entries, and commits several at once."""
        if self._rng.random() < 0.5:
            yield from (*self._mend(), Step("delay_replies", roles=all_but(LEADER), receivers=LEADER, length=0.5))
        yield crash_at_event(self._rng)._replace(roles=EVERY_ROLE, receivers=EVERY_ROLE)

    def _slow_service(self) -> Iterator[Step]:
        yield Step("slow_services", self._rng.randrange(len(self._roles)))

    def _change_stalls(self) -> Iterator[Step]:
        if self._has_stalls:
            yield from (Step("stop_stalls"), *self._activity.random_stalls(self._rng))
