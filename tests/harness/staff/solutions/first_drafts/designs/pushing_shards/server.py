"""Your sharded key/value server starts here."""

from __future__ import annotations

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
    ErrNoKey,
    ErrNotReady,
    ErrTimeout,
    ErrWrongGroup,
    ErrWrongLeader,
    GetArgs,
    GetReply,
    HandoffArgs,
    HandoffReply,
    PutAppendArgs,
    PutAppendReply,
)

ABSENT = "absent"
SERVING = "serving"
INCOMING = "incoming"
OUTGOING = "outgoing"


@dataclass
class Op:
    """The command that you pass to Raft. Every field needs a type and a default value."""

    Kind: str = ""
    Key: str = ""
    Value: str = ""
    Cid: int = 0
    OpNum: int = 0
    Cfg: Config = field(default_factory=Config)
    ConfigNum: int = 0
    Shard: int = 0
    Table: dict[str, str] = field(default_factory=dict)
    Seen: dict[int, int] = field(default_factory=dict)


@dataclass
class Saved:
    Applied: int = 0
    Cfg: Config = field(default_factory=Config)
    Status: list[str] = field(default_factory=list)
    Tables: list[dict[str, str]] = field(default_factory=list)
    Seen: dict[int, int] = field(default_factory=dict)


labgob.Register(Op)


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
        self.cond = threading.Condition(self.mu)
        self.cfg = Config()
        self.status = [ABSENT] * 10
        self.tables = [{} for _ in range(10)]
        self.seen = {}
        self.applied = 0
        self.results = {}
        self.read_snapshot(persister.ReadSnapshot())

        self.applyCh = ApplyCh()  # applyCh.get() returns the next message, or None when this server has been killed
        self.rf = Make(servers, me, persister, self.applyCh)
        for loop in (self.read_log, self.watch_controller, self.send_shards):
            threading.Thread(target=loop, daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        """RPC handler: fill in the reply."""
        op = Op(Kind="Get", Key=args.Key, Cid=args.Cid, OpNum=args.OpNum)
        reply.Err, reply.Value = self.propose(op)

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        """RPC handler: fill in the reply."""
        op = Op(Kind=args.Op, Key=args.Key, Value=args.Value, Cid=args.Cid, OpNum=args.OpNum)
        reply.Err, _ = self.propose(op)

    def Handoff(self, args: HandoffArgs, reply: HandoffReply) -> None:
        op = Op(Kind="Receive", ConfigNum=args.ConfigNum, Shard=args.Shard, Table=args.Table, Seen=args.Seen)
        reply.Err, _ = self.propose(op)

    def propose(self, op):
        with self.cond:
            index, _, leader = self.rf.Start(op)
            if not leader:
                return ErrWrongLeader, ""
            self.results[index] = None
            self.cond.wait_for(lambda: self.applied >= index, timeout=0.6)
            result = self.results.pop(index, None)
            if result is None:
                return ErrTimeout, ""
            if result[0] != op:
                return ErrWrongLeader, ""
            return result[1]

    def read_log(self):
        while not self.killed():
            msg = self.applyCh.get()
            if msg is None:
                return
            with self.cond:
                if msg.CommandValid:
                    op = msg.Command
                    if op.Kind == "Config":
                        answer = self.do_config(op.Cfg)
                    elif op.Kind == "Receive":
                        answer = self.do_receive(op)
                    elif op.Kind == "Drop":
                        answer = self.do_drop(op)
                    elif op.Kind == "Empty":
                        answer = OK, ""
                    else:
                        answer = self.do_client(op)
                    self.applied = msg.CommandIndex
                    if self.applied in self.results:
                        self.results[self.applied] = (op, answer)
                    self.maybe_snapshot()
                elif msg.SnapshotValid:
                    self.read_snapshot(msg.Snapshot)
                self.cond.notify_all()

    def do_client(self, op):
        shard = key2shard(op.Key)
        if self.status[shard] != SERVING:
            return ErrWrongGroup, ""
        table = self.tables[shard]
        if op.Kind == "Get":
            if op.Key in table:
                return OK, table[op.Key]
            return ErrNoKey, ""
        if self.seen.get(op.Cid, 0) >= op.OpNum:
            return OK, ""
        if op.Kind == "Put":
            table[op.Key] = op.Value
        else:
            table[op.Key] = table.get(op.Key, "") + op.Value
        self.seen[op.Cid] = op.OpNum
        return OK, ""

    def moving(self):
        return INCOMING in self.status or OUTGOING in self.status

    def do_config(self, cfg):
        if cfg.Num == self.cfg.Num + 1 and not self.moving():
            for shard, gid in enumerate(cfg.Shards):
                before = self.cfg.Shards[shard]
                if gid == self.gid and before == 0:
                    self.status[shard] = SERVING
                elif gid == self.gid and before != self.gid:
                    self.status[shard] = INCOMING
                elif gid != self.gid and before == self.gid:
                    self.status[shard] = OUTGOING
            self.cfg = cfg
        return OK, ""

    def do_receive(self, op):
        if op.ConfigNum > self.cfg.Num:
            return ErrNotReady, ""
        if op.ConfigNum == self.cfg.Num and self.status[op.Shard] == INCOMING:
            self.tables[op.Shard] = dict(op.Table)
            for cid, num in op.Seen.items():
                if num > self.seen.get(cid, 0):
                    self.seen[cid] = num
            self.status[op.Shard] = SERVING
        return OK, ""

    def do_drop(self, op):
        if op.ConfigNum == self.cfg.Num and self.status[op.Shard] == OUTGOING:
            self.tables[op.Shard] = {}
            self.status[op.Shard] = ABSENT
        return OK, ""

    def watch_controller(self):
        my_term = -1
        while not self.killed():
            time.sleep(0.1)
            term, leader = self.rf.GetState()
            if not leader:
                continue
            if term != my_term:
                my_term = term
                self.rf.Start(Op(Kind="Empty"))
            with self.mu:
                if self.moving():
                    continue
                wanted = self.cfg.Num + 1
            cfg = self.mck.Query(wanted)
            if cfg.Num == wanted:
                self.propose(Op(Kind="Config", Cfg=cfg))

    def send_shards(self):
        while not self.killed():
            time.sleep(0.05)
            if not self.rf.GetState()[1]:
                continue
            threads = []
            with self.mu:
                for shard in range(10):
                    if self.status[shard] == OUTGOING:
                        args = HandoffArgs(self.cfg.Num, shard, dict(self.tables[shard]), dict(self.seen))
                        names = self.cfg.Groups[self.cfg.Shards[shard]]
                        threads.append(threading.Thread(target=self.send_one, args=(names, args), daemon=True))
            for t in threads:
                t.start()
            for t in threads:
                t.join()

    def send_one(self, names, args):
        for name in names:
            reply = HandoffReply()
            if self.make_end(name).Call("ShardKV.Handoff", args, reply) and reply.Err == OK:
                self.propose(Op(Kind="Drop", ConfigNum=args.ConfigNum, Shard=args.Shard))
                return

    def maybe_snapshot(self):
        if self.maxraftstate == -1 or self.persister.RaftStateSize() < self.maxraftstate:
            return
        saved = Saved(self.applied, self.cfg, self.status, self.tables, self.seen)
        self.rf.Snapshot(self.applied, labgob.encode(saved))

    def read_snapshot(self, data):
        if data:
            saved = labgob.decode(data, Saved)
            self.applied = saved.Applied
            self.cfg = saved.Cfg
            self.status = saved.Status
            self.tables = saved.Tables
            self.seen = saved.Seen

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
