"""Your clerk starts here: the client of your shard controller. It works, but a server cannot recognise a repetition."""

if __name__ == "__main__":
    raise SystemExit("The tests start this code. To run them, type: pytest -m 4A --sim")

import random
import time
from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd
from shardctrler.api import Config

from .common import JoinArgs, JoinReply, LeaveArgs, LeaveReply, MoveArgs, MoveReply, QueryArgs, QueryReply


def nrand() -> int:
    """Return a random number, for example to tell clerks apart."""
    return random.getrandbits(62)


class Clerk:
    def __init__(self, servers: Sequence[ClientEnd]) -> None:
        self.servers = servers
        # your code

    def Query(self, num: int) -> Config:
        # your code
        reply: QueryReply = self.call("ShardCtrler.Query", QueryArgs(Num=num), QueryReply)
        return reply.Config

    def Join(self, servers: dict[int, list[str]]) -> None:
        # your code
        self.call("ShardCtrler.Join", JoinArgs(Servers=servers), JoinReply)

    def Leave(self, gids: list[int]) -> None:
        # your code
        self.call("ShardCtrler.Leave", LeaveArgs(GIDs=gids), LeaveReply)

    def Move(self, shard: int, gid: int) -> None:
        # your code
        self.call("ShardCtrler.Move", MoveArgs(Shard=shard, GID=gid), MoveReply)

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        """Try each server in turn until the leader answers, and return its reply."""
        while True:
            for server in self.servers:
                reply = reply_type()
                if server.Call(method, args, reply) and not reply.WrongLeader:
                    return reply
            time.sleep(0.1)


def MakeClerk(servers: Sequence[ClientEnd]) -> Clerk:
    return Clerk(servers)
