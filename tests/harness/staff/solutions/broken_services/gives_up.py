"""A clerk returns after it has tried every server once.

During an election no server answers. The operation is lost.

Part: 3A
Caught by: TestPersistOneClient3A: N missing element x N N y in Append result
Rate: 40%
Cause: clerk gives up
"""

import kvraft.client as base
from kvraft.common import ErrWrongLeader, PutAppendArgs, PutAppendReply
from kvraft.server import StartKVServer

__all__ = ["MakeClerk", "StartKVServer"]


class Clerk(base.Clerk):
    def PutAppend(self, key, value, op):
        self.number += 1
        for server in self.servers:
            reply = PutAppendReply()
            args = PutAppendArgs(key, value, op, self.id, self.number)
            if server.Call("KVServer.PutAppend", args, reply) and reply.Err != ErrWrongLeader:
                return


def MakeClerk(servers):
    return Clerk(servers)
