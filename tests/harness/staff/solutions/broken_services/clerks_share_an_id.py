"""All clerks have the same id.

The servers take an operation of one clerk for a repeated one of another.

Part: 3A
Caught by: TestConcurrent3A: get wrong value
Rate: 95%
Cause: looks repeated
"""

import kvraft.client as base
from kvraft.server import StartKVServer

__all__ = ["MakeClerk", "StartKVServer"]


class Clerk(base.Clerk):
    def __init__(self, servers):
        super().__init__(servers)
        self.id = 1


def MakeClerk(servers):
    return Clerk(servers)
