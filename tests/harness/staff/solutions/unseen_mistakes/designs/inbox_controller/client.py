"""The clerk of the shard controller."""

import random
import time
from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd
from shardctrler.api import Config

from .common import JoinArgs, JoinReply, LeaveArgs, LeaveReply, MoveArgs, MoveReply, QueryArgs, QueryReply

RETRY_PAUSE = 0.1  # seconds


def nrand() -> int:
    return random.getrandbits(62)


class Clerk:
    def __init__(self, servers: Sequence[ClientEnd]) -> None:
        self.servers = servers
        self.id = nrand()
        self.seq = 0
        self.leader = 0

    def Query(self, num: int) -> Config:
        return self.call("ShardCtrler.Query", QueryArgs(Num=num), QueryReply).Config

    def Join(self, servers: dict[int, list[str]]) -> None:
        self.call("ShardCtrler.Join", JoinArgs(Servers=servers), JoinReply)

    def Leave(self, gids: list[int]) -> None:
        self.call("ShardCtrler.Leave", LeaveArgs(GIDs=gids), LeaveReply)

    def Move(self, shard: int, gid: int) -> None:
        self.call("ShardCtrler.Move", MoveArgs(Shard=shard, GID=gid), MoveReply)

    def call(self, method: str, args: Any, reply_type: type) -> Any:
        """Number the request, and try each server in turn until the leader answers."""
        self.seq += 1
        args.ClerkId = self.id
        args.Seq = self.seq
        while True:
            for _ in self.servers:
                reply = reply_type()
                if self.servers[self.leader].Call(method, args, reply) and not reply.WrongLeader:
                    return reply
                self.leader = (self.leader + 1) % len(self.servers)
            time.sleep(RETRY_PAUSE)


def MakeClerk(servers: Sequence[ClientEnd]) -> Clerk:
    return Clerk(servers)
