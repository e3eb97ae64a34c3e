"""A handler holds the lock while it waits for its operation.

The thread that executes operations needs the same lock.

Part: 3A
Caught by: TestBasic3A: has not returned
Rate: 95%
Cause: wait with a lock held
"""

import time

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def commit(self, op):
        with self.mu:
            if not self.rf.Start(op)[2]:
                return False
            while self.done.get(op.Client, 0) < op.Number:
                time.sleep(0.01)
            return True


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
