"""A leader answers a Get from its own data.

A leader that was cut off, and does not know yet that there is a newer one, returns old values.

Part: 3A
Caught by: TestPersistPartitionUnreliableLinearizable3A: history is not linearizable
Rate: 40%
Cause: reads without the log
Cause: answers in a minority
"""

import kvraft.server as base
from kvraft.client import MakeClerk
from kvraft.common import OK, ErrWrongLeader

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def Get(self, args, reply):
        if not self.rf.GetState()[1]:
            reply.Err = ErrWrongLeader
            return
        with self.mu:
            reply.Err = OK
            reply.Value = self.data.get(args.Key, "")


def StartKVServer(servers, me, persister, maxraftstate):
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
