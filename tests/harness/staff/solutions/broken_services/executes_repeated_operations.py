"""Executes an operation again when a clerk repeats it.

A clerk repeats an operation whose reply was lost. Without a table of executed operations, an Append happens twice.

Part: 3A
Caught by: TestUnreliable3A: get wrong value
Rate: 90%
Cause: executed twice
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def execute(self, op):
        with self.mu:
            self.done.pop(op.Client, None)
        super().execute(op)


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
