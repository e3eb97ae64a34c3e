"""Ignores snapshots that arrive on applyCh.

A server that was cut off for long misses what the snapshot covers.

Part: 3B
Caught by: TestSnapshotUnreliableRecoverConcurrentPartition3B: get wrong value
Rate: 50%
Cause: write lost in a snapshot
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def restore(self, snapshot):
        if not hasattr(self, "rf"):  # only when it starts
            super().restore(snapshot)


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
