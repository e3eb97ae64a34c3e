"""Answers as soon as Raft has accepted an operation.

A leader may lose its role before the entry is committed. Then the clerk believes in a write that never happens.

Part: 3A
Caught by: TestManyPartitionsOneClient3A: get wrong value
Rate: 80%
Cause: answers early
Cause: answers in a minority
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def commit(self, op):
        return self.rf.Start(op)[2]


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
