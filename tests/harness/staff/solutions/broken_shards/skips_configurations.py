"""A group asks for the newest configuration, not for the next one.

The groups then disagree about who sends a shard to whom, and wait for ever.

Part: 4B
Caught by: TestConcurrent1: has not returned
Rate: 70%
Cause: hanging operation
Cause: wrong result
"""

import _with_state

import shardkv.server as base
from shardkv.api import Config
from shardkv.client import MakeClerk

__all__ = ["MakeClerk", "StartServer"]


class State(base.State):
    def apply(self, op):
        if not isinstance(op, Config):
            super().apply(op)
        elif op.Num > self.Current.Num and self.is_settled():
            self.take(op)


class ShardKV(_with_state.ShardKV):
    def take_next_config(self):
        with self.mu:
            if not self.state.is_settled():
                return False
            num = self.state.Current.Num
        config = self.mck.Query(-1)
        return config.Num > num and self.commit(config)


def StartServer(*args):
    kv = ShardKV(State, *args)
    kv.start()
    return kv
