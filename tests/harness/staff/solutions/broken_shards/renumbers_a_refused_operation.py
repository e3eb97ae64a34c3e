"""A clerk gives an operation a new number when a group has refused it.

An earlier try may have been executed before the shard left. To the new owner, the operation then looks like a new one.

Part: 4B
Caught by: TestUnreliable2: Get(N): expected:
Rate: 20%
Cause: repeats with another number
"""

import time

import shardkv.client as base
from shardkv.api import key2shard
from shardkv.common import OK, ErrWrongGroup, PutAppendArgs, PutAppendReply
from shardkv.server import StartServer

__all__ = ["MakeClerk", "StartServer"]


class Clerk(base.Clerk):
    def PutAppend(self, key, value, op):
        self.number += 1
        while True:
            for name in self.config.Groups.get(self.config.Shards[key2shard(key)], []):
                args, reply = PutAppendArgs(key, value, op, self.id, self.number), PutAppendReply()
                self.make_end(name).Call("ShardKV.PutAppend", args, reply)
                if reply.Err == OK:
                    return
                if reply.Err == ErrWrongGroup:
                    self.number += 1
                    break
            time.sleep(base.PAUSE)
            self.config = self.sm.Query(-1)


def MakeClerk(ctrlers, make_end):
    return Clerk(ctrlers, make_end)
