"""Your key/value server starts here."""

if __name__ == "__main__":
    raise SystemExit("The tests start this code. To run them, type: pytest -m 3A --sim")

import threading
from collections.abc import Sequence
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make
from labrpc import ClientEnd
from raft.persister import Persister

from .common import GetArgs, GetReply, PutAppendArgs, PutAppendReply


@dataclass
class Op:
    """The command that you pass to Raft. Every field needs a type and a default value."""

    # your code


labgob.Register(Op)


class KVServer:
    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> None:
        self.mu = threading.Lock()
        self.me = me
        self.dead = threading.Event()
        self.maxraftstate = maxraftstate  # 3B: make a snapshot when the saved Raft state is about this large; -1: never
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
        #             ...  # 3B: restore msg.Snapshot, the state up to msg.SnapshotIndex

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        """RPC handler: fill in the reply."""
        # your code

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        """RPC handler: fill in the reply."""
        # your code

    def Kill(self) -> None:
        """Stop this server and its Raft. Check killed() in each of your loops, so that its thread ends."""
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartKVServer(servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> KVServer:
    """Start a server. Return quickly, and start threads for long work."""
    return KVServer(servers, me, persister, maxraftstate)
