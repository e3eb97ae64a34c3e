"""A key/value server. One thread owns all state, and takes requests and Raft's messages from an inbox."""

import io
import queue
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make
from labrpc import ClientEnd
from raft.api import ApplyMsg
from raft.persister import Persister

from .common import OK, ErrNoKey, ErrTimeout, ErrWrongLeader, GetArgs, GetReply, PutAppendArgs, PutAppendReply

COMMIT_TIMEOUT = 0.5  # seconds


@dataclass
class Op:
    Kind: str = ""  # "Get", "Put" or "Append"
    Key: str = ""
    Value: str = ""
    ClerkId: int = 0
    Seq: int = 0


labgob.Register(Op)


@dataclass
class Result:
    err: str
    value: str = ""


@dataclass
class Request:
    """An operation, and the future on which its handler waits."""

    op: Op
    future: Future[Result]


class KVServer:
    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> None:
        self.me = me
        self.dead = threading.Event()
        self.persister = persister
        self.maxraftstate = maxraftstate
        self.inbox: queue.Queue[Request | ApplyMsg | None] = queue.Queue()

        # Only the inbox thread uses these attributes.
        self.table: dict[str, str] = {}
        self.last_seq: dict[int, int] = {}  # the last executed write, by clerk
        self.last_applied = 0
        self.waiting: dict[int, Request] = {}  # by log index
        self.restore(persister.ReadSnapshot())

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        threading.Thread(target=self.forward_from_raft, daemon=True).start()
        threading.Thread(target=self.serve_inbox, daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        result = self.submit(Op(Kind="Get", Key=args.Key, ClerkId=args.ClerkId, Seq=args.Seq))
        reply.Err = result.err
        reply.Value = result.value

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        result = self.submit(Op(Kind=args.Op, Key=args.Key, Value=args.Value, ClerkId=args.ClerkId, Seq=args.Seq))
        reply.Err = result.err

    def submit(self, op: Op) -> Result:
        """Pass an operation to the inbox thread, and wait for its result."""
        future: Future[Result] = Future()
        self.inbox.put(Request(op, future))
        try:
            return future.result(timeout=COMMIT_TIMEOUT)
        except TimeoutError:
            return Result(ErrTimeout)

    def forward_from_raft(self) -> None:
        while (msg := self.applyCh.get()) is not None:
            self.inbox.put(msg)
        self.inbox.put(None)

    def serve_inbox(self) -> None:
        while (item := self.inbox.get()) is not None and not self.killed():
            if isinstance(item, Request):
                self.on_request(item)
            elif item.CommandValid:
                self.on_command(item.CommandIndex, item.Command)
            elif item.SnapshotValid:
                self.on_snapshot(item)

    def on_request(self, request: Request) -> None:
        index, _, is_leader = self.rf.Start(request.op)
        if not is_leader:
            request.future.set_result(Result(ErrWrongLeader))
            return
        if replaced := self.waiting.get(index):
            replaced.future.set_result(Result(ErrWrongLeader))
        self.waiting[index] = request

    def on_command(self, index: int, op: Op) -> None:
        if index <= self.last_applied:
            return
        self.last_applied = index
        result = self.execute(op)
        if request := self.waiting.pop(index, None):
            same = (request.op.ClerkId, request.op.Seq) == (op.ClerkId, op.Seq)
            request.future.set_result(result if same else Result(ErrWrongLeader))
        if self.maxraftstate != -1 and self.persister.RaftStateSize() >= self.maxraftstate:
            self.rf.Snapshot(index, self.encode_state())

    def execute(self, op: Op) -> Result:
        if op.Kind == "Get":
            return Result(OK, self.table[op.Key]) if op.Key in self.table else Result(ErrNoKey)
        if op.Seq > self.last_seq.get(op.ClerkId, 0):
            if op.Kind == "Put":
                self.table[op.Key] = op.Value
            else:
                self.table[op.Key] = self.table.get(op.Key, "") + op.Value
            self.last_seq[op.ClerkId] = op.Seq
        return Result(OK)

    def on_snapshot(self, msg: ApplyMsg) -> None:
        if not self.rf.CondInstallSnapshot(msg.SnapshotTerm, msg.SnapshotIndex, msg.Snapshot):
            return
        if msg.SnapshotIndex <= self.last_applied:
            return
        self.restore(msg.Snapshot)
        # The snapshot does not say which operations it covers, so their clerks must retry.
        for index in [index for index in self.waiting if index <= self.last_applied]:
            self.waiting.pop(index).future.set_result(Result(ErrWrongLeader))

    def encode_state(self) -> bytes:
        buffer = io.BytesIO()
        encoder = labgob.NewEncoder(buffer)
        encoder.Encode(self.last_applied)
        encoder.Encode(self.table)
        encoder.Encode(self.last_seq)
        return buffer.getvalue()

    def restore(self, snapshot: bytes | None) -> None:
        if not snapshot:
            return
        decoder = labgob.NewDecoder(io.BytesIO(snapshot))
        self.last_applied = decoder.Decode(int)
        self.table = decoder.Decode(dict[str, str])
        self.last_seq = decoder.Decode(dict[int, int])

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartKVServer(servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int) -> KVServer:
    return KVServer(servers, me, persister, maxraftstate)
