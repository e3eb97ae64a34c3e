"""The clerk numbers its operations, and remembers the last leader."""

import random
import time
from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd

from .common import OK, ErrNoKey, GetArgs, GetReply, PutAppendArgs, PutAppendReply

RETRY_PAUSE = 0.05


def nrand() -> int:
    return random.getrandbits(62)


class Clerk:
    def __init__(self, servers: Sequence[ClientEnd]) -> None:
        self.servers = servers
        self.client_id = nrand()
        self.seq = 0
        self.leader = 0

    def Get(self, key: str) -> str:
        self.seq += 1
        args = GetArgs(Key=key, ClientId=self.client_id, Seq=self.seq)
        return self.call("KVServer.Get", args, GetReply).Value

    def PutAppend(self, key: str, value: str, op: str) -> None:
        self.seq += 1
        args = PutAppendArgs(Key=key, Value=value, Op=op, ClientId=self.client_id, Seq=self.seq)
        self.call("KVServer.PutAppend", args, PutAppendReply)

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        while True:
            for _ in self.servers:
                reply = reply_type()
                ok = self.servers[self.leader].Call(method, args, reply)
                if ok and reply.Err in (OK, ErrNoKey):
                    return reply
                self.leader = (self.leader + 1) % len(self.servers)
            time.sleep(RETRY_PAUSE)


def MakeClerk(servers: Sequence[ClientEnd]) -> Clerk:
    return Clerk(servers)
