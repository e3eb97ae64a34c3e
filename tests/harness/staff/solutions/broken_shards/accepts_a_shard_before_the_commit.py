"""A leader answers a transfer as soon as it has passed the shards to Raft, and the sender then deletes them.

If that leader crashes or is deposed before the commit, no group has the shards.
The lab's tests rarely stop a leader at this moment; a hunt does.

Part: 4B
Caught by: nothing
"""

import shardkv.server as base
from shardkv.client import MakeClerk
from shardkv.common import OK, ErrNotReady, ErrWrongLeader

__all__ = ["MakeClerk", "StartServer"]


class ShardKV(base.ShardKV):
    def InstallShards(self, args, reply):
        with self.mu:
            num = self.state.Current.Num
        if num < args.Num:
            reply.Err = ErrNotReady
        elif num > args.Num or self.rf.Start(args)[2]:
            reply.Err = OK
        else:
            reply.Err = ErrWrongLeader


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
