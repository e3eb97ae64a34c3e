"""A server of one group. The old owner pushes a shard, and drops it once the new owner has committed it."""

import queue
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

import labgob
from labrpc import ClientEnd
from raft.persister import Persister
from shardkv.api import ApplyCh, Config, Make, MakeCtrlerClerk, MakeEnd, NShards, key2shard

from .common import (
    OK,
    ErrNoKey,
    ErrNotReady,
    ErrWrongGroup,
    ErrWrongLeader,
    GetArgs,
    GetReply,
    PutAppendArgs,
    PutAppendReply,
    ReceiveShardArgs,
    ReceiveShardReply,
)

POLL_INTERVAL = 0.08
COMMIT_TIMEOUT = 0.5

ABSENT = "absent"
SERVING = "serving"
INCOMING = "incoming"
OUTGOING = "outgoing"


@dataclass
class Shard:
    status: str = ABSENT
    data: dict[str, str] = field(default_factory=dict)
    last_seq: dict[int, int] = field(default_factory=dict)


@dataclass
class SavedState:
    last_applied: int = 0
    config: Config = field(default_factory=Config)
    shards: list[Shard] = field(default_factory=list)


@dataclass
class ClientOp:
    kind: str = ""
    key: str = ""
    value: str = ""
    client_id: int = 0
    seq: int = 0


@dataclass
class ConfigOp:
    config: Config = field(default_factory=Config)


@dataclass
class InstallOp:
    num: int = 0
    shard: int = 0
    data: dict[str, str] = field(default_factory=dict)
    last_seq: dict[int, int] = field(default_factory=dict)


@dataclass
class DropOp:
    num: int = 0
    shard: int = 0


@dataclass
class EmptyOp:
    term: int = 0


labgob.Register(ClientOp)
labgob.Register(ConfigOp)
labgob.Register(InstallOp)
labgob.Register(DropOp)
labgob.Register(EmptyOp)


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
        self.mu = threading.Lock()
        self.me = me
        self.dead = threading.Event()
        self.persister = persister
        self.maxraftstate = maxraftstate
        self.gid = gid
        self.mck = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end

        self.config = Config()
        self.shards = [Shard() for _ in range(NShards)]
        self.last_applied = 0
        self.restore(persister.ReadSnapshot())

        self.pending: dict[int, queue.Queue] = {}
        self.sending: set[tuple[int, int]] = set()  # (configuration, shard) of the running transfers
        self.led_term = 0

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        threading.Thread(target=self.apply_loop, daemon=True).start()
        for task in (self.poll_config, self.start_transfers, self.open_term):
            threading.Thread(target=self.repeat_as_leader, args=(task,), daemon=True).start()

    # RPC handlers

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        reply.Err, reply.Value = self.request(ClientOp("Get", args.Key))

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        reply.Err, _ = self.request(ClientOp(args.Op, args.Key, args.Value, args.ClientId, args.Seq))

    def ReceiveShard(self, args: ReceiveShardArgs, reply: ReceiveShardReply) -> None:
        with self.mu:
            if args.ConfigNum > self.config.Num:
                reply.Err = ErrNotReady
                return
        reply.Err, _ = self.propose(InstallOp(args.ConfigNum, args.Shard, args.Data, args.LastSeq))

    def request(self, op: ClientOp) -> tuple[str, str]:
        with self.mu:
            if self.shards[key2shard(op.key)].status != SERVING:
                return ErrWrongGroup, ""
        return self.propose(op)

    def propose(self, op: Any) -> tuple[str, str]:
        """Put `op` into the log, and return its result."""
        results = queue.Queue()
        with self.mu:
            index, _, is_leader = self.rf.Start(op)
            if not is_leader:
                return ErrWrongLeader, ""
            self.pending[index] = results
        try:
            applied, result = results.get(timeout=COMMIT_TIMEOUT)
        except queue.Empty:
            return ErrWrongLeader, ""
        finally:
            with self.mu:
                self.pending.pop(index, None)
        return result if applied == op else (ErrWrongLeader, "")

    # The state machine

    def apply_loop(self) -> None:
        while (msg := self.applyCh.get()) is not None:
            with self.mu:
                if msg.SnapshotValid and msg.SnapshotIndex > self.last_applied:
                    self.restore(msg.Snapshot)
                elif msg.CommandValid and msg.CommandIndex > self.last_applied:
                    self.last_applied = msg.CommandIndex
                    result = self.execute(msg.Command)
                    if msg.CommandIndex in self.pending:
                        self.pending[msg.CommandIndex].put((msg.Command, result))
                    self.maybe_snapshot()

    def execute(self, op: Any) -> tuple[str, str]:
        match op:
            case ClientOp():
                return self.execute_client(op)
            case ConfigOp():
                self.adopt_config(op.config)
            case InstallOp():
                self.install_shard(op)
            case DropOp():
                self.drop_shard(op)
        return OK, ""

    def execute_client(self, op: ClientOp) -> tuple[str, str]:
        shard = self.shards[key2shard(op.key)]
        if shard.status != SERVING:
            return ErrWrongGroup, ""
        if op.kind == "Get":
            return (OK, shard.data[op.key]) if op.key in shard.data else (ErrNoKey, "")
        if op.seq > shard.last_seq.get(op.client_id, 0):
            prefix = shard.data.get(op.key, "") if op.kind == "Append" else ""
            shard.data[op.key] = prefix + op.value
            shard.last_seq[op.client_id] = op.seq
        return OK, ""

    def settled(self) -> bool:
        return all(shard.status in (SERVING, ABSENT) for shard in self.shards)

    def adopt_config(self, config: Config) -> None:
        if config.Num != self.config.Num + 1 or not self.settled():
            return
        for shard, old, new in zip(self.shards, self.config.Shards, config.Shards, strict=True):
            if new == self.gid and old != self.gid:
                shard.status = SERVING if old == 0 else INCOMING
            elif old == self.gid and new != self.gid:
                shard.status = OUTGOING
        self.config = config.copy()

    def install_shard(self, op: InstallOp) -> None:
        if op.num == self.config.Num and self.shards[op.shard].status == INCOMING:
            self.shards[op.shard] = Shard(SERVING, dict(op.data), dict(op.last_seq))

    def drop_shard(self, op: DropOp) -> None:
        if op.num == self.config.Num and self.shards[op.shard].status == OUTGOING:
            self.shards[op.shard] = Shard()

    def maybe_snapshot(self) -> None:
        if self.maxraftstate != -1 and self.persister.RaftStateSize() >= self.maxraftstate:
            state = SavedState(self.last_applied, self.config, self.shards)
            self.rf.Snapshot(self.last_applied, labgob.encode(state))

    def restore(self, snapshot: bytes) -> None:
        if snapshot:
            state = labgob.decode(snapshot, SavedState)
            self.last_applied = state.last_applied
            self.config = state.config
            self.shards = state.shards

    # The leader's background tasks

    def repeat_as_leader(self, task: Callable[[], None]) -> None:
        while not self.dead.wait(POLL_INTERVAL):
            _, is_leader = self.rf.GetState()
            if is_leader:
                task()

    def open_term(self) -> None:
        """Add an entry in each new term, so that Raft commits the entries of earlier terms."""
        term, _ = self.rf.GetState()
        if term != self.led_term and self.rf.Start(EmptyOp(term))[2]:
            self.led_term = term

    def poll_config(self) -> None:
        with self.mu:
            if not self.settled():
                return
            wanted = self.config.Num + 1
        config = self.mck.Query(wanted)
        if config.Num == wanted:
            self.propose(ConfigOp(config))

    def start_transfers(self) -> None:
        with self.mu:
            for number, shard in enumerate(self.shards):
                if shard.status == OUTGOING and (self.config.Num, number) not in self.sending:
                    self.sending.add((self.config.Num, number))
                    args = ReceiveShardArgs(self.config.Num, number, dict(shard.data), dict(shard.last_seq))
                    names = self.config.Groups[self.config.Shards[number]]
                    threading.Thread(target=self.transfer, args=(names, args), daemon=True).start()

    def transfer(self, names: list[str], args: ReceiveShardArgs) -> None:
        for name in names:
            reply = ReceiveShardReply()
            if self.make_end(name).Call("ShardKV.ReceiveShard", args, reply) and reply.Err == OK:
                self.propose(DropOp(args.ConfigNum, args.Shard))
                break
        with self.mu:
            self.sending.discard((args.ConfigNum, args.Shard))

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()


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
