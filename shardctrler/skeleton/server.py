"""Your shard controller starts here."""

if __name__ == "__main__":
    raise SystemExit("The tests start this code. To run them, type: pytest -m 4A --sim")

import threading
from collections.abc import Sequence
from dataclasses import dataclass

import labgob
from labrpc import ClientEnd
from raft.persister import Persister
from shardctrler.api import ApplyCh, Config, Make

from .common import JoinArgs, JoinReply, LeaveArgs, LeaveReply, MoveArgs, MoveReply, QueryArgs, QueryReply


@dataclass
class Op:
    """The command that you pass to Raft. Every field needs a type and a default value."""

    # your code


labgob.Register(Op)


class ShardCtrler:
    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister) -> None:
        self.mu = threading.Lock()
        self.me = me
        self.dead = threading.Event()
        self.configs = [Config()]  # by number. Make a new one from self.configs[-1].copy()
        # your code

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        # Start a thread that reads applyCh. Its loop has this shape:
        #
        #     while True:
        #         msg = self.applyCh.get()
        #         if msg is None:  # this server has been killed
        #             return
        #         if msg.CommandValid:
        #             ...  # execute msg.Command, the entry at msg.CommandIndex
        #         elif msg.SnapshotValid:
        #             ...  # only if you make snapshots: restore msg.Snapshot

    def Join(self, args: JoinArgs, reply: JoinReply) -> None:
        """RPC handler: fill in the reply."""
        # your code

    def Leave(self, args: LeaveArgs, reply: LeaveReply) -> None:
        """RPC handler: fill in the reply."""
        # your code

    def Move(self, args: MoveArgs, reply: MoveReply) -> None:
        """RPC handler: fill in the reply."""
        # your code

    def Query(self, args: QueryArgs, reply: QueryReply) -> None:
        """RPC handler: fill in the reply."""
        # your code

    def Kill(self) -> None:
        """Stop this server and its Raft. Check killed() in each of your loops, so that its thread ends."""
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartServer(servers: Sequence[ClientEnd], me: int, persister: Persister) -> ShardCtrler:
    """Start a server. Return quickly, and start threads for long work."""
    return ShardCtrler(servers, me, persister)
