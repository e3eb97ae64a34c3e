"""A correct service that does the least that the assignment allows.

A group serves nothing during a change, so it does not solve challenge 2. It also takes most of a second for each
configuration.
"""

import time

import shardkv.server as base
from shardkv.api import Config
from shardkv.client import MakeClerk
from shardkv.common import ErrWrongGroup

__all__ = ["MakeClerk", "StartServer"]

DELAY = 0.7  # s before each configuration, in addition to the polling and the transfer


class ShardKV(base.ShardKV):
    def Get(self, args, reply):
        if self.is_changing():
            reply.Err = ErrWrongGroup
        else:
            super().Get(args, reply)

    def PutAppend(self, args, reply):
        if self.is_changing():
            reply.Err = ErrWrongGroup
        else:
            super().PutAppend(args, reply)

    def is_changing(self):
        """A deposed leader must not say so, because a clerk would stay with it for as long as it is cut off."""
        with self.mu:
            is_settled = self.state.is_settled()
        return not is_settled and self.commit(base.NoOp())

    def commit(self, op):
        if isinstance(op, Config):
            time.sleep(DELAY)
        return super().commit(op)


def StartServer(*args):
    kv = ShardKV(*args)
    kv.start()
    return kv
