"""The snapshot contains the data, but not which operations were executed.

After a restart, a repeated operation is executed again.

Part: 3B
Caught by: TestSnapshotUnreliableRecover3B: get wrong value
Rate: 40%
Cause: executed again after a snapshot
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def restore(self, snapshot):
        super().restore(snapshot)
        with self.mu:
            self.done = {}


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
