"""The clerk of the sharded service."""

import random
import time
from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd
from shardkv.api import Config, MakeCtrlerClerk, MakeEnd, key2shard

from .common import OK, ErrNoKey, GetArgs, GetReply, PutAppendArgs, PutAppendReply

RETRY_PAUSE = 0.1  # seconds


def nrand() -> int:
    return random.getrandbits(62)


class Clerk:
    def __init__(self, ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> None:
        self.sm = MakeCtrlerClerk(ctrlers)
        self.config = Config()
        self.make_end = make_end
        self.id = nrand()
        self.seq = 0
        self.leaders: dict[int, int] = {}  # the server that answered last, by gid

    def Get(self, key: str) -> str:
        self.seq += 1
        args = GetArgs(Key=key, ClerkId=self.id, Seq=self.seq)
        return self.call("ShardKV.Get", args, GetReply).Value

    def PutAppend(self, key: str, value: str, op: str) -> None:
        self.seq += 1
        args = PutAppendArgs(Key=key, Value=value, Op=op, ClerkId=self.id, Seq=self.seq)
        self.call("ShardKV.PutAppend", args, PutAppendReply)

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        """Try each server of the key's group, and then ask the controller, until a server answers."""
        while True:
            gid = self.config.Shards[key2shard(args.Key)]
            names = self.config.Groups.get(gid, [])
            first = self.leaders.get(gid, 0)
            for offset in range(len(names)):
                server = (first + offset) % len(names)
                reply = reply_type()
                if self.make_end(names[server]).Call(method, args, reply) and reply.Err in (OK, ErrNoKey):
                    self.leaders[gid] = server
                    return reply
            time.sleep(RETRY_PAUSE)
            self.config = self.sm.Query(-1)


def MakeClerk(ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> Clerk:
    return Clerk(ctrlers, make_end)
