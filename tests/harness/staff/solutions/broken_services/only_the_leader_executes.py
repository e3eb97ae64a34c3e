"""Followers skip what is committed.

The next leader starts without the data.

Part: 3A
Caught by: TestManyPartitionsOneClient3A: get wrong value
Rate: 80%
Cause: follower does not execute
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def execute(self, op):
        if self.rf.GetState()[1]:
            super().execute(op)


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
