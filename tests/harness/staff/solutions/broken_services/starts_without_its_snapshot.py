"""Does not read its snapshot when it starts.

Raft only delivers what comes after the snapshot.

Part: 3B
Caught by: TestSnapshotRecover3B: N missing element x N N y in Append result
Rate: 40%
Cause: write lost in a snapshot
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def __init__(self, servers, me, persister, maxraftstate):
        super().__init__(servers, me, persister, maxraftstate)
        with self.mu:
            self.data, self.done = {}, {}


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
