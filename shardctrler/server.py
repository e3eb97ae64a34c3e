"""A server of the shard controller: it makes a new configuration for each change that Raft has committed.

A configuration never changes, so any server that has it may return it. A Query for the newest one passes through the
log, because a leader that has been cut off without noticing must not answer from old data.
"""

import threading
from collections.abc import Sequence

import labgob
from labrpc import ClientEnd
from raft.persister import Persister
from shardctrler.api import ApplyCh, Config, Make, NShards

from .common import JoinArgs, JoinReply, LeaveArgs, LeaveReply, MoveArgs, MoveReply, QueryArgs, QueryReply

POLL = 0.1
"""s after which a waiting handler asks its Raft whether the server still leads."""

PATIENCE = 1.0
"""s after which a handler gives up. A leader without a majority commits nothing, though GetState says that it leads."""

Op = JoinArgs | LeaveArgs | MoveArgs | QueryArgs
"""A command in the log."""

for kind in (JoinArgs, LeaveArgs, MoveArgs, QueryArgs):
    labgob.Register(kind)


def changed(old: Config, op: JoinArgs | LeaveArgs | MoveArgs) -> Config:
    """Return the configuration that follows `old`."""
    config = old.copy()
    config.Num += 1
    match op:
        case JoinArgs():
            config.Groups.update(op.Servers)
            balance(config)
        case LeaveArgs():
            for gid in op.GIDs:
                config.Groups.pop(gid, None)
            balance(config)
        case MoveArgs():
            config.Shards[op.Shard] = op.GID
    return config


def balance(config: Config) -> None:
    """Spread the shards evenly over the groups, and move as few as possible. All servers compute the same."""
    if not config.Groups:
        config.Shards = [0] * NShards
        return
    # The groups that have the most shards keep the extra ones.
    gids = sorted(config.Groups, key=lambda gid: (-config.Shards.count(gid), gid))
    share, extra = divmod(NShards, len(gids))
    room = {gid: share + 1 if rank < extra else share for rank, gid in enumerate(gids)}
    moving = []
    for shard, gid in enumerate(config.Shards):
        if room.get(gid, 0) > 0:
            room[gid] -= 1
        else:
            moving.append(shard)
    for gid in gids:
        for _ in range(room[gid]):
            config.Shards[moving.pop()] = gid


class ShardCtrler:
    """One server. Handlers pass operations to Raft and wait. The thread `applier` executes what Raft has committed."""

    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister) -> None:
        self.me = me
        self.dead = threading.Event()

        # Guards `configs` and `done`. No thread holds it while it calls Raft, which may be waiting for `applier`.
        self.mu = threading.Lock()
        self.applied = threading.Condition(self.mu)
        self.configs = [Config()]  # by number
        self.done: dict[int, int] = {}  # by client: the number of its last executed operation

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)

    def start(self) -> None:
        threading.Thread(target=self.applier, name=f"controller {self.me} applier", daemon=True).start()

    def Join(self, args: JoinArgs, reply: JoinReply) -> None:
        """RPC handler."""
        reply.WrongLeader = not self.commit(args)

    def Leave(self, args: LeaveArgs, reply: LeaveReply) -> None:
        """RPC handler."""
        reply.WrongLeader = not self.commit(args)

    def Move(self, args: MoveArgs, reply: MoveReply) -> None:
        """RPC handler."""
        reply.WrongLeader = not self.commit(args)

    def Query(self, args: QueryArgs, reply: QueryReply) -> None:
        """RPC handler."""
        with self.mu:
            is_known = 0 <= args.Num < len(self.configs)
        if not (is_known or self.commit(args)):
            reply.WrongLeader = True
            return
        with self.mu:
            reply.Config = self.configs[args.Num if args.Num < len(self.configs) else -1]

    def commit(self, op: Op) -> bool:
        """Pass an operation to Raft, and wait until this server has executed it.

        Return False if the server does not lead, or after PATIENCE. The operation may still be executed later.
        """
        _, term, leads = self.rf.Start(op)
        for _ in range(round(PATIENCE / POLL)):
            if not leads or self.dead.is_set():
                return False
            with self.applied:
                if self.applied.wait_for(lambda: self.done.get(op.Client, 0) >= op.Number, POLL):
                    return True
            leads = self.rf.GetState() == (term, True)  # in another term, the entry may have been replaced
        return False

    def applier(self) -> None:
        """Execute what Raft has committed, until the harness closes the channel."""
        while (msg := self.applyCh.get()) is not None:
            if msg.CommandValid:
                self.execute(msg.Command)

    def execute(self, op: Op) -> None:
        with self.applied:
            if op.Number <= self.done.get(op.Client, 0):
                return
            if not isinstance(op, QueryArgs):
                self.configs.append(changed(self.configs[-1], op))
            self.done[op.Client] = op.Number
            self.applied.notify_all()

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()


def StartServer(servers: Sequence[ClientEnd], me: int, persister: Persister) -> ShardCtrler:
    sc = ShardCtrler(servers, me, persister)
    sc.start()
    return sc
