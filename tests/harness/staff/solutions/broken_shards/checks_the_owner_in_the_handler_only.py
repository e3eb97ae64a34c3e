"""Checks that the group serves a key before the write is in the log, but not when it is executed.

A configuration can enter the log in between. The write then lands in a shard that has left.
TestConcurrent3 sometimes reads a wrong value.

Part: 4B
"""

import _with_state

import shardkv.server as base
from shardkv.api import key2shard
from shardkv.client import MakeClerk
from shardkv.common import OK, ErrWrongGroup, ErrWrongLeader, Shard

__all__ = ["MakeClerk", "StartServer"]


class State(base.State):
    def write(self, op):
        shard = self.Shards.get(key2shard(op.Key), Shard())
        if op.Number > shard.Done.get(op.Client, 0):
            shard.Data[op.Key] = op.Value if op.Op == "Put" else shard.Data.get(op.Key, "") + op.Value
            shard.Done[op.Client] = op.Number


class ShardKV(_with_state.ShardKV):
    def PutAppend(self, args, reply):
        with self.mu:
            is_served = self.state.serving(args.Key) is not None
        if not self.rf.GetState()[1]:
            reply.Err = ErrWrongLeader
        elif not is_served:
            reply.Err = ErrWrongGroup
        else:
            reply.Err = OK if self.commit(args) else ErrWrongLeader


def StartServer(*args):
    kv = ShardKV(State, *args)
    kv.start()
    return kv
