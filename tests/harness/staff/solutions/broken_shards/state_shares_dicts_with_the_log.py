"""A shard from a command becomes part of the state, without a copy.

The command stays in Raft's log, so later writes change the log. A server that gets the entry late, or reads it after a
restart, sees the shard with writes that follow it in the log.
The table against duplicates hides this from the tests; --inspect shows it.

Part: 4B
Caught by: nothing
"""

import _with_state

import shardkv.server as base
from shardkv.client import MakeClerk
from shardkv.common import InstallShardsArgs

__all__ = ["MakeClerk", "StartServer"]


class State(base.State):
    def apply(self, op):
        if isinstance(op, InstallShardsArgs) and op.Num == self.Current.Num:
            for number, shard in op.Shards.items():
                self.Shards.setdefault(number, shard)
        else:
            super().apply(op)


def StartServer(*args):
    kv = _with_state.ShardKV(State, *args)
    kv.start()
    return kv
