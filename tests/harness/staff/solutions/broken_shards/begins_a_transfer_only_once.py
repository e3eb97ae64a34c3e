"""Only the leader that has committed a configuration sends the shards that it moves.

If this leader crashes or is deposed during the transfer, the next leader does not resume it.
TestConcurrent3 often hangs.

Part: 4B
"""

import shardkv.server as base
from shardkv.client import MakeClerk

__all__ = ["MakeClerk", "StartServer"]


class ShardKV(base.ShardKV):
    def reconfigurer(self):
        current_term = 0
        while not self.dead.wait(base.POLL):
            term, leads = self.rf.GetState()
            if leads and (term == current_term or self.commit(base.NoOp())):
                current_term = term
                while self.take_next_config():
                    self.send_all_shards()


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
