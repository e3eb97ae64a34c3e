"""Looks for a repeated operation before it is in the log, but not when it is executed.

The first copy may be in the log already, and not executed yet. Then both are.

Part: 3A
Caught by: TestPersistPartitionUnreliable3A: get wrong value
Rate: 50%
Cause: executed twice
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def commit(self, op):
        with self.mu:
            if self.done.get(op.Client, 0) >= op.Number:
                return True
        return super().commit(op)

    def execute(self, op):
        with self.mu:
            self.done.pop(op.Client, None)
        super().execute(op)


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
