"""A handler looks every 50 ms whether its operation was executed.

Each operation takes 50 ms, though Raft needs one or two.

Part: 3A
Caught by: TestSpeed3A: Operations completed too slowly
Rate: 95%
Cause: slow step
"""

import time

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def commit(self, op):
        leads = self.rf.Start(op)[2]
        for _ in range(20):
            time.sleep(0.05)
            with self.mu:
                if self.done.get(op.Client, 0) >= op.Number:
                    return True
            if not leads:
                return False
        return False


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
