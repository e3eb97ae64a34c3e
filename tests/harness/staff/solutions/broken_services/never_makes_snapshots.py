"""Makes no snapshots.

The log grows without a limit.

Part: 3B
Caught by: TestSnapshotSize3B: logs were not trimmed (N > N*N)
Rate: 95%
Cause: saved data grows
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def needsSnapshot(self):
        return False


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
