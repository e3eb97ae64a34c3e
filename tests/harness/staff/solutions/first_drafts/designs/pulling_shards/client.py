"""Your clerk starts here: the client of your sharded service."""

from __future__ import annotations

import random
import time
from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd
from shardkv.api import Config, MakeCtrlerClerk, MakeEnd, key2shard

from .common import OK, ErrNoKey, GetArgs, GetReply, PutAppendArgs, PutAppendReply


def nrand() -> int:
    """Return a random number, for example to tell clerks apart."""
    return random.getrandbits(62)


class Clerk:
    def __init__(self, ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> None:
        self.sm = MakeCtrlerClerk(ctrlers)
        self.config = Config()
        self.make_end = make_end  # turns a name from config.Groups into an end
        self.client_id = nrand()
        self.seq = 0

    def Get(self, key: str) -> str:
        """Return the value of a key, or "" if it does not exist."""
        self.seq += 1
        args = GetArgs(Key=key, ClientId=self.client_id, Seq=self.seq)
        reply: GetReply = self.call("ShardKV.Get", args, GetReply)
        return reply.Value

    def PutAppend(self, key: str, value: str, op: str) -> None:
        """Execute a Put or an Append. The operation must take effect only once, even if its shard moves."""
        self.seq += 1
        args = PutAppendArgs(Key=key, Value=value, Op=op, ClientId=self.client_id, Seq=self.seq)
        self.call("ShardKV.PutAppend", args, PutAppendReply)

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        """Try each server of the key's group, and then ask the controller, until a server answers. Return its reply."""
        while True:
            gid = self.config.Shards[key2shard(args.Key)]
            for name in self.config.Groups.get(gid, []):
                reply = reply_type()
                # Go on even after ErrWrongGroup: a server that is cut off may have missed the shard's arrival.
                if self.make_end(name).Call(method, args, reply) and reply.Err in (OK, ErrNoKey):
                    return reply
            time.sleep(0.1)
            self.config = self.sm.Query(-1)


def MakeClerk(ctrlers: Sequence[ClientEnd], make_end: MakeEnd) -> Clerk:
    return Clerk(ctrlers, make_end)
