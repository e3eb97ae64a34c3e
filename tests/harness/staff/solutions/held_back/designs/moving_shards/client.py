"""The clerk of the sharded service."""

import random
import time
from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd
from shardkv.api import Config, MakeCtrlerClerk, MakeEnd, key2shard

from .common import OK, ErrNoKey, GetArgs, GetReply, PutAppendArgs, PutAppendReply


class Clerk:
    def __init__(self, ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> None:
        self.sm = MakeCtrlerClerk(ctrlers)
        self.config = Config()
        self.make_end = make_end
        self.client_id = random.getrandbits(62)
        self.seq = 0

    def Get(self, key: str) -> str:
        return self.call("ShardKV.Get", GetArgs(Key=key), GetReply).Value

    def PutAppend(self, key: str, value: str, op: str) -> None:
        self.seq += 1
        args = PutAppendArgs(Key=key, Value=value, Op=op, ClientId=self.client_id, Seq=self.seq)
        self.call("ShardKV.PutAppend", args, PutAppendReply)

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        while True:
            gid = self.config.Shards[key2shard(args.Key)]
            for name in self.config.Groups.get(gid, []):
                reply = reply_type()
                if self.make_end(name).Call(method, args, reply) and reply.Err in (OK, ErrNoKey):
                    return reply
            time.sleep(0.1)
            self.config = self.sm.Query(-1)


def MakeClerk(ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> Clerk:
    return Clerk(ctrlers, make_end)
