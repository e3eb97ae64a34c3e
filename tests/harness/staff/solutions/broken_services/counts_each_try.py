"""A clerk gives each try of an operation a new number.

To the servers, a repeated operation looks like a new one.

Part: 3A
Caught by: TestUnreliable3A: get wrong value
Rate: 90%
Cause: repeats with another number
"""

import kvraft.client as base
from kvraft.common import ErrWrongLeader, PutAppendArgs, PutAppendReply
from kvraft.server import StartKVServer

__all__ = ["MakeClerk", "StartKVServer"]


class Clerk(base.Clerk):
    def try_next_server(self):
        super().try_next_server()
        self.number += 1
        self.args.Number = self.number

    def PutAppend(self, key, value, op):
        self.number += 1
        self.args = PutAppendArgs(key, value, op, self.id, self.number)
        while True:
            reply = PutAppendReply()
            if self.servers[self.leader].Call("KVServer.PutAppend", self.args, reply) and reply.Err != ErrWrongLeader:
                return
            self.try_next_server()


def MakeClerk(servers):
    return Clerk(servers)
