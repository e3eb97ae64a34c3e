"""A key/value server: Store is the replicated state machine, and KVServer connects it to Raft."""

import io
import threading
from collections.abc import Sequence
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make
from labrpc import ClientEnd
from raft.persister import Persister

from .common import OK, ErrNoKey, ErrTimeout, ErrWrongLeader, GetArgs, GetReply, PutAppendArgs, PutAppendReply

COMMIT_TIMEOUT = 0.5


@dataclass
class Op:
    kind: str = ""
    key: str = ""
    value: str = ""
    client_id: int = 0
    seq: int = 0


labgob.Register(Op)


class Store:
    """The table, and the number of each clerk's last write."""

    def __init__(self) -> None:
        self.data: dict[str, str] = {}
        self.last_seq: dict[int, int] = {}

    def execute(self, op: Op) -> tuple[str, str]:
        if op.kind == "Get":
            if op.key not in self.data:
                return ErrNoKey, ""
            return OK, self.data[op.key]
        if op.seq > self.last_seq.get(op.client_id, 0):
            self.write(op)
            self.last_seq[op.client_id] = op.seq
        return OK, ""

    def write(self, op: Op) -> None:
        if op.kind == "Put":
            self.data[op.key] = op.value
        else:
            self.data[op.key] = self.data.get(op.key, "") + op.value

    def dump(self, encoder) -> None:
        encoder.Encode(self.data)
        encoder.Encode(self.last_seq)

    def load(self, decoder) -> None:
        self.data = decoder.Decode(dict[str, str])
        self.last_seq = decoder.Decode(dict[int, int])


class Waiter:
    """A handler that waits for its operation."""

    def __init__(self, op: Op) -> None:
        self.op = op
        self.done = threading.Event()
        self.result = (ErrWrongLeader, "")


class KVServer:
    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> None:
        self.mu = threading.Lock()
        self.me = me
        self.dead = threading.Event()
        self.persister = persister
        self.maxraftstate = maxraftstate
        self.store = Store()
        self.last_applied = 0
        self.waiters: dict[int, Waiter] = {}
        self.restore(persister.ReadSnapshot())

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        threading.Thread(target=self.apply_loop, name=f"kv applier {me}", daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        reply.Err, reply.Value = self.submit(Op("Get", args.Key, "", args.ClientId, args.Seq))

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        reply.Err, _ = self.submit(Op(args.Op, args.Key, args.Value, args.ClientId, args.Seq))

    def submit(self, op: Op) -> tuple[str, str]:
        waiter = Waiter(op)
        with self.mu:
            index, _, is_leader = self.rf.Start(op)
            if not is_leader:
                return ErrWrongLeader, ""
            self.waiters[index] = waiter
        finished = waiter.done.wait(COMMIT_TIMEOUT)
        with self.mu:
            if self.waiters.get(index) is waiter:
                del self.waiters[index]
            return waiter.result if finished else (ErrTimeout, "")

    def apply_loop(self) -> None:
        while not self.killed():
            msg = self.applyCh.get()
            if msg is None:
                return
            with self.mu:
                if msg.CommandValid and msg.CommandIndex > self.last_applied:
                    self.apply(msg.CommandIndex, msg.Command)
                elif msg.SnapshotValid and msg.SnapshotIndex > self.last_applied:
                    self.restore(msg.Snapshot)

    def apply(self, index: int, op: Op) -> None:
        result = self.store.execute(op)
        self.last_applied = index
        waiter = self.waiters.pop(index, None)
        if waiter is not None:
            if waiter.op == op:
                waiter.result = result
            waiter.done.set()
        if self.maxraftstate != -1 and self.persister.RaftStateSize() >= self.maxraftstate:
            self.rf.Snapshot(index, self.make_snapshot())

    def make_snapshot(self) -> bytes:
        buffer = io.BytesIO()
        encoder = labgob.NewEncoder(buffer)
        encoder.Encode(self.last_applied)
        self.store.dump(encoder)
        return buffer.getvalue()

    def restore(self, snapshot: bytes) -> None:
        if not snapshot:
            return
        decoder = labgob.NewDecoder(io.BytesIO(snapshot))
        self.last_applied = decoder.Decode(int)
        self.store.load(decoder)

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartKVServer(servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> KVServer:
    return KVServer(servers, me, persister, maxraftstate)
