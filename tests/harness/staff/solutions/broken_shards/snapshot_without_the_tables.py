"""The snapshot contains the configuration and the data, but not which operations were executed.

After a restart, a repeated operation is executed again.
The lab's tests rarely restart a group between a write and its repetition; a hunt does.

Part: 4B
Caught by: nothing
"""

import shardkv.server as base
from shardkv.client import MakeClerk

__all__ = ["MakeClerk", "StartServer"]


class ShardKV(base.ShardKV):
    def restore(self, snapshot):
        super().restore(snapshot)
        with self.mu:
            for shard in self.state.Shards.values():
                shard.Done = {}


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
