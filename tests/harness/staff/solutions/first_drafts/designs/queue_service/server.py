"""Your key/value server starts here."""

from __future__ import annotations

import io
import queue
import threading
from collections.abc import Sequence
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make
from labrpc import ClientEnd
from raft.persister import Persister

from .common import OK, ErrNoKey, ErrTimeout, ErrWrongLeader, GetArgs, GetReply, PutAppendArgs, PutAppendReply


@dataclass
class Op:
    """The command that you pass to Raft. Every field needs a type and a default value."""

    Kind: str = ""
    Key: str = ""
    Value: str = ""
    ClientId: int = 0
    RequestId: int = 0


labgob.Register(Op)


class KVServer:
    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> None:
        self.mu = threading.Lock()
        self.me = me
        self.dead = threading.Event()
        self.maxraftstate = maxraftstate  # 3B: make a snapshot when the saved Raft state is about this large; -1: never
        self.persister = persister
        self.store = {}
        self.last_request = {}  # client id -> request id
        self.waiting = {}  # log index -> queue
        self.last_applied = 0

        self.applyCh = ApplyCh()  # applyCh.get() returns the next message, or None when this server has been killed
        self.rf = Make(servers, me, persister, self.applyCh)
        self.load_snapshot(persister.ReadSnapshot())
        threading.Thread(target=self.apply_loop, daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        """RPC handler: fill in the reply."""
        op = Op("Get", args.Key, "", args.ClientId, args.RequestId)
        reply.Err, reply.Value = self.submit(op)

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        """RPC handler: fill in the reply."""
        op = Op(args.Op, args.Key, args.Value, args.ClientId, args.RequestId)
        reply.Err, _ = self.submit(op)

    def submit(self, op):
        with self.mu:
            index, term, is_leader = self.rf.Start(op)
            if not is_leader:
                return ErrWrongLeader, ""
            q = queue.Queue()
            self.waiting[index] = q
        try:
            done, err, value = q.get(timeout=0.5)
        except queue.Empty:
            return ErrTimeout, ""
        finally:
            with self.mu:
                self.waiting.pop(index, None)
        if done.ClientId != op.ClientId or done.RequestId != op.RequestId:
            return ErrWrongLeader, ""
        return err, value

    def execute(self, op):
        if op.Kind == "Get":
            if op.Key not in self.store:
                return ErrNoKey, ""
            return OK, self.store[op.Key]
        if op.RequestId > self.last_request.get(op.ClientId, 0):
            if op.Kind == "Put":
                self.store[op.Key] = op.Value
            else:
                self.store[op.Key] = self.store.get(op.Key, "") + op.Value
            self.last_request[op.ClientId] = op.RequestId
        return OK, ""

    def apply_loop(self):
        while not self.killed():
            msg = self.applyCh.get()
            if msg is None:
                return
            with self.mu:
                if msg.CommandValid:
                    if msg.CommandIndex <= self.last_applied:
                        continue
                    self.last_applied = msg.CommandIndex
                    op = msg.Command
                    err, value = self.execute(op)
                    if msg.CommandIndex in self.waiting:
                        self.waiting[msg.CommandIndex].put((op, err, value))
                    if self.maxraftstate != -1 and self.persister.RaftStateSize() >= self.maxraftstate:
                        self.rf.Snapshot(msg.CommandIndex, self.make_snapshot())
                elif msg.SnapshotValid and msg.SnapshotIndex > self.last_applied:
                    self.load_snapshot(msg.Snapshot)

    def make_snapshot(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.last_applied)
        e.Encode(self.store)
        e.Encode(self.last_request)
        return w.getvalue()

    def load_snapshot(self, data):
        if not data:
            return
        d = labgob.NewDecoder(io.BytesIO(data))
        self.last_applied = d.Decode(int)
        self.store = d.Decode(dict[str, str])
        self.last_request = d.Decode(dict[int, int])

    def Kill(self) -> None:
        """Stop this server and its Raft. Check killed() in each of your loops, so that its thread ends."""
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartKVServer(servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> KVServer:
    """Start a server. Return quickly, and start threads for long work."""
    return KVServer(servers, me, persister, maxraftstate)
