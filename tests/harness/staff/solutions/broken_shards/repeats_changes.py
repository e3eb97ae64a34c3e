"""The controller executes a repeated Join, Leave or Move again.

That looks harmless, but it makes a surplus configuration, and can undo another client's change. The tests of part 4A
lose no messages, so no clerk repeats a change there.

Part: 4A
Caught by: nothing
"""

import shardctrler.server as base
from shardctrler.client import MakeClerk

__all__ = ["MakeClerk", "StartServer"]


class ShardCtrler(base.ShardCtrler):
    def execute(self, op):
        with self.applied:
            if not isinstance(op, base.QueryArgs):
                self.configs.append(base.changed(self.configs[-1], op))
            self.done[op.Client] = max(op.Number, self.done.get(op.Client, 0))
            self.applied.notify_all()


def StartServer(servers, me, persister):
    sc = ShardCtrler(servers, me, persister)
    sc.start()
    return sc
