"""A handler waits until its operation is executed, however long that takes.

A leader that is cut off never executes it. The clerk could go to another server, but does not get an answer.

Part: 3A
Caught by: TestManyPartitionsOneClient3A: has not returned
Rate: 80%
Cause: handler waits
"""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def commit(self, op):
        if not self.rf.Start(op)[2]:
            return False
        with self.applied:
            return self.applied.wait_for(lambda: self.done.get(op.Client, 0) >= op.Number)


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
