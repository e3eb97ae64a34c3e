"""A sharded key/value server. One thread owns all state, and takes its work from an inbox.

The old owner pushes a shard to the new owner, and deletes the shard when the new owner has committed it.
"""

import io
import queue
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

import labgob
from labrpc import ClientEnd
from raft.api import ApplyMsg
from raft.persister import Persister
from shardkv.api import ApplyCh, Config, Make, MakeCtrlerClerk, MakeEnd, key2shard

from .common import (
    OK,
    ErrNoKey,
    ErrNotReady,
    ErrTimeout,
    ErrWrongGroup,
    ErrWrongLeader,
    GetArgs,
    GetReply,
    PushShardArgs,
    PushShardReply,
    PutAppendArgs,
    PutAppendReply,
)

COMMIT_TIMEOUT = 0.5  # seconds
POLL_INTERVAL = 0.08
TICK_INTERVAL = 0.05

# The states of a shard.
ABSENT = "absent"
ARRIVING = "arriving"
SERVING = "serving"
LEAVING = "leaving"


@dataclass
class ClientOp:
    Kind: str = ""  # "Get", "Put" or "Append"
    Key: str = ""
    Value: str = ""
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class ConfigOp:
    Next: Config = field(default_factory=Config)


@dataclass
class InstallOp:
    Num: int = 0
    Shard: int = 0
    Table: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)


@dataclass
class DeleteOp:
    Num: int = 0
    Shard: int = 0


@dataclass
class EmptyOp:
    """A new leader's first entry, which commits the entries of earlier terms."""

    Term: int = 0


for op_type in (ClientOp, ConfigOp, InstallOp, DeleteOp, EmptyOp):
    labgob.Register(op_type)

type Op = ClientOp | ConfigOp | InstallOp | DeleteOp | EmptyOp


@dataclass
class Shard:
    State: str = ABSENT
    Table: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)  # the last executed write, by clerk


@dataclass
class Result:
    err: str
    value: str = ""


@dataclass
class Waiter:
    op: Op
    future: Future[Result]


class ShardKV:
    def __init__(
        self,
        servers: Sequence[ClientEnd],
        me: int,
        persister: Persister,
        maxraftstate: int,
        gid: int,
        ctrlers: Sequence[ClientEnd],
        make_end: MakeEnd,
    ) -> None:
        self.me = me
        self.dead = threading.Event()
        self.persister = persister
        self.maxraftstate = maxraftstate
        self.gid = gid
        self.mck = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        self.inbox: queue.Queue[tuple[Callable[..., None], tuple] | None] = queue.Queue()

        # Only the inbox thread uses these attributes.
        self.config = Config()
        self.shards = [Shard() for _ in self.config.Shards]
        self.last_applied = 0
        self.waiting: dict[int, Waiter] = {}  # by log index
        self.pushing: set[tuple[int, int]] = set()  # the configuration and shard of each running push
        self.led_term = 0  # the last term in which this server added an empty entry
        self.restore(persister.ReadSnapshot())

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        for loop in (self.serve_inbox, self.forward_from_raft, self.poll_controller, self.tick):
            threading.Thread(target=loop, daemon=True).start()

    # RPC handlers

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        result = self.submit(ClientOp("Get", args.Key, "", args.ClerkId, args.Seq))
        reply.Err = result.err
        reply.Value = result.value

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        reply.Err = self.submit(ClientOp(args.Op, args.Key, args.Value, args.ClerkId, args.Seq)).err

    def PushShard(self, args: PushShardArgs, reply: PushShardReply) -> None:
        reply.Err = self.submit(InstallOp(args.Num, args.Shard, args.Table, args.LastSeq)).err

    def post(self, method: Callable[..., None], *args: Any) -> None:
        """Ask the inbox thread to call a method."""
        self.inbox.put((method, args))

    def submit(self, op: Op) -> Result:
        """Pass an operation to the inbox thread, and wait for its result."""
        future: Future[Result] = Future()
        self.post(self.on_request, op, future)
        try:
            return future.result(timeout=COMMIT_TIMEOUT)
        except TimeoutError:
            return Result(ErrTimeout)

    # Background threads

    def forward_from_raft(self) -> None:
        while (msg := self.applyCh.get()) is not None:
            if msg.CommandValid:
                self.post(self.on_command, msg.CommandIndex, msg.Command)
            elif msg.SnapshotValid:
                self.post(self.on_snapshot, msg)
        self.inbox.put(None)

    def tick(self) -> None:
        while not self.killed():
            self.post(self.on_tick)
            time.sleep(TICK_INTERVAL)

    def poll_controller(self) -> None:
        while not self.killed():
            wanted: Future[int | None] = Future()
            self.post(self.on_poll, wanted)
            try:
                num = wanted.result(timeout=COMMIT_TIMEOUT)
            except TimeoutError:
                continue
            if num is not None:
                config = self.mck.Query(num)
                if config.Num == num and self.submit(ConfigOp(config)).err == OK:
                    continue
            time.sleep(POLL_INTERVAL)

    def push(self, args: PushShardArgs, names: list[str]) -> None:
        """Offer a shard to each server of its new owner. If none confirms it, a later tick tries again."""
        for name in names:
            reply = PushShardReply()
            if self.make_end(name).Call("ShardKV.PushShard", args, reply) and reply.Err == OK:
                self.submit(DeleteOp(args.Num, args.Shard))
                break
        time.sleep(TICK_INTERVAL)
        self.post(self.on_push_done, args.Num, args.Shard)

    # The inbox thread

    def serve_inbox(self) -> None:
        while (item := self.inbox.get()) is not None and not self.killed():
            method, args = item
            method(*args)

    def on_request(self, op: Op, future: Future[Result]) -> None:
        if isinstance(op, ClientOp) and not self.serves(op.Key):
            future.set_result(Result(ErrWrongGroup))
            return
        if isinstance(op, InstallOp) and op.Num > self.config.Num:
            future.set_result(Result(ErrNotReady))
            return
        index, _, is_leader = self.rf.Start(op)
        if not is_leader:
            future.set_result(Result(ErrWrongLeader))
            return
        if replaced := self.waiting.get(index):
            replaced.future.set_result(Result(ErrWrongLeader))
        self.waiting[index] = Waiter(op, future)

    def on_poll(self, wanted: Future[int | None]) -> None:
        _, is_leader = self.rf.GetState()
        wanted.set_result(self.config.Num + 1 if is_leader and self.settled() else None)

    def on_tick(self) -> None:
        term, is_leader = self.rf.GetState()
        if not is_leader:
            return
        if term != self.led_term:
            self.led_term = term
            self.rf.Start(EmptyOp(term))
        for number, shard in enumerate(self.shards):
            if shard.State == LEAVING and (self.config.Num, number) not in self.pushing:
                self.pushing.add((self.config.Num, number))
                args = PushShardArgs(self.config.Num, number, dict(shard.Table), dict(shard.LastSeq))
                names = list(self.config.Groups[self.config.Shards[number]])
                threading.Thread(target=self.push, args=(args, names), daemon=True).start()

    def on_push_done(self, num: int, number: int) -> None:
        self.pushing.discard((num, number))

    def on_command(self, index: int, op: Op) -> None:
        if index <= self.last_applied:
            return
        self.last_applied = index
        result = self.execute(op)
        if waiter := self.waiting.pop(index, None):
            waiter.future.set_result(result if waiter.op == op else Result(ErrWrongLeader))
        if self.maxraftstate != -1 and self.persister.RaftStateSize() >= self.maxraftstate:
            self.rf.Snapshot(index, self.encode_state())

    def on_snapshot(self, msg: ApplyMsg) -> None:
        if not self.rf.CondInstallSnapshot(msg.SnapshotTerm, msg.SnapshotIndex, msg.Snapshot):
            return
        if msg.SnapshotIndex <= self.last_applied:
            return
        self.restore(msg.Snapshot)
        for index in [index for index in self.waiting if index <= self.last_applied]:
            self.waiting.pop(index).future.set_result(Result(ErrWrongLeader))

    def serves(self, key: str) -> bool:
        return self.shards[key2shard(key)].State == SERVING

    def settled(self) -> bool:
        """Return whether all transfers of the current configuration are complete."""
        return all(shard.State in (ABSENT, SERVING) for shard in self.shards)

    def execute(self, op: Op) -> Result:
        match op:
            case ClientOp():
                return self.execute_client_op(op)
            case ConfigOp():
                return self.change_config(op.Next)
            case InstallOp():
                return self.install_shard(op)
            case DeleteOp():
                return self.delete_shard(op)
        return Result(OK)

    def execute_client_op(self, op: ClientOp) -> Result:
        if not self.serves(op.Key):
            return Result(ErrWrongGroup)
        shard = self.shards[key2shard(op.Key)]
        if op.Kind == "Get":
            return Result(OK, shard.Table[op.Key]) if op.Key in shard.Table else Result(ErrNoKey)
        if op.Seq > shard.LastSeq.get(op.ClerkId, 0):
            if op.Kind == "Put":
                shard.Table[op.Key] = op.Value
            else:
                shard.Table[op.Key] = shard.Table.get(op.Key, "") + op.Value
            shard.LastSeq[op.ClerkId] = op.Seq
        return Result(OK)

    def change_config(self, config: Config) -> Result:
        if config.Num != self.config.Num + 1 or not self.settled():
            return Result(ErrNotReady)
        for number, (old, new) in enumerate(zip(self.config.Shards, config.Shards, strict=True)):
            if new == self.gid and old != self.gid:
                self.shards[number].State = SERVING if old == 0 else ARRIVING
            elif old == self.gid and new == 0:
                self.shards[number] = Shard()
            elif old == self.gid and new != self.gid:
                self.shards[number].State = LEAVING
        self.config = config.copy()
        return Result(OK)

    def install_shard(self, op: InstallOp) -> Result:
        if op.Num > self.config.Num:
            return Result(ErrNotReady)
        if op.Num == self.config.Num and self.shards[op.Shard].State == ARRIVING:
            self.shards[op.Shard] = Shard(SERVING, dict(op.Table), dict(op.LastSeq))
        return Result(OK)

    def delete_shard(self, op: DeleteOp) -> Result:
        if op.Num == self.config.Num and self.shards[op.Shard].State == LEAVING:
            self.shards[op.Shard] = Shard()
        return Result(OK)

    def encode_state(self) -> bytes:
        buffer = io.BytesIO()
        encoder = labgob.NewEncoder(buffer)
        encoder.Encode(self.last_applied)
        encoder.Encode(self.config)
        encoder.Encode(self.shards)
        return buffer.getvalue()

    def restore(self, snapshot: bytes | None) -> None:
        if not snapshot:
            return
        decoder = labgob.NewDecoder(io.BytesIO(snapshot))
        self.last_applied = decoder.Decode(int)
        self.config = decoder.Decode(Config)
        self.shards = decoder.Decode(list[Shard])

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartServer(
    servers: Sequence[ClientEnd],
    me: int,
    persister: Persister,
    maxraftstate: int,
    gid: int,
    ctrlers: Sequence[ClientEnd],
    make_end: MakeEnd,
) -> ShardKV:
    return ShardKV(servers, me, persister, maxraftstate, gid, ctrlers, make_end)
