"""The clerk, which numbers all its requests, including Gets."""

from __future__ import annotations

import random
import time
from typing import Any

from shardkv.api import Config, MakeCtrlerClerk, MakeEnd, key2shard

from .common import OK, ErrNoKey, GetArgs, GetReply, PutAppendArgs, PutAppendReply


class Clerk:
    def __init__(self, ctrlers: list, make_end: MakeEnd) -> None:
        self.sm = MakeCtrlerClerk(ctrlers)
        self.config = Config()
        self.make_end = make_end
        self.clerk_id = random.getrandbits(62)
        self.request_id = 0

    def Get(self, key: str) -> str:
        self.request_id += 1
        return self.call("ShardKV.Get", GetArgs(key, self.clerk_id, self.request_id), GetReply).Value

    def PutAppend(self, key: str, value: str, op: str) -> None:
        self.request_id += 1
        self.call("ShardKV.PutAppend", PutAppendArgs(key, value, op, self.clerk_id, self.request_id), PutAppendReply)

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        while True:
            names = self.config.Groups.get(self.config.Shards[key2shard(args.Key)], [])
            for name in list(names):
                reply = reply_type()
                if self.make_end(name).Call(method, args, reply) and reply.Err in (OK, ErrNoKey):
                    names.remove(name)
                    names.insert(0, name)  # the next request tries this server first
                    return reply
            time.sleep(0.1)
            self.config = self.sm.Query(-1).copy()


def MakeClerk(ctrlers: list, make_end: MakeEnd) -> Clerk:
    return Clerk(ctrlers, make_end)
