"""The clerk: a client of the sharded key/value service."""

import random
import time
from collections.abc import Sequence
from typing import TypeVar

from labrpc import ClientEnd
from shardkv.api import Config, MakeCtrlerClerk, MakeEnd, key2shard

from .common import ErrWrongGroup, ErrWrongLeader, GetArgs, GetReply, PutAppendArgs, PutAppendReply

PAUSE = 0.1
"""s to wait if no server of the key's group has helped: the group is electing a leader, or the shard is moving."""

Reply = TypeVar("Reply", GetReply, PutAppendReply)


class Clerk:
    """A client with one operation at a time.

    A write keeps its number however many groups it is sent to, so that it is executed once.
    """

    def __init__(self, ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> None:
        self.sm = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        self.config = Config()
        self.id = random.getrandbits(62)
        self.number = 0  # of the last write
        self.leaders: dict[int, int] = {}  # by gid: the index of the server to try first

    def Get(self, key: str) -> str:
        return self.call("ShardKV.Get", GetArgs(key), GetReply).Value

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")

    def PutAppend(self, key: str, value: str, op: str) -> None:
        self.number += 1
        self.call("ShardKV.PutAppend", PutAppendArgs(key, value, op, self.id, self.number), PutAppendReply)

    def call(self, method: str, args: GetArgs | PutAppendArgs, reply_type: type[Reply]) -> Reply:
        """Send an operation to the group of its key until a leader has executed it."""
        while True:
            gid = self.config.Shards[key2shard(args.Key)]
            names = self.config.Groups.get(gid, [])
            for _ in names:
                leader = self.leaders.get(gid, 0) % len(names)
                reply = reply_type()
                if self.make_end(names[leader]).Call(method, args, reply) and reply.Err != ErrWrongLeader:
                    if reply.Err == ErrWrongGroup:
                        break
                    return reply
                self.leaders[gid] = leader + 1
            time.sleep(PAUSE)
            self.config = self.sm.Query(-1)


def MakeClerk(ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> Clerk:
    return Clerk(ctrlers, make_end)
