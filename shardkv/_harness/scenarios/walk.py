"""`cfg.walk` in part 4B (see kvraft._harness.scenarios.walk). The controller gets no faults."""

from __future__ import annotations

from collections.abc import Sequence

from kvraft._harness.clerk_config import ClerkConfig
from kvraft._harness.scenarios.steering import ServiceSteering
from kvraft._harness.scenarios.walk import KEYS, Walk
from shardctrler._harness.client import ControllerClient
from shardkv._harness.groups import ControllerGroup, ShardGroup
from shardkv.api import key2shard

__tracebackhide__ = True

TRANSFER_TIME = 1.0  # s that the assignment allows for the moves of one configuration


class ShardWalk(Walk):
    """Steers the groups of a sharded service. `mck` is a client of the controller."""

    _groups: Sequence[ShardGroup]

    def __init__(
        self,
        cfg: ClerkConfig,
        steering: ServiceSteering,
        controller: ControllerGroup,
        groups: Sequence[ShardGroup],
        mck: ControllerClient,
    ) -> None:
        super().__init__(cfg, steering, groups)
        if controller._stand_in:  # its followers would execute each Query, which takes a fifth of a walk's CPU time
            controller._stand_in.announces_commits = False
        self._mck = mck
        self._joined: set[int] = set()

    def start(self, clients: int, groups: Sequence[int] = (0, 1, 2)) -> None:
        """Also let some groups join."""
        super().start(clients)
        self.join(*groups)

    def join(self, *groups: int) -> None:
        """Let those of the groups join that have not joined."""
        if new := [self._groups[g] for g in groups if g not in self._joined]:
            self._joined.update(groups)
            self._mck.Join({group.gid: group.names for group in new})

    def leave(self, *groups: int) -> None:
        """Let groups leave, unless no group would remain."""
        leaving = [g for g in groups if g in self._joined]
        if 0 < len(leaving) < len(self._joined):
            self._joined.difference_update(leaving)
            self._mck.Leave([self._groups[g].gid for g in leaving])

    def move(self, key: str, g: int) -> None:
        """Give a key's shard to a group. If the group has not joined, it joins first."""
        self.join(g)
        self._mck.Move(key2shard(key), self._groups[g].gid)

    def retire(self, g: int) -> None:
        """Let a group get the keys, hand them over and shut down. Then restart the others, and let each client read.

        A new client asks only the newest owners, so its reads wait for a slow transfer. But an owner may answer under
        an older configuration in which it had the key, too. So the groups also get the time that the assignment allows.
        """
        self.settle()
        others = [other for other in range(len(self._groups)) if other != g]
        self.join(*others)
        self._cfg.sleep(TRANSFER_TIME)
        for key in KEYS[1:]:
            self.move(key, g)
        self._let_all_clients_read()
        self._read_each_key(self._steering.new_client())
        self.leave(g)
        self._read_each_key(self._steering.new_client())
        self._cfg.sleep(TRANSFER_TIME)
        self.crash(*self._groups[g]._numbers)
        for other in others:
            self.restart(*self._groups[other]._numbers)
        self._let_all_clients_read()

    def _time_to_catch_up(self) -> float:
        return TRANSFER_TIME * sum(operation.kind != "Query" for operation in self._mck.history)

    def _change(self, number: int) -> None:
        """Move a shard to the next group and change the old owner's leader, or move it away and back at once."""
        owner, next_group = number // 2 % len(self._groups), (number // 2 + 1) % len(self._groups)
        self.move(KEYS[0], next_group)
        if number % 2:
            self.elect(self._cfg.rng.choice(self._groups[owner]._numbers))
        else:
            self.move(KEYS[0], owner)
