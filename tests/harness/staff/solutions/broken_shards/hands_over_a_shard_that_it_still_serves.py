"""A leader sends the shards that it loses as soon as it sees a configuration, and commits the configuration afterwards.

The group serves these shards in between, and the new owner never gets those writes.

Part: 4B
Caught by: TestConcurrent1: Get(N): expected:
Rate: 80%
Cause: lost value
"""

import shardkv.server as base
from shardkv.client import MakeClerk
from shardkv.common import InstallShardsArgs

__all__ = ["MakeClerk", "StartServer"]


class ShardKV(base.ShardKV):
    def take_next_config(self):
        with self.mu:
            if not self.state.is_settled():
                return False
            wanted = self.state.Current.Num + 1
        config = self.mck.Query(wanted)
        if config.Num != wanted:
            return False
        with self.mu:
            copies = {number: shard.copy() for number, shard in self.state.Shards.items()}
        for gid, names in config.Groups.items():
            lost = {number: shard for number, shard in copies.items() if config.Shards[number] == gid != self.gid}
            if lost:
                self.send_shards(names, InstallShardsArgs(config.Num, lost))
        return self.rf.GetState()[1] and self.commit(config)


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
