"""A group sends the data of a shard, but not which operations were executed.

If a reply is lost and the shard moves, the new owner executes the repeated operation again.

Part: 4B
Caught by: TestUnreliable2: Get(N): expected:
Rate: 80%
Cause: executed twice
"""

import shardkv.server as base
from shardkv.client import MakeClerk
from shardkv.common import InstallShardsArgs, Shard

__all__ = ["MakeClerk", "StartServer"]


class ShardKV(base.ShardKV):
    def send_shards(self, names, args):
        shards = {number: Shard(shard.Data) for number, shard in args.Shards.items()}
        super().send_shards(names, InstallShardsArgs(args.Num, shards))


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
