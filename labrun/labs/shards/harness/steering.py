"""`cfg.scenario` in part 4B, a ServiceSteering. A group is the range of its servers' numbers."""

import string
from collections.abc import Callable, Hashable, Sequence

from kvraft._harness.client import Client
from labrun.labs.raft.harness.delays import Delays, Message
from labrun.labs.service.harness.cluster import ServiceCluster
from labrun.labs.service.harness.steering import ServiceSteering
from labrun.labs.shards.harness.groups import ObservedShardGroup
from labrun.labs.shards.harness.moving_shard import MovingShard
from shardctrler._harness.client import ControllerClient
from shardkv.api import NShards, key2shard

__tracebackhide__ = True


class ShardSteering(ServiceSteering):
    """Steers the groups of a sharded service. `mck` is a client of the controller."""

    _reply_gap = 0.003  # s. A Query also waits for the controller's Raft, and its flood must still reach the limit

    def __init__(
        self,
        cfg: ServiceCluster,
        delays: Delays,
        groups: Sequence[ObservedShardGroup],
        mck: ControllerClient,
        make_client: Callable[[], Client],
    ) -> None:
        super().__init__(cfg, delays, make_client)
        self._shard_groups = {group.numbers: group for group in groups}
        self._mck = mck
        self._replies_before_change = 0

    def _lane_of(self, reply: Message) -> Hashable:
        """Give each shard's transfer a lane. In a shared one, no request would be repeated often enough for a flood."""
        is_between_groups = sum(reply.sender in group or reply.receiver in group for group in self._shard_groups) == 2
        return reply.sender, reply.receiver, reply.request.args if is_between_groups else b""

    def one_group(self) -> range:
        """Let a single group join, and return it when it serves all keys. The other groups crash."""
        self._crash_spare_groups(1)
        return self.join(1)[0]

    def moving_shard(self) -> MovingShard:
        """Let two groups join, and return a shard that can move between them. The third group crashes."""
        self._crash_spare_groups(2)
        owner, other = self.join(2)
        key = self.key_of(owner)
        return MovingShard(self, self, owner, other, [key], give_to=lambda group: self.move(key, group))

    def moving_shards(self) -> MovingShard:
        """Like `moving_shard`, but five shards move at once, because their first owner leaves and joins again."""
        # A Move could not do this: it makes a configuration for each shard.
        self._crash_spare_groups(2)
        resident, visitor = list(self._shard_groups)[:2]
        self._join(resident)
        self._join(visitor)  # in a configuration of its own, so that it probably gets the same shards each time
        keys = self._keys_of(visitor)
        client = self._make_client()
        for key in keys:
            client.Get(key)

        def give_to(group: range) -> None:
            if group == resident:
                self.leave(visitor)
                return
            self._join(visitor)
            for key in sorted(set(keys) - set(self._keys_of(visitor))):
                self.move(key, visitor)

        return MovingShard(self, self, visitor, resident, keys, give_to)

    def _crash_spare_groups(self, count: int) -> None:
        """Crash all groups but the first ones for good, because their heartbeats would only cost CPU time."""
        for spare in list(self._shard_groups.values())[count:]:
            self._groups = [group for group in self._groups if group is not spare]  # `heal` must not start it
            for i in spare.All():
                spare.crash1(i)

    def join(self, count: int) -> list[range]:
        """Let the first groups join, wait until they serve their shards, and return them."""
        groups = list(self._shard_groups)[:count]
        self._join(*groups)
        client = self._make_client()
        for group in groups:
            client.Get(self.key_of(group))
        return groups

    def _join(self, *groups: range) -> None:
        self._replies_before_change = len(self._replies)
        self._mck.Join({self._shard_groups[group].gid: self._shard_groups[group].names for group in groups})

    def key_of(self, group: range, unlike: str = "") -> str:
        """Return a key that a group owns in the newest configuration, in another shard than the key `unlike`."""
        return self._keys_of(group, unlike)[0]

    def _keys_of(self, group: range, unlike: str = "") -> list[str]:
        """Return one such key for each shard."""
        owners = self._mck.Query(-1).Shards
        gid = self._shard_groups[group].gid
        keys = [key for key in string.ascii_lowercase[:NShards] if owners[key2shard(key)] == gid]
        if unlike:
            keys = [key for key in keys if key2shard(key) != key2shard(unlike)]
        self._require("the group has a shard", lambda: keys, 0)
        return keys

    def move(self, key: str, group: range) -> None:
        """Give a key's shard to a group in a new configuration. Do not wait until it has moved."""
        self._replies_before_change = len(self._replies)
        self._mck.Move(key2shard(key), self._shard_groups[group].gid)

    def leave(self, group: range) -> None:
        """Let a group leave. Do not wait until its shards have moved."""
        self._replies_before_change = len(self._replies)
        self._mck.Leave([self._shard_groups[group].gid])

    def wait_for_configuration(self, *groups: range, seconds: float = 2) -> None:
        """Wait up to `seconds` until these groups have logged a configuration since the last change.

        Then wait until each group has a leader that gets replies from its followers.
        """
        # A group may log a configuration only when it can get its new shards. The shards are under way in that design,
        # too, so the scenario has missed nothing.

        def has_replicated(group: range) -> bool:
            within = (
                r for r in self._replies[self._replies_before_change :] if r.sender in group and r.receiver in group
            )
            return any(reply.has("server-") for reply in within)  # a configuration names servers

        self._waits_for("the new configuration is in the log", lambda: all(map(has_replicated, groups)), seconds)
        for group in groups:
            leader, *followers = self.wait_for_leader(group)
            self.wait_for_replies(followers, leader)

    def wait_for_calls(self, callers: range, called: range) -> None:
        """Wait until the called group's leader has answered, and the callers have reacted.

        Each step takes up to 1 s once that group has a leader.
        """
        self.happens(self.watch_replies(self.wait_for_leader(called)[:1], callers), 1)
        self.wait_for_heartbeats(callers)

    def wait_for_transfer(self, key: str) -> None:
        """Wait until a new clerk, which knows only the newest owner, can read a key."""
        client = self._make_client()
        self.begin(client.Get, key)
        if not self.happens(lambda: self.has_returned(client)):
            self.finish()  # fails if the shard never arrives
