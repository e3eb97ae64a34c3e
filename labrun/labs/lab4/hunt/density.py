"""Dense scenarios of part 4B, in which one or two shards move back and forth between two groups.

Most mistakes of a sharded service need several faults around one transfer, or one stall at the right moment of many. So
the third group stays down, the clients use only the moving shards and one that stays, and each transfer meets faults.

Some scenarios have no clients for most of their time, because any request adds an entry to a group's log, and may so
repair a group that is stuck. A later fault may repair it, too. So a scenario skips to its end if the groups still call
each other long after the faults of a round. The shares and lengths here are guesses.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random

from kvraft._harness.scenarios.walk import MIN_CHECKED_LIMIT
from labrun.hunt.activity import Activity
from labrun.hunt.steps import Step
from labrun.labs.lab2.hunt.density import EVENT_WAIT, crash_at_event, disturb
from labrun.labs.lab2.hunt.phrases import maybe, replies, requests
from labrun.labs.lab4.hunt.interpreter import CLIENTS, CONTROLLER, GROUPS, LEADER_ONLY
from labrun.labs.lab4.hunt.patterns import ANSWERED, ELECTION, LIMITS, LOSE, NEWS, RELEASE, STOP
from shardkv.api import NShards

ROUNDS = 7  # each has one transfer, or a few in a row
QUIET_SHARE = 0.35  # of the scenarios: their clients pause after the first writes
STALL_SHARE = 0.4  # of the scenarios
WHOLE_GROUP_SHARE = 0.15  # of the rounds: a group leaves and joins again
OUTAGE = Step("wait", pause=2000)  # in which the clients write more than a log may hold

Fault = Callable[[], Iterator[Step]]


class TransferSteps:
    """Draws the steps for one scenario. In each round, a shard moves from the group `_old` to the group `_new`."""

    def __init__(self, rng: Random, activity: Activity) -> None:
        self._rng = rng
        self._activity = activity
        self._old, self._new, self._spare = rng.sample(GROUPS, 3)
        self._both = self._old | self._new
        self._staying, *moving = rng.sample(range(NShards), rng.choice([2, 2, 3]))
        self._owners = dict.fromkeys(moving, self._old)
        self._limit = rng.choice([*LIMITS, MIN_CHECKED_LIMIT])  # maxraftstate
        self._is_quiet = rng.random() < QUIET_SHARE

    def steps(self) -> Iterator[Step]:
        rng = self._rng
        before = self._choose(
            {
                self._disturb_transfer: 2,
                self._hold_transfer: 2,
                self._miss_configuration: 1,
                self._delay_commits: 1,
                self._cut_off_leader: 1,
                self._disturb_clients: 0 if self._is_quiet else 3,
            }
        )
        during = self._choose({self._crash_at_event: 3, self._restart: 1, self._cut_off_leader: 1, self._move_on: 1})
        yield from self._beginning()
        has_outage = self._limit >= MIN_CHECKED_LIMIT and not self._is_quiet
        outage = rng.randrange(ROUNDS) if has_outage else None
        for number in range(ROUNDS):
            shard = rng.choice(list(self._owners))
            self._old = self._owners[shard]
            self._new = self._both & ~self._old
            if number == outage:
                yield from self._outage(shard)
            elif self._is_quiet and rng.random() < 0.7:
                yield from self._unannounced_commit(shard)
            else:
                for _ in range(rng.choice([0, 1, 1, 2])):
                    yield from rng.choice(before)()
                yield from self._change(shard)
                for _ in range(rng.choice([0, 1, 1])):
                    yield from rng.choice(during)()
                yield Step("wait", pause=rng.choice([100, 300, 700]))
            yield from self._mend()
        yield from (Step("check_sizes"), Step("retire", roles=rng.choice([self._old, self._new])))

    def _choose(self, weights: dict[Fault, float]) -> list[Fault]:
        """Each scenario has only a few kinds of faults, so that these meet again and again."""
        return self._rng.choices(list(weights), list(weights.values()), k=3)

    def _beginning(self) -> Iterator[Step]:
        rng = self._rng
        if self._limit > 0:
            yield Step("snapshots", at=self._limit)
        yield from (Step("shut_down", roles=self._spare), Step("join", roles=self._both))
        yield Step("move", roles=self._new, at=self._staying)
        yield from (Step("move", roles=self._old, at=shard) for shard in self._owners)
        yield Step("focus_clients", at=sum(1 << shard for shard in self._owners), target=self._staying)
        yield from (Step("start_clients"), ANSWERED, Step("wait_for_first_transfers"))
        if self._is_quiet:
            yield Step("pause_clients", pause=300)
        if self._is_quiet or rng.random() < 0.3:
            yield from self._new_leaders(self._both)
        if rng.random() < STALL_SHARE:
            yield from self._activity.random_stalls(rng)

    def _change(self, shard: int) -> Iterator[Step]:
        if self._rng.random() < WHOLE_GROUP_SHARE:
            yield from (Step("leave", roles=self._old), Step("join", roles=self._old))
        self._owners[shard] = self._new
        yield Step("move", roles=self._new, at=shard)

    def _mend(self) -> Iterator[Step]:
        """End the faults of a round. Held messages may stay for a later round."""
        yield from (STOP, Step("connect_all", roles=self._both))
        yield from maybe(self._rng, self._rng.choice([RELEASE, LOSE]))
        yield Step("wait_for_transfers")

    def _new_leaders(self, groups: int) -> Iterator[Step]:
        """Change leaders without a crash, because a server may behave differently when it leads again."""
        yield from (Step("partition_leader", roles=groups), ELECTION, Step("connect_all", roles=groups), NEWS)

    def _unannounced_commit(self, shard: int) -> Iterator[Step]:
        """A leader commits a step of the transfer, acts on it, and crashes before its followers learn of the commit."""
        group = self._rng.choice([self._old, *[self._new] * 3])
        yield from self._new_leaders(group)
        yield from self._change(shard)
        nth = self._rng.choice([1, 2, 2, 3])  # most designs log the configuration, the shard, and then its deletion
        yield Step("crash_after_commit", target=1, roles=group, receivers=group, at=nth, length=EVENT_WAIT)

    def _either(self) -> int:
        return self._rng.choice([self._old, self._new])

    def _outage(self, shard: int) -> Iterator[Step]:
        """The groups do not reach each other for long, while the clients go on with the shard that stays."""
        yield Step("move", roles=self._new, at=self._staying)
        yield Step("wait_for_transfers")
        yield Step("drop_requests", roles=self._old, receivers=self._new)
        yield Step("drop_requests", roles=self._new, receivers=self._old)
        yield from (*self._change(shard), OUTAGE, Step("check_sizes"))

    # --- faults before a change ---

    def _disturb_transfer(self) -> Iterator[Step]:
        sender = self._either()
        route = self._rng.choice(["requests", "replies"]), sender, self._both & ~sender
        yield from disturb(self._rng, [route], self._activity.kinds_of_messages(between_groups=True))

    def _hold_transfer(self) -> Iterator[Step]:
        """Hold messages until a later round, while further attempts complete the transfer."""
        sender = self._either()
        hold = self._rng.choice([requests, replies])(sender, self._both & ~sender)
        kinds = self._activity.kinds_of_messages(between_groups=True)
        yield hold._replace(method=self._rng.choice(["", *kinds]), target=self._rng.choice([0, LEADER_ONLY]))

    def _miss_configuration(self) -> Iterator[Step]:
        yield from disturb(self._rng, [("requests", self._either(), CONTROLLER)])

    def _delay_commits(self) -> Iterator[Step]:
        group = self._either()
        yield Step("delay_replies", roles=group, receivers=group, length=self._rng.choice([0.25, 0.5]))

    def _disturb_clients(self) -> Iterator[Step]:
        route = self._rng.choice([("replies", self._old, CLIENTS)] * 2 + [("requests", CLIENTS, self._old)])
        for step in disturb(self._rng, [route]):
            yield step._replace(pause=self._rng.choice([50, 150]))

    # --- faults during a transfer ---

    def _cut_off_leader(self) -> Iterator[Step]:
        yield Step("wait", pause=self._rng.choice([0, 50, 100]))
        yield Step("partition_leader", roles=self._either(), timeouts=self._rng.choice([0, 1.25]))

    def _crash_at_event(self) -> Iterator[Step]:
        group = self._rng.choice([self._old, self._new, self._new])
        receivers = self._both & ~group if self._is_quiet else self._rng.choice([self._both & ~group, CLIENTS])
        yield crash_at_event(self._rng)._replace(roles=group, receivers=receivers)

    def _restart(self) -> Iterator[Step]:
        yield Step("wait", pause=self._rng.choice([0, 50, 100, 200]))
        yield Step(
            self._rng.choice(["restart", "restart_leader"]), roles=self._rng.choice([self._either(), self._both])
        )

    def _move_on(self) -> Iterator[Step]:
        """Make a further change before the transfer has ended."""
        shard = self._rng.choice(list(self._owners))
        self._owners[shard] = self._both & ~self._owners[shard]
        yield Step("wait", pause=self._rng.choice([0, 100, 200]))
        yield Step("move", roles=self._owners[shard], at=shard)
