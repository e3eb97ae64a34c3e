"""The steps of walks (labrun.labs.service.hunt.walks) over a controller, and over a sharded service.

In part 4B, the two shards with the keys move among two to five groups, and groups join and leave. Most faults hit a
group while it hands over or receives a shard. Some walks hold a message of one move until a later move of the same
shard, and some shut down a group that has handed over its shards, and go on without it.
"""

import itertools
from collections.abc import Iterator, Sequence
from random import Random
from typing import NamedTuple

from labrun.hunt.activity import Activity
from labrun.hunt.walks import literal, sleep, step
from labrun.labs.service.harness.walk import KEYS
from labrun.labs.service.hunt.lines import SERVERS, config_line, disturbance, groups_in, operation_line, start_line
from labrun.labs.service.hunt.walks import FAULTS, HIDDEN_COMMITS, MESSAGES, OUTAGE, Fault, WalkSteps
from shardctrler.api import NShards
from shardkv.api import key2shard
from shardkv.config import FIRST_GID, GROUPS

GROUP_COUNTS = (2, 2, 2, 3, 3, 3, 4, 5)  # each further group polls the controller, which takes time
MOVING_KEYS = KEYS[1:]  # one of each shard
CHANGES = (5, 8, 11)  # of the configuration, in a walk of part 4B
GAPS = (0.08, 0.25, 0.5)  # s between two changes, on average. Most services ask for a new one every 0.1 s
LATE_SHARE = 0.25  # of the walks delay messages until a later move
LATE_GAP = 0.4  # s between their changes
LATE_TRANSFERS = 2  # in such a walk. More would disturb each other
RETIRING_SHARE = 0.32  # of the walks with more than two groups shut one down
CONTROLLER_LOSS_SHARE = 0.15  # of the walks cut all groups off from the controller, after their other faults
UNATTENDED_SHARE = 0.1  # of the walks have a transfer and a change of leaders without clients
INVOLVED_SHARE = 0.7  # of the faults begin around a change, and as many hit one of its groups
TRANSFER_TIME = 0.15  # s after a change in which most services move its shards
MOVE_PAUSE = sleep(0.3)  # in which most services have completed a move
NOTICE = 0.05  # s. A fault that begins so long before a change may still last during its transfer


class ControllerSteps(WalkSteps):
    """Draws a walk of part 4A. The run leaves out the operations that are invalid at their time."""

    operations = 150

    def __init__(self, rng: Random, activity: Activity, limits: Sequence[int]) -> None:
        super().__init__(rng, activity, limits)
        self._gids = range(1, 1 + rng.choice([3, 6, 2 * NShards]))

    def _names_in(self, gid: int) -> list[str]:
        """Return the names of a group's servers. In half of the walks they change, and have no order."""
        if self._style_of_values < 0.5:
            return [f"server-{gid}"]
        names = [next(self._values) for _ in range(self._rng.choice([1, 1, 3]))]
        return self._rng.sample(names, len(names))

    def _operation(self) -> str:
        rng = self._rng
        method = rng.choice(["Join", "Leave", "Move", "Query"])
        gids = rng.sample(self._gids, rng.choice([1, 1, 2]))
        if method == "Join":
            arguments = ["{" + ", ".join(f"{gid}: {literal(self._names_in(gid))}" for gid in gids) + "}"]
        elif method == "Leave":
            arguments = [literal(gids)]
        elif method == "Move":
            arguments = [literal(rng.randrange(NShards)), literal(gids[0])]
        else:
            arguments = [literal(rng.choice([-1, rng.randrange(self.operations // 4)]))]
        return operation_line(self._client(), method, *arguments)

    @classmethod
    def _forcing_snapshot(cls) -> Iterator[str]:
        """Yield nothing: a controller makes no snapshots."""
        yield from ()


class ShardChange(NamedTuple):
    """A Move of a key's shard. After a Join or Leave, the shard may have another old owner."""

    time: float  # s
    key: str
    old: int
    new: int


class ShardSteps(WalkSteps):
    """Draws a walk of part 4B."""

    paces = (0.04, 0.08, 0.15)
    first_client = 1
    operations = 90
    outage_share = 0.06
    silent_share = 0.02  # the servers poll during the silence, which costs as much as five walks

    def __init__(self, rng: Random, activity: Activity, limits: Sequence[int]) -> None:
        super().__init__(rng, activity, limits)
        self._groups = range(rng.choice(GROUP_COUNTS))
        # A Join or Leave may have given a shard another owner.
        self._owners = {key: rng.choice(self._groups) for key in MOVING_KEYS}
        self._changes: list[ShardChange] = []
        self._running = list(self._groups)  # at the latest change
        self._gap, self._change_count = rng.choice(GAPS), rng.choice(CHANGES)
        self._delays_transfers = rng.random() < LATE_SHARE
        if self._delays_transfers:  # the groups must keep up with the changes
            self._gap, self._commit_time, self._fault_count = LATE_GAP, 0, min(FAULTS)
        self._length = self._gap * (self._change_count + 1)

    @classmethod
    def explain_numbers(cls, lines: Sequence[str]) -> list[str]:
        """A walk never steers the controller's servers, so a group and a server never have the same number."""
        last = (groups_in(lines[0]) or GROUPS) - 1
        comment = [
            "The first number in begin(...) is a client. Other steps take groups",
            f"(0 to {last}) or servers (3 to {_servers_of(last)[-1]}). The report and the picture use gids:",
        ]
        for g in range(last + 1):
            servers = _servers_of(g)
            comment.append(f"  group {g} is gid {FIRST_GID + g}, with servers {servers[0]} to {servers[-1]}")
        shards = [f"{literal(key)} in {key2shard(key)}" for key in KEYS]
        comment.append(f"The shards of the keys: {', '.join(shards)}.")
        return comment

    @classmethod
    def _calm_faults(cls) -> Iterator[str]:
        for g in (0, 1):
            yield from (step("move", literal(key), g) for key in MOVING_KEYS)
            yield step("write_each_key")
        yield from cls._calm_faults_of(1, range(2 * SERVERS, 3 * SERVERS))

    def _config(self) -> str:
        return config_line(self._rng.choice(self._limits), len(self._groups))

    def _start(self) -> str:
        joining = self._rng.sample(self._groups, self._rng.randint(1, len(self._groups)))
        return start_line(self._clients, sorted(joining))

    def _add_faults(self) -> None:
        for key, g in self._owners.items():
            self._add(0, step("move", literal(key), g))
        changes_members = not self._delays_transfers and self._rng.random() < 0.6
        keys = self._rng.choice([MOVING_KEYS, MOVING_KEYS[:1]]) if len(self._keys) > 1 else MOVING_KEYS[:1]
        retiring, unattended = self._some_change(RETIRING_SHARE), self._some_change(UNATTENDED_SHARE)
        for number in range(1, self._change_count + 1):
            time = self._gap * (number + self._rng.uniform(-0.2, 0.2))
            if number == retiring and len(self._running) > 2:  # the shard must still be able to move
                self._retire_owner(time, self._rng.choice(keys))
            elif number == unattended:
                self._move_unattended(time, self._rng.choice(keys))
            elif changes_members and self._rng.random() < 0.5:
                self._join_or_leave(time)
            else:
                self._add(time, self._move(time, self._rng.choice(keys)))
        if self._delays_transfers:
            for _ in range(LATE_TRANSFERS):
                self._delay_transfer()
        super()._add_faults()

    def _some_change(self, share: float) -> int | None:
        """Return the number of a change for a share of the walks."""
        return self._rng.randint(1, self._change_count) if self._rng.random() < share else None

    def _move(self, time: float, key: str) -> str:
        old = self._owners[key]
        new = self._owners[key] = self._rng.choice([g for g in self._running if g != old])
        self._changes.append(ShardChange(time, key, old, new))
        return step("move", literal(key), new)

    def _catch_up(self, time: float, key: str) -> None:
        """End the faults and the earlier transfers, so that the next move of a key begins at once."""
        move = step("move", literal(key), self._owners[key])
        self._add(time, move, step("write_each_key"), MOVE_PAUSE)

    def _retire_owner(self, time: float, key: str) -> None:
        """Shut down the owner of a key. The new owner's leader may miss the end of the transfer, and lead again."""
        rng, old = self._rng, self._owners[key]
        self._catch_up(time, key)
        self._running.remove(old)
        self._add(time, self._move(time, key))
        new = self._owners[key]
        if rng.random() < 0.8:
            leader, method = f"cfg.walk.leader({new})", self._kind_of_transfer()
            loss = disturbance("requests", f"[{leader}]", self._all_servers(old), method, 2 * TRANSFER_TIME, None)
            self._add(time, loss, MOVE_PAUSE, step("cut_off", leader))
            returning = [step("reconnect", new), step("elect", f"cfg.walk.former_leader({new})")]
        else:
            returning = [step("restart", *self._numbers(g)) for g in self._running]
        self._add(time, step("shut_down", old), *returning)
        for _ in range(3):  # each group hands the shard over, and gets it
            self._add(time, self._move(time, key), MOVE_PAUSE)
        self._add(time, step("check_majority"))

    def _move_unattended(self, time: float, key: str) -> None:
        """Move a shard without clients, whose requests would repair a group that is stuck. Then move all keys on.

        In between, both groups get a leader that has led before, and that does not know their last commits.
        """
        self._catch_up(time, key)
        for entries in HIDDEN_COMMITS:
            move = self._move(time, key)
            change = self._changes[-1]
            servers = {g: self._rng.sample(self._numbers(g), 2) for g in (change.old, change.new)}
            elections = [step("elect", earlier) for earlier, _ in servers.values()]
            self._add(time, *elections, MOVE_PAUSE)
            for g, (_, leader) in servers.items():
                self._add(time, step("elect", leader), step("hide_commits", g, entries))
            self._add(time, move, MOVE_PAUSE, *elections)
            for other in MOVING_KEYS:
                if self._owners[other] == change.new:
                    self._add(time, self._move(time, other))
            self._add(time, step("write_each_key"))

    def _kind_of_transfer(self) -> str:
        """Return one kind of requests between the groups, or "" for all while the hunt knows none."""
        return self._rng.choice(self._activity.kinds_of_messages(between_groups=True) or [""])

    def _join_or_leave(self, time: float) -> None:
        groups = self._rng.sample(self._groups, self._rng.choice([1, 1, 2]))
        self._add(time, step(self._rng.choice(["join", "leave"]), *sorted(groups)))

    def _kinds_of_faults(self) -> list[Fault]:
        return [*super()._kinds_of_faults(), self._disturb_transfers, self._disturb_transfers, self._disturb_queries]

    def _time(self) -> float:
        if self._changes and self._rng.random() < INVOLVED_SHARE:
            return max(0.0, self._rng.choice(self._changes).time + self._rng.uniform(-NOTICE, TRANSFER_TIME))
        return self._rng.uniform(0, self._length)

    def _involved(self, time: float) -> list[int]:
        """Return two groups in a random order, usually those of the latest change."""
        earlier = [change for change in self._changes if change.time < time + NOTICE]
        if earlier and self._rng.random() < INVOLVED_SHARE:
            return self._rng.sample([earlier[-1].old, earlier[-1].new], 2)
        return self._rng.sample(self._groups, 2)

    def _group(self, time: float) -> int:
        return self._involved(time)[0]

    def _numbers(self, g: int) -> range:
        return _servers_of(g)

    def _disturb_transfers(self, time: float) -> None:
        caller, called = self._involved(time)
        self._disturb(time, self._some_servers(caller), self._all_servers(called))

    def _delay_transfer(self) -> None:
        """Hold messages of one move until a later move of the same shard, whose own messages are lost meanwhile.

        A caller that waits for its Call sends no retry. So other servers lead in between, and then the callers again.
        """
        rng = self._rng
        pairs = [(a, b) for a, b in itertools.combinations(self._changes, 2) if _are_alike(a, b)]
        if not pairs:
            return
        first, later = rng.choice(pairs)
        messages = rng.choice(MESSAGES)
        method = rng.choice(["", "", self._kind_of_transfer()])
        until = later.time + TRANSFER_TIME - first.time
        for caller, called in ((first.old, first.new), (first.new, first.old)):
            leader, successor = rng.sample(self._numbers(caller), 2)
            hold = disturbance(messages, f"[{leader}]", self._all_servers(called), method, TRANSFER_TIME, until)
            self._add(first.time, step("elect", leader))
            self._add(first.time, hold)
            self._add(first.time + TRANSFER_TIME, step("elect", successor))
            self._add(later.time, step("elect", leader))
        for caller, called in ((later.old, later.new), (later.new, later.old)):
            servers = self._all_servers(caller), self._all_servers(called)
            self._add(later.time, disturbance("requests", *servers, "", TRANSFER_TIME + NOTICE, None))

    def _disturb_queries(self, time: float) -> None:
        self._disturb(time, self._some_servers(self._group(time)), "cfg.controller.numbers")

    def _add_outage(self) -> None:
        """Usually a whole group goes down during a transfer, whose last messages it may not have got."""
        rng = self._rng
        if not self._changes or rng.random() < 0.3:
            super()._add_outage()
            return
        change = rng.choice(self._changes)
        down, other = rng.sample([change.old, change.new], 2)
        time = change.time + rng.uniform(0, 2 * TRANSFER_TIME)
        if rng.random() < 0.7:
            own, others, during = self._all_servers(down), self._all_servers(other), time - change.time
            self._add(change.time, disturbance("replies", own, others, "", during, None))
            self._add(change.time, disturbance("requests", others, own, "", during, None))
        crash = step("crash", *self._numbers(down))
        self._add(time, crash, sleep(OUTAGE), step("check_sizes"), step("restart_crashed", down))

    def _demand_progress(self, time: float) -> None:
        if self._rng.random() < 0.3:
            self._add(time, step("check_without", self._group(time)))
        else:
            super()._demand_progress(time)

    def _last_fault(self) -> Iterator[str]:
        """Also move a shard between two groups that each have a bare majority."""
        move = self._move(self._length, self._rng.choice(MOVING_KEYS))
        for g in (self._changes[-1].old, self._changes[-1].new):
            yield from self._bare_majority(g)
        yield move

    def _before_echo(self) -> Iterator[str]:
        if self._rng.random() < CONTROLLER_LOSS_SHARE:
            yield step("check_without_controller")
        if self._rng.random() < 0.7:
            yield from (self._move(self._length, key) for key in MOVING_KEYS)
            yield step("write_each_key")

    def _new_leaders(self) -> Iterator[str]:
        for g in sorted(set(self._owners.values())):
            yield from self._new_leader(g)


def _servers_of(g: int) -> range:
    return range((g + 1) * SERVERS, (g + 2) * SERVERS)  # the controller comes first


def _are_alike(one: ShardChange, other: ShardChange) -> bool:
    """Whether a group does the same in two moves, but with another partner. The sweep has the moves of two groups."""
    return one.key == other.key and (one.old == other.old) != (one.new == other.new)
