"""A server of the key/value service: it executes the operations that Raft has committed, in Raft's order.

Each operation passes through the log, reads included: a leader that has been cut off without noticing must not answer
from old data. An operation may stand in the log several times, because a clerk repeats it until a server answers. The
server executes it once.
"""

import io
import threading
from collections.abc import Sequence
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make
from labrpc import ClientEnd
from raft.persister import Persister

from .common import OK, ErrNoKey, ErrWrongLeader, GetArgs, GetReply, PutAppendArgs, PutAppendReply

POLL = 0.1
"""s after which a waiting handler asks its Raft whether the server still leads."""

PATIENCE = 1.0
"""s after which a handler gives up. A leader without a majority commits nothing, though GetState says that it leads."""

FULL = 0.9
"""The share of maxraftstate at which the server makes a snapshot."""


@dataclass
class Op:
    """A command in the log."""

    Kind: str = ""  # "Get", "Put" or "Append"
    Key: str = ""
    Value: str = ""
    Client: int = 0
    Number: int = 0


labgob.Register(Op)


class KVServer:
    """One server. Handlers pass operations to Raft and wait. The thread `applier` executes what Raft has committed."""

    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> None:
        self.me = me
        self.persister = persister
        self.maxraftstate = maxraftstate  # bytes; -1: no snapshots
        self.dead = threading.Event()

        # Guards `data` and `done`. No thread holds it while it calls Raft, because Raft may be waiting for `applier`.
        self.mu = threading.Lock()
        self.applied = threading.Condition(self.mu)
        self.data: dict[str, str] = {}
        self.done: dict[int, int] = {}  # by client: the number of its last executed operation
        self.restore(persister.ReadSnapshot())

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)

    def start(self) -> None:
        threading.Thread(target=self.applier, name=f"server {self.me} applier", daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        """RPC handler."""
        if not self.commit(Op("Get", args.Key, "", args.Client, args.Number)):
            reply.Err = ErrWrongLeader
            return
        with self.mu:  # the data may include later operations: the Get has not returned yet, so it may see them
            reply.Err = OK if args.Key in self.data else ErrNoKey
            reply.Value = self.data.get(args.Key, "")

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        """RPC handler."""
        committed = self.commit(Op(args.Op, args.Key, args.Value, args.Client, args.Number))
        reply.Err = OK if committed else ErrWrongLeader

    def commit(self, op: Op) -> bool:
        """Pass an operation to Raft, and wait until this server has executed it.

        Return False if the server does not lead, or after PATIENCE. The operation may still be executed later.
        """
        _, term, leads = self.rf.Start(op)
        for _ in range(round(PATIENCE / POLL)):
            if not leads or self.killed():
                return False
            with self.applied:
                if self.applied.wait_for(lambda: self.done.get(op.Client, 0) >= op.Number, POLL):
                    return True
            leads = self.rf.GetState() == (term, True)  # in another term, the entry may have been replaced
        return False

    def applier(self) -> None:
        """Execute what Raft has committed, until the harness closes the channel."""
        while (msg := self.applyCh.get()) is not None:
            if msg.SnapshotValid:
                if self.rf.CondInstallSnapshot(msg.SnapshotTerm, msg.SnapshotIndex, msg.Snapshot):
                    self.restore(msg.Snapshot)
            elif msg.CommandValid:
                self.execute(msg.Command)
                if self.needsSnapshot():
                    self.rf.Snapshot(msg.CommandIndex, self.snapshot())

    def execute(self, op: Op) -> None:
        with self.applied:
            if op.Number <= self.done.get(op.Client, 0):
                return
            if op.Kind == "Put":
                self.data[op.Key] = op.Value
            elif op.Kind == "Append":
                self.data[op.Key] = self.data.get(op.Key, "") + op.Value
            self.done[op.Client] = op.Number
            self.applied.notify_all()

    def needsSnapshot(self) -> bool:
        return 0 < self.maxraftstate * FULL < self.persister.RaftStateSize()

    def snapshot(self) -> bytes:
        """Encode what replaces the log up to now: the data, and the numbers of the executed operations."""
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        with self.mu:
            e.Encode(self.data)
            e.Encode(self.done)
        return w.getvalue()

    def restore(self, snapshot: bytes) -> None:
        if snapshot:
            d = labgob.NewDecoder(io.BytesIO(snapshot))
            with self.applied:
                self.data = d.Decode(dict[str, str])
                self.done = d.Decode(dict[int, int])
                self.applied.notify_all()

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartKVServer(servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> KVServer:
    kv = KVServer(servers, me, persister, maxraftstate)
    kv.start()
    return kv
