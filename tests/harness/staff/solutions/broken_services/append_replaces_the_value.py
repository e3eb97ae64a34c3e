"""An Append to a key that exists works like a Put.

The two operations share a branch.

Part: 3A
Caught by: TestBasic3A: get wrong value
Rate: 95%
Cause: lost value
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def execute(self, op):
        super().execute(base.Op("Put" if op.Kind == "Append" else op.Kind, op.Key, op.Value, op.Client, op.Number))


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
