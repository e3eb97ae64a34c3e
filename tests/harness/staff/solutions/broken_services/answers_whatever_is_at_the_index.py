"""Waits until any operation is executed at the index that Start returned.

After a change of leaders, the index may hold an operation of another clerk.

Part: 3A
Caught by: TestPersistPartitionUnreliable3A: get wrong value
Rate: 30%
Cause: answers early
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def __init__(self, servers, me, persister, maxraftstate):
        self.executed = 0
        super().__init__(servers, me, persister, maxraftstate)

    def commit(self, op):
        index, _, leads = self.rf.Start(op)
        with self.applied:
            return leads and self.applied.wait_for(lambda: self.executed >= index, 1)

    def execute(self, op):
        super().execute(op)
        with self.applied:
            self.executed += 1
            self.applied.notify_all()


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
