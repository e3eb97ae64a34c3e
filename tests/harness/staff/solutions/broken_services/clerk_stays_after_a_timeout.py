"""A clerk asks the same server again if a handler has waited in vain, because that server is the leader.

A leader that is cut off goes on accepting operations, and commits none. The clerk stays with it, although it can reach
a working majority. The lab's partitions end before this shows; a hunt keeps one up.

Part: 3A
Caught by: nothing
"""

import time

import kvraft.client as base
from kvraft.server import StartKVServer

__all__ = ["MakeClerk", "StartKVServer"]

SLOW = 0.2  # s; a server that does not lead answers sooner


class Clerk(base.Clerk):
    def PutAppend(self, key, value, op):
        self.number += 1
        args = base.PutAppendArgs(key, value, op, self.id, self.number)
        while True:
            reply, asked = base.PutAppendReply(), time.monotonic()
            answered = self.servers[self.leader].Call("KVServer.PutAppend", args, reply)
            if answered and reply.Err != base.ErrWrongLeader:
                return
            if not answered or time.monotonic() < asked + SLOW:
                self.try_next_server()


def MakeClerk(servers):
    return Clerk(servers)
