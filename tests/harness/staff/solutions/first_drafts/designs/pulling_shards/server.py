"""Your sharded key/value server starts here."""

from __future__ import annotations

import io
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

import labgob
from labrpc import ClientEnd
from raft.persister import Persister
from shardkv.api import ApplyCh, Config, Make, MakeCtrlerClerk, MakeEnd, key2shard

from .common import (
    OK,
    ErrNotReady,
    ErrTimeout,
    ErrWrongGroup,
    ErrWrongLeader,
    FetchArgs,
    FetchReply,
    GetArgs,
    GetReply,
    PutAppendArgs,
    PutAppendReply,
)

NSHARDS = 10


@dataclass
class Op:
    """The command that you pass to Raft. Every field needs a type and a default value."""

    Type: str = ""
    Key: str = ""
    Value: str = ""
    ClientId: int = 0
    Seq: int = 0


@dataclass
class ConfigOp:
    New: Config = field(default_factory=Config)


@dataclass
class InstallOp:
    Num: int = 0
    Shard: int = 0
    Data: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)


labgob.Register(Op)
labgob.Register(ConfigOp)
labgob.Register(InstallOp)


class Waiter:
    def __init__(self, op):
        self.op = op
        self.event = threading.Event()
        self.err = ErrTimeout
        self.value = ""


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
        self.me = me  # the index in `servers`, which has the ends to the own group
        self.dead = threading.Event()
        self.maxraftstate = maxraftstate  # make a snapshot when the saved Raft state is about this large; -1: never
        self.gid = gid
        self.ctrlers = ctrlers
        self.mck = MakeCtrlerClerk(ctrlers)  # mck.Query(num) returns a configuration; one thread at a time may use it
        self.make_end = make_end  # turns a name from Config.Groups into an end
        self.persister = persister
        self.config = Config()
        self.prev_config = Config()
        self.data = {}  # shard -> key -> value
        self.missing = set()  # shards that we own but have not fetched yet
        self.outbox = {}  # config num -> shard -> key -> value
        self.last_seq = {}
        self.waiters = {}

        self.applyCh = ApplyCh()  # applyCh.get() returns the next message, or None when this server has been killed
        self.rf = Make(servers, me, persister, self.applyCh)
        self.restore(persister.ReadSnapshot())
        threading.Thread(target=self.applier, daemon=True).start()
        threading.Thread(target=self.poll_config, daemon=True).start()
        threading.Thread(target=self.puller, daemon=True).start()
        threading.Thread(target=self.noop_loop, daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        """RPC handler: fill in the reply."""
        reply.Err, reply.Value = self.run_op(Op("Get", args.Key, "", args.ClientId, args.Seq))

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        """RPC handler: fill in the reply."""
        reply.Err, _ = self.run_op(Op(args.Op, args.Key, args.Value, args.ClientId, args.Seq))

    def FetchShard(self, args: FetchArgs, reply: FetchReply) -> None:
        with self.mu:
            if self.config.Num < args.Num:
                reply.Err = ErrNotReady
                return
            reply.Data = dict(self.outbox[args.Num][args.Shard])
            reply.LastSeq = dict(self.last_seq)
            reply.Err = OK

    def serving(self, shard):
        return self.config.Shards[shard] == self.gid and shard not in self.missing

    def run_op(self, op):
        with self.mu:
            if not self.serving(key2shard(op.Key)):
                return ErrWrongGroup, ""
            index, _, is_leader = self.rf.Start(op)
            if not is_leader:
                return ErrWrongLeader, ""
            waiter = Waiter(op)
            self.waiters[index] = waiter
        waiter.event.wait(0.5)
        with self.mu:
            self.waiters.pop(index, None)
            return waiter.err, waiter.value

    def applier(self):
        while not self.killed():
            msg = self.applyCh.get()
            if msg is None:
                break
            with self.mu:
                if msg.SnapshotValid:
                    self.restore(msg.Snapshot)
                    continue
                cmd = msg.Command
                err, value = OK, ""
                if isinstance(cmd, ConfigOp):
                    self.apply_config(cmd.New)
                elif isinstance(cmd, InstallOp):
                    self.apply_install(cmd)
                elif cmd.Type != "Noop":
                    err, value = self.apply_op(cmd)
                waiter = self.waiters.get(msg.CommandIndex)
                if waiter is not None:
                    if waiter.op == cmd:
                        waiter.err, waiter.value = err, value
                    else:
                        waiter.err = ErrWrongLeader
                    waiter.event.set()
                if self.maxraftstate > 0 and self.persister.RaftStateSize() > self.maxraftstate:
                    self.rf.Snapshot(msg.CommandIndex, self.snapshot())

    def apply_op(self, op):
        shard = key2shard(op.Key)
        if not self.serving(shard):
            return ErrWrongGroup, ""
        table = self.data[shard]
        if op.Type == "Get":
            return OK, table.get(op.Key, "")
        if op.Seq > self.last_seq.get(op.ClientId, 0):
            self.last_seq[op.ClientId] = op.Seq
            if op.Type == "Put":
                table[op.Key] = op.Value
            else:
                table[op.Key] = table.get(op.Key, "") + op.Value
        return OK, ""

    def apply_config(self, new):
        if new.Num != self.config.Num + 1 or self.missing:
            return
        for shard in range(NSHARDS):
            old_gid = self.config.Shards[shard]
            new_gid = new.Shards[shard]
            if new_gid == self.gid and old_gid != self.gid:
                if old_gid == 0:
                    self.data[shard] = {}
                else:
                    self.missing.add(shard)
            elif old_gid == self.gid and new_gid != self.gid:
                self.outbox.setdefault(new.Num, {})[shard] = self.data.pop(shard)
        self.prev_config = self.config
        self.config = new

    def apply_install(self, op):
        if op.Num != self.config.Num or op.Shard not in self.missing:
            return
        self.data[op.Shard] = dict(op.Data)
        for client, seq in op.LastSeq.items():
            self.last_seq[client] = max(seq, self.last_seq.get(client, 0))
        self.missing.remove(op.Shard)

    def poll_config(self):
        while not self.killed():
            _, is_leader = self.rf.GetState()
            with self.mu:
                ready = not self.missing
                num = self.config.Num
            if is_leader and ready:
                new = self.mck.Query(num + 1)
                if new.Num == num + 1:
                    self.rf.Start(ConfigOp(new))
            time.sleep(0.08)

    def puller(self):
        while not self.killed():
            _, is_leader = self.rf.GetState()
            if is_leader:
                with self.mu:
                    for shard in sorted(self.missing):
                        gid = self.prev_config.Shards[shard]
                        names = self.prev_config.Groups[gid]
                        threading.Thread(target=self.pull, args=(shard, self.config.Num, names), daemon=True).start()
            time.sleep(0.1)

    def pull(self, shard, num, names):
        args = FetchArgs(Num=num, Shard=shard)
        for name in names:
            reply = FetchReply()
            ok = self.make_end(name).Call("ShardKV.FetchShard", args, reply)
            if ok and reply.Err == OK:
                self.rf.Start(InstallOp(num, shard, reply.Data, reply.LastSeq))
                return

    def noop_loop(self):
        last_term = 0
        while not self.killed():
            term, is_leader = self.rf.GetState()
            if is_leader and term != last_term:
                self.rf.Start(Op("Noop"))
                last_term = term
            time.sleep(0.1)

    def snapshot(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.data)
        e.Encode(self.last_seq)
        e.Encode(self.config)
        e.Encode(self.prev_config)
        e.Encode(sorted(self.missing))
        e.Encode(self.outbox)
        return w.getvalue()

    def restore(self, snapshot):
        if not snapshot:
            return
        d = labgob.NewDecoder(io.BytesIO(snapshot))
        self.data = d.Decode(dict[int, dict[str, str]])
        self.last_seq = d.Decode(dict[int, int])
        self.config = d.Decode(Config)
        self.prev_config = d.Decode(Config)
        self.missing = set(d.Decode(list[int]))
        self.outbox = d.Decode(dict[int, dict[int, dict[str, str]]])

    def Kill(self) -> None:
        """Stop this server and its Raft. Check killed() in each of your loops, so that its thread ends."""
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
    """Start a server. Return quickly, and start threads for long work."""
    return ShardKV(servers, me, persister, maxraftstate, gid, ctrlers, make_end)
