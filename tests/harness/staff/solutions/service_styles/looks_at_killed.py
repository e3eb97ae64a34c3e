"""The applier looks at killed() after each message, so it does not expect None before Kill has begun."""

import kvraft.server as base
from kvraft.client import MakeClerk

__all__ = ["MakeClerk", "StartKVServer"]


class KVServer(base.KVServer):
    def applier(self):
        while True:
            msg = self.applyCh.get()
            if self.killed():
                return
            if msg.SnapshotValid:
                self.restore(msg.Snapshot)
            elif msg.CommandValid:
                self.execute(msg.Command)
                if self.needsSnapshot():
                    self.rf.Snapshot(msg.CommandIndex, self.snapshot())


def StartKVServer(*args):
    kv = KVServer(*args)
    kv.start()
    return kv
