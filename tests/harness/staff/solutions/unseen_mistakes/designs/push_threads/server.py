"""A sharded key/value server in which the old owner pushes each shard from a thread of its own.

Each shard has a status and its own duplicate table. The old owner drops a shard when the new owner has confirmed it.
A group takes the next configuration when none of its shards is in transit. Both challenges are implemented.
"""

import io
import threading
import time
from dataclasses import dataclass, field

import labgob
from shardkv.api import ApplyCh, Config, Make, MakeCtrlerClerk, NShards, key2shard

from .common import OK, ErrNotReady, ErrWrongGroup, ErrWrongLeader, PushShardArgs, PushShardReply

COMMIT_TIMEOUT = 0.8
POLL_INTERVAL = 0.08
PUSH_INTERVAL = 0.04
NOOP_INTERVAL = 0.1

NOT_MINE = 0
SERVING = 1
WAITING = 2  # the old owner has not pushed the shard yet
SENDING = 3  # the new owner has not confirmed the shard yet


@dataclass
class Shard:
    Status: int = NOT_MINE
    Data: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)


@dataclass
class ClientOp:
    Op: str = ""
    Key: str = ""
    Value: str = ""
    ClientId: int = 0
    Seq: int = 0


@dataclass
class ConfigOp:
    Next: Config = field(default_factory=Config)


@dataclass
class InstallOp:
    ConfigNum: int = 0
    Shard: int = 0
    Data: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)


@dataclass
class DropOp:
    ConfigNum: int = 0
    Shard: int = 0


@dataclass
class EmptyOp:
    pass


for command_type in (ClientOp, ConfigOp, InstallOp, DropOp, EmptyOp):
    labgob.Register(command_type)


@dataclass
class Result:
    err: str
    value: str = ""


class ShardKV:
    def __init__(self, servers, me, persister, maxraftstate, gid, ctrlers, make_end):
        self.mu = threading.Lock()
        self.applied = threading.Condition(self.mu)
        self.dead = threading.Event()
        self.maxraftstate = maxraftstate
        self.gid = gid
        self.mck = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end

        self.config = Config()
        self.shards = [Shard() for _ in range(NShards)]
        self.last_applied = 0
        self.restore(persister.ReadSnapshot())

        self.results = {}  # (index, term) -> Result, or None while the handler waits
        self.senders = set()  # (configuration number, shard) of each running send_shard thread

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        for loop in (self.apply_loop, self.config_loop, self.push_loop, self.noop_loop):
            threading.Thread(target=loop, daemon=True).start()

    # RPC handlers

    def Get(self, args, reply):
        result = self.serve(ClientOp("Get", args.Key))
        reply.Err, reply.Value = result.err, result.value

    def PutAppend(self, args, reply):
        reply.Err = self.serve(ClientOp(args.Op, args.Key, args.Value, args.ClientId, args.Seq)).err

    def PushShard(self, args, reply):
        with self.mu:
            if args.ConfigNum > self.config.Num:
                reply.Err = ErrNotReady
            elif args.ConfigNum < self.config.Num or self.shards[args.Shard].Status != WAITING:
                reply.Err = OK  # the group has already committed this shard
            else:
                reply.Err = self.submit(InstallOp(args.ConfigNum, args.Shard, args.Data, args.LastSeq)).err

    def serve(self, op):
        with self.mu:
            if self.shards[key2shard(op.Key)].Status != SERVING:
                return Result(ErrWrongGroup)
            return self.submit(op)

    def submit(self, command):
        """Start a command and wait for its result. The caller holds the lock, which the wait releases."""
        index, term, is_leader = self.rf.Start(command)
        if not is_leader:
            return Result(ErrWrongLeader)
        self.results[index, term] = None
        self.applied.wait_for(lambda: self.last_applied >= index or self.killed(), COMMIT_TIMEOUT)
        return self.results.pop((index, term)) or Result(ErrWrongLeader)

    # The state machine

    def apply_loop(self):
        while not self.killed():
            msg = self.applyCh.get()
            if msg is None:
                return
            with self.mu:
                if msg.SnapshotValid and msg.SnapshotIndex > self.last_applied:
                    self.restore(msg.Snapshot)
                elif msg.CommandValid and msg.CommandIndex > self.last_applied:
                    result = self.execute(msg.Command)
                    self.last_applied = msg.CommandIndex
                    if (msg.CommandIndex, msg.CommandTerm) in self.results:
                        self.results[msg.CommandIndex, msg.CommandTerm] = result
                    if self.maxraftstate != -1 and self.rf.GetRaftStateSize() >= self.maxraftstate:
                        self.rf.Snapshot(self.last_applied, self.encode_state())
                self.applied.notify_all()

    def execute(self, command):
        if isinstance(command, ClientOp):
            return self.execute_client_op(command)
        if isinstance(command, ConfigOp):
            self.change_config(command.Next)
        elif isinstance(command, InstallOp):
            if self.has_status(command.ConfigNum, command.Shard, WAITING):
                self.shards[command.Shard] = Shard(SERVING, dict(command.Data), dict(command.LastSeq))
        elif isinstance(command, DropOp) and self.has_status(command.ConfigNum, command.Shard, SENDING):
            self.shards[command.Shard] = Shard()
        return Result(OK)

    def execute_client_op(self, op):
        shard = self.shards[key2shard(op.Key)]
        if shard.Status != SERVING:
            return Result(ErrWrongGroup)
        if op.Op == "Get":
            return Result(OK, shard.Data.get(op.Key, ""))
        if op.Seq > shard.LastSeq.get(op.ClientId, 0):
            shard.LastSeq[op.ClientId] = op.Seq
            prefix = shard.Data.get(op.Key, "") if op.Op == "Append" else ""
            shard.Data[op.Key] = prefix + op.Value
        return Result(OK)

    def change_config(self, config):
        if config.Num != self.config.Num + 1 or self.in_transit():
            return
        for shard, before, after in zip(self.shards, self.config.Shards, config.Shards, strict=True):
            if after == self.gid and before != self.gid:
                shard.Status = SERVING if before == 0 else WAITING
            elif before == self.gid and after != self.gid:
                shard.Status = SENDING
        self.config = config.copy()

    def has_status(self, config_num, shard, status):
        return config_num == self.config.Num and self.shards[shard].Status == status

    def in_transit(self):
        return any(shard.Status in (WAITING, SENDING) for shard in self.shards)

    def encode_state(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.last_applied)
        e.Encode(self.config)
        e.Encode(self.shards)
        return w.getvalue()

    def restore(self, snapshot):
        if not snapshot:
            return
        d = labgob.NewDecoder(io.BytesIO(snapshot))
        self.last_applied = d.Decode(int)
        self.config = d.Decode(Config)
        self.shards = d.Decode(list[Shard])

    # The leader's background work

    def is_leader(self):
        return self.rf.GetState()[1]

    def config_loop(self):
        while not self.killed():
            with self.mu:
                wanted = self.config.Num + 1
                settled = not self.in_transit()
            if settled and self.is_leader():
                config = self.mck.Query(wanted)
                if config.Num == wanted:
                    with self.mu:
                        if self.submit(ConfigOp(config)).err == OK:
                            continue  # the group may be several configurations behind
            time.sleep(POLL_INTERVAL)

    def push_loop(self):
        while not self.killed():
            if self.is_leader():
                with self.mu:
                    self.start_senders()
            time.sleep(PUSH_INTERVAL)

    def start_senders(self):
        for number, shard in enumerate(self.shards):
            if shard.Status == SENDING and (self.config.Num, number) not in self.senders:
                self.senders.add((self.config.Num, number))
                args = PushShardArgs(self.config.Num, number, dict(shard.Data), dict(shard.LastSeq))
                names = list(self.config.Groups[self.config.Shards[number]])
                threading.Thread(target=self.send_shard, args=(args, names), daemon=True).start()

    def send_shard(self, args, names):
        """Offer a shard to each server of its new owner once. push_loop starts a new thread if the shard remains."""
        confirmed = False
        for name in names:
            reply = PushShardReply()
            confirmed = self.make_end(name).Call("ShardKV.PushShard", args, reply) and reply.Err == OK
            if confirmed or self.killed():
                break
        if not confirmed:
            time.sleep(PUSH_INTERVAL)
        with self.mu:
            if confirmed:
                self.submit(DropOp(args.ConfigNum, args.Shard))
            self.senders.discard((args.ConfigNum, args.Shard))

    def noop_loop(self):
        """Add an entry of the leader's term, so that Raft commits the entries of earlier terms."""
        while not self.killed():
            if self.is_leader() and not self.rf.HasLogInCurrentTerm():
                self.rf.Start(EmptyOp())
            time.sleep(NOOP_INTERVAL)

    def Kill(self):
        self.dead.set()
        self.rf.Kill()

    def killed(self):
        return self.dead.is_set()


def StartServer(servers, me, persister, maxraftstate, gid, ctrlers, make_end):
    return ShardKV(servers, me, persister, maxraftstate, gid, ctrlers, make_end)
