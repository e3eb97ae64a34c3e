"""A new leader adds no empty command to the log.

Raft commits old entries only with one of the leader's term. After a restart, the group may wait for a shard that is in
its log already. If no clerk comes to this group, it never takes the next configuration, and other groups wait for it.
TestConcurrent3 sometimes hangs.

Part: 4B
"""

import shardkv.server as base
from shardkv.client import MakeClerk

__all__ = ["MakeClerk", "StartServer"]


class ShardKV(base.ShardKV):
    def reconfigurer(self):
        while not self.dead.wait(base.POLL):
            if self.rf.GetState()[1]:
                self.send_all_shards()
                while self.take_next_config():
                    self.send_all_shards()


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
