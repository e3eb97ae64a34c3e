"""Makes snapshots although maxraftstate is -1.

-1 is less than any size.

Part: 3A
Caught by: TestBasic3A: snapshot too large (N), should not be used when maxraftstate = -N
Rate: 95%
Cause: saved data grows
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def needsSnapshot(self):
        return self.persister.RaftStateSize() > self.maxraftstate


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
