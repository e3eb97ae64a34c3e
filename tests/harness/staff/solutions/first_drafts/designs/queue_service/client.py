"""Your clerk starts here: the client of your key/value service."""

from __future__ import annotations

import random
import time
from collections.abc import Sequence

from labrpc import ClientEnd

from .common import OK, ErrNoKey, GetArgs, GetReply, PutAppendArgs, PutAppendReply


def nrand() -> int:
    """Return a random number, for example to tell clerks apart."""
    return random.getrandbits(62)


class Clerk:
    def __init__(self, servers: Sequence[ClientEnd]) -> None:
        self.servers = servers  # in another order for each clerk
        self.client_id = nrand()
        self.request_id = 0
        self.leader = 0

    def next_server(self):
        self.leader = (self.leader + 1) % len(self.servers)
        if self.leader == 0:
            time.sleep(0.05)

    def Get(self, key: str) -> str:
        """Return the value of a key, or "" if it does not exist. Keep trying until a server answers."""
        self.request_id += 1
        args = GetArgs(Key=key, ClientId=self.client_id, RequestId=self.request_id)
        while True:
            reply = GetReply()
            ok = self.servers[self.leader].Call("KVServer.Get", args, reply)
            if ok and reply.Err == OK:
                return reply.Value
            if ok and reply.Err == ErrNoKey:
                return ""
            self.next_server()

    def PutAppend(self, key: str, value: str, op: str) -> None:
        """Execute a Put or an Append. Keep trying until a server answers. The operation must take effect only once."""
        self.request_id += 1
        args = PutAppendArgs(Key=key, Value=value, Op=op, ClientId=self.client_id, RequestId=self.request_id)
        while True:
            reply = PutAppendReply()
            ok = self.servers[self.leader].Call("KVServer.PutAppend", args, reply)
            if ok and reply.Err == OK:
                return
            self.next_server()

    def Put(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Put")

    def Append(self, key: str, value: str) -> None:
        self.PutAppend(key, value, "Append")


def MakeClerk(servers: Sequence[ClientEnd]) -> Clerk:
    return Clerk(servers)
