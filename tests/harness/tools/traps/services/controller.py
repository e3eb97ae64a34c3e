"""The server and the clerk of a shard controller."""

import random
from dataclasses import dataclass, field

import labgob
from shardctrler.api import Config, NShards

from .replica import OK, Group, Replica, Reply


@dataclass
class Op:
    Kind: str = ""  # "Join", "Leave", "Move" or "Query"
    Clerk: int = 0
    Number: int = 0
    Servers: dict[int, list[str]] = field(default_factory=dict)
    GIDs: list[int] = field(default_factory=list)
    Shard: int = 0
    GID: int = 0
    Num: int = 0


labgob.Register(Op)


@dataclass
class State:
    Configs: list[Config] = field(default_factory=lambda: [Config()])
    Done: dict[int, int] = field(default_factory=dict)  # the duplicate table


def rebalance(config):
    """Spread the shards evenly over the groups, with as few moves as possible."""
    gids = sorted(config.Groups, key=lambda gid: (-config.Shards.count(gid), gid)) or [0]
    places = [gids[shard % len(gids)] for shard in range(NShards)]
    moving = []
    for shard, gid in enumerate(config.Shards):
        if gid in places:
            places.remove(gid)
        else:
            moving.append(shard)
    for shard in moving:
        config.Shards[shard] = places.pop()


class ShardCtrler(Replica):
    def Do(self, args: Op, reply: Reply):
        reply.Err, reply.Value = self.submit(args)

    def execute(self, op):
        if op.Kind == "Query":
            return self.read(op)
        if self.is_new(op):
            self.state.Configs.append(self.next_config(self.state.Configs[-1], op))
            self.state.Done[op.Clerk] = op.Number
        return OK, None

    def is_new(self, op):
        return op.Number > self.state.Done.get(op.Clerk, 0)

    def read(self, op):
        configs = self.state.Configs
        return OK, configs[min(op.Num, len(configs) - 1)].copy()

    def next_config(self, last, op):
        config = last.copy()
        config.Num += 1
        if op.Kind == "Move":
            config.Shards[op.Shard] = op.GID
            return config
        config.Groups.update(op.Servers)
        for gid in op.GIDs:
            config.Groups.pop(gid, None)
        rebalance(config)
        return config


def StartServer(servers, me, persister):
    return ShardCtrler(servers, me, persister, -1, State())


class Clerk:
    def __init__(self, servers):
        self.group = Group(servers)
        self.id = random.getrandbits(62)
        self.number = 0

    def Query(self, num):
        return self.do("Query", Num=num) or Config()

    def Join(self, servers):
        self.do("Join", Servers=servers)

    def Leave(self, gids):
        self.do("Leave", GIDs=gids)

    def Move(self, shard, gid):
        self.do("Move", Shard=shard, GID=gid)

    def do(self, kind, **fields):
        self.number += 1
        return self.group.ask("ShardCtrler.Do", Op(kind, self.id, self.number, **fields))
