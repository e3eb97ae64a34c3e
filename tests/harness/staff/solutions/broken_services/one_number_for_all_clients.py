"""Remembers the number of the last operation, but not of which client it was.

An operation counts as repeated if another client is ahead.

Part: 3A
Caught by: TestConcurrent3A: get wrong value
Rate: 95%
Cause: write has no effect
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def execute(self, op):
        super().execute(base.Op(op.Kind, op.Key, op.Value, 0, op.Number))
        with self.applied:
            self.done[op.Client] = op.Number
            self.applied.notify_all()


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
