"""A server of the sharded key/value service. It also solves both challenges.

Everything that changes a group's state passes through its log: writes, configurations, and the arrival and deletion of
shards. So all servers of a group stop and begin to serve a shard between the same two writes.

A group takes the configurations one by one. In each, it serves the shards that it owns and has. It sends the shards
that it has lost to their new owners, and deletes them when these have committed them. It takes the next configuration
only when all its shards have come and gone.
"""

import io
import threading
from collections.abc import Sequence
from dataclasses import dataclass, field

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
    InstallShardsArgs,
    InstallShardsReply,
    PutAppendArgs,
    PutAppendReply,
    Shard,
)

POLL = 0.1
"""s between two looks at the controller, and after which a waiting handler asks whether the server still leads."""

RESEND = 0.05
"""s to wait if no server of a group has accepted the shards for it."""

PATIENCE = 1.0
"""s after which a handler gives up. A leader without a majority commits nothing, though GetState says that it leads."""

FULL = 0.9
"""The share of maxraftstate at which the server makes a snapshot."""


@dataclass
class NoOp:
    """A command that changes nothing. When a leader has applied it, the leader's state is the newest one."""


@dataclass
class DeleteShards:
    """A command: the new owner has committed these shards."""

    Num: int = 0  # the configuration in which they have moved
    Shards: list[int] = field(default_factory=list)


Op = PutAppendArgs | Config | InstallShardsArgs | DeleteShards | NoOp
"""A command in the log."""

for kind in (PutAppendArgs, InstallShardsArgs, DeleteShards, NoOp):
    labgob.Register(kind)


@dataclass
class State:
    """The state on which the servers of a group agree. A snapshot contains all of it."""

    Gid: int = 0
    Current: Config = field(default_factory=Config)
    Shards: dict[int, Shard] = field(default_factory=dict)  # those that the group has, even if it no longer owns them
    Created: set[int] = field(default_factory=set)  # the shards that have had an owner

    def owner(self, shard: int) -> int | None:
        """Return the gid of a shard. While a shard has no group, it stays where it is."""
        gid = self.Current.Shards[shard]
        return gid if gid in self.Current.Groups else None

    def serving(self, key: str) -> Shard | None:
        """Return the shard of a key, if the group serves it."""
        shard = key2shard(key)
        return self.Shards.get(shard) if self.owner(shard) == self.Gid else None

    def incoming(self) -> list[int]:
        """Return the shards for which the group waits."""
        return [shard for shard in range(NShards) if self.owner(shard) == self.Gid and shard not in self.Shards]

    def outgoing(self) -> dict[int, list[int]]:
        """Return the shards that the group still has to send, by the gid of their owner."""
        shards: dict[int, list[int]] = {}
        for shard in self.Shards:
            gid = self.owner(shard)
            if gid is not None and gid != self.Gid:
                shards.setdefault(gid, []).append(shard)
        return shards

    def is_settled(self) -> bool:
        return not self.incoming() and not self.outgoing()

    def apply(self, op: Op) -> None:
        """Execute a command. Any command may stand in the log twice, or after it has become obsolete."""
        match op:
            case PutAppendArgs():
                self.write(op)
            case Config() if op.Num == self.Current.Num + 1 and self.is_settled():
                self.take(op)
            case InstallShardsArgs() if op.Num == self.Current.Num:
                for shard, contents in op.Shards.items():
                    self.Shards.setdefault(shard, contents.copy())  # the log keeps `contents`, which must not change
            case DeleteShards() if op.Num == self.Current.Num:
                for shard in op.Shards:
                    self.Shards.pop(shard, None)

    def write(self, op: PutAppendArgs) -> None:
        shard = self.serving(op.Key)
        if shard is not None and op.Number > shard.Done.get(op.Client, 0):
            shard.Data[op.Key] = op.Value if op.Op == "Put" else shard.Data.get(op.Key, "") + op.Value
            shard.Done[op.Client] = op.Number

    def take(self, config: Config) -> None:
        """Go on to the next configuration. The first owner of a shard creates it."""
        self.Current = config
        for shard in range(NShards):
            if shard not in self.Created and self.owner(shard) is not None:
                self.Created.add(shard)
                if self.owner(shard) == self.Gid:
                    self.Shards[shard] = Shard()


class ShardKV:
    """One server.

    Handlers pass commands to Raft and wait. The thread `applier` executes what Raft has committed. While the server
    leads, the thread `reconfigurer` fetches configurations, and starts a thread for each group that waits for shards.
    """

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
        self.gid = gid
        self.persister = persister
        self.maxraftstate = maxraftstate  # bytes; -1: no snapshots
        self.make_end = make_end
        self.mck = MakeCtrlerClerk(ctrlers)
        self.dead = threading.Event()

        # Guards `state` and `index`. No thread holds it while it calls Raft or another server.
        self.mu = threading.Lock()
        self.applied = threading.Condition(self.mu)
        self.state = State(gid)
        self.index = 0  # of the last command in `state`
        self.restore(persister.ReadSnapshot())

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)

    def start(self) -> None:
        for loop in (self.applier, self.reconfigurer):
            threading.Thread(target=loop, name=f"server {self.gid}-{self.me} {loop.__name__}", daemon=True).start()

    # --- RPC handlers ---

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        if not self.commit(NoOp()):
            reply.Err = ErrWrongLeader
            return
        with self.mu:  # the state may include later writes: the Get has not returned yet, so it may see them
            shard = self.state.serving(args.Key)
            if shard is None:
                reply.Err = ErrWrongGroup
            else:
                reply.Err = OK if args.Key in shard.Data else ErrNoKey
                reply.Value = shard.Data.get(args.Key, "")

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        if not self.commit(args):
            reply.Err = ErrWrongLeader
            return
        with self.mu:  # if the shard has left since the write, its new owner recognises the repetition
            shard = self.state.serving(args.Key)
            is_done = shard is not None and shard.Done.get(args.Client, 0) >= args.Number
            reply.Err = OK if is_done else ErrWrongGroup

    def InstallShards(self, args: InstallShardsArgs, reply: InstallShardsReply) -> None:
        with self.mu:
            num = self.state.Current.Num
        if num < args.Num:
            reply.Err = ErrNotReady
        elif num > args.Num or self.commit(args):  # the group has left that configuration only with all its shards
            reply.Err = OK
        else:
            reply.Err = ErrWrongLeader

    # --- the log ---

    def commit(self, op: Op) -> bool:
        """Pass a command to Raft, and wait until this server has applied it.

        Return False if the server does not lead, or after PATIENCE. The command may still be applied later.
        """
        index, term, leads = self.rf.Start(op)
        for _ in range(round(PATIENCE / POLL)):
            if not leads or self.dead.is_set():
                return False
            with self.applied:
                is_applied = self.applied.wait_for(lambda: self.index >= index, POLL)
            leads = self.rf.GetState() == (term, True)  # in another term, the entry may have been replaced
            if is_applied:
                return leads
        return False

    def applier(self) -> None:
        """Execute what Raft has committed, until the harness closes the channel."""
        while (msg := self.applyCh.get()) is not None:
            if msg.SnapshotValid:
                if self.rf.CondInstallSnapshot(msg.SnapshotTerm, msg.SnapshotIndex, msg.Snapshot):
                    self.restore(msg.Snapshot)
            elif msg.CommandValid:
                self.execute(msg.CommandIndex, msg.Command)
                if 0 < self.maxraftstate * FULL < self.persister.RaftStateSize():
                    self.rf.Snapshot(msg.CommandIndex, self.snapshot())

    def execute(self, index: int, op: Op) -> None:
        with self.applied:
            if index > self.index:
                self.state.apply(op)
                self.index = index
                self.applied.notify_all()

    def snapshot(self) -> bytes:
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        with self.mu:
            e.Encode(self.index)
            e.Encode(self.state)
        return w.getvalue()

    def restore(self, snapshot: bytes) -> None:
        if snapshot:
            d = labgob.NewDecoder(io.BytesIO(snapshot))
            with self.applied:
                self.index = d.Decode(int)
                self.state = d.Decode(State)
                self.applied.notify_all()

    # --- configurations and transfers ---

    def reconfigurer(self) -> None:
        """While this server leads, bring its group to the newest configuration."""
        current_term = 0  # the last term in which this server has committed a command
        while not self.dead.wait(POLL):
            term, leads = self.rf.GetState()
            # Raft commits the entries of earlier terms only with one of the leader's term, and no clerk may bring one.
            if leads and (term == current_term or self.commit(NoOp())):
                current_term = term
                self.send_all_shards()
                while self.take_next_config():
                    self.send_all_shards()

    def take_next_config(self) -> bool:
        """Commit the next configuration, if the group is ready for it and if it exists."""
        with self.mu:
            if not self.state.is_settled():
                return False
            wanted = self.state.Current.Num + 1
        config = self.mck.Query(wanted)
        return config.Num == wanted and self.commit(config)

    def send_all_shards(self) -> None:
        """Send each group its shards, and wait for all. A group that is down must not delay the others."""
        senders = []
        with self.mu:
            config = self.state.Current
            for gid, shards in self.state.outgoing().items():
                args = InstallShardsArgs(config.Num, {shard: self.state.Shards[shard].copy() for shard in shards})
                name = f"server {self.gid}-{self.me} sender to {gid}"
                senders.append(
                    threading.Thread(target=self.send_shards, args=(config.Groups[gid], args), name=name, daemon=True)
                )
        for sender in senders:
            sender.start()
        for sender in senders:
            sender.join()

    def send_shards(self, names: list[str], args: InstallShardsArgs) -> None:
        """Send shards to the servers of a group until one accepts them, or until this server no longer leads."""
        while self.rf.GetState()[1]:
            for name in names:
                reply = InstallShardsReply()
                if self.make_end(name).Call("ShardKV.InstallShards", args, reply) and reply.Err == OK:
                    self.commit(DeleteShards(args.Num, list(args.Shards)))
                    return
            if self.dead.wait(RESEND):
                return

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
    kv = ShardKV(servers, me, persister, maxraftstate, gid, ctrlers, make_end)
    kv.start()
    return kv
