"""A group installs each transfer of its current configuration, even if it already has the shard.

A transfer that is late, or is repeated because its reply was lost, overwrites newer writes.

Part: 4B
Caught by: TestUnreliable2: Get(N): expected:
Rate: 10%
Cause: lost value
"""

import _with_state

import shardkv.server as base
from shardkv.client import MakeClerk
from shardkv.common import InstallShardsArgs

__all__ = ["MakeClerk", "StartServer"]


class State(base.State):
    def apply(self, op):
        if isinstance(op, InstallShardsArgs) and op.Num == self.Current.Num:
            self.Shards.update({number: shard.copy() for number, shard in op.Shards.items()})
        else:
            super().apply(op)


def StartServer(*args):
    kv = _with_state.ShardKV(State, *args)
    kv.start()
    return kv
