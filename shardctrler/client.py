"""The clerk: a client of the shard controller."""

import random
import time
from collections.abc import Sequence
from typing import TypeVar

from labrpc import ClientEnd
from shardctrler.api import Config

from .common import JoinArgs, JoinReply, LeaveArgs, LeaveReply, MoveArgs, MoveReply, QueryArgs, QueryReply

PAUSE = 0.05
"""s to wait after a round through all servers: they are probably electing a leader."""

Reply = TypeVar("Reply", JoinReply, LeaveReply, MoveReply, QueryReply)


class Clerk:
    """A client with one operation at a time.

    The servers recognise a repeated operation by the clerk's id and the operation's number, and execute it once.
    """

    def __init__(self, servers: Sequence[ClientEnd]) -> None:
        self.servers = servers
        self.id = random.getrandbits(62)
        self.number = 0  # of the last operation
        self.leader = 0  # index in `servers`: the server that answered last, or the next one to try

    def Join(self, servers: dict[int, list[str]]) -> None:
        self.call("ShardCtrler.Join", JoinArgs(servers), JoinReply)

    def Leave(self, gids: list[int]) -> None:
        self.call("ShardCtrler.Leave", LeaveArgs(gids), LeaveReply)

    def Move(self, shard: int, gid: int) -> None:
        self.call("ShardCtrler.Move", MoveArgs(shard, gid), MoveReply)

    def Query(self, num: int) -> Config:
        return self.call("ShardCtrler.Query", QueryArgs(num), QueryReply).Config

    def call(self, method: str, args: JoinArgs | LeaveArgs | MoveArgs | QueryArgs, reply_type: type[Reply]) -> Reply:
        """Number an operation, and send it to the servers in turn until the leader answers."""
        self.number += 1
        args.Client, args.Number = self.id, self.number
        while True:
            reply = reply_type()
            if self.servers[self.leader].Call(method, args, reply) and not reply.WrongLeader:
                return reply
            self.leader = (self.leader + 1) % len(self.servers)
            if self.leader == 0:
                time.sleep(PAUSE)


def MakeClerk(servers: Sequence[ClientEnd]) -> Clerk:
    return Clerk(servers)
