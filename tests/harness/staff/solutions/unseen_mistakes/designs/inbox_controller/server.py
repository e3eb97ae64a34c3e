"""A shard controller. One thread owns all state, and takes requests and Raft's messages from an inbox."""

import queue
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field

import labgob
from labrpc import ClientEnd
from raft.api import ApplyMsg
from raft.persister import Persister
from shardctrler.api import ApplyCh, Config, Make

from .common import JoinArgs, JoinReply, LeaveArgs, LeaveReply, MoveArgs, MoveReply, QueryArgs, QueryReply

COMMIT_TIMEOUT = 0.5  # seconds


@dataclass
class Op:
    Kind: str = ""  # "Join", "Leave", "Move" or "Query"
    ClerkId: int = 0
    Seq: int = 0
    Servers: dict[int, list[str]] = field(default_factory=dict)
    GIDs: list[int] = field(default_factory=list)
    Shard: int = 0
    GID: int = 0
    Num: int = 0


labgob.Register(Op)


@dataclass
class Result:
    ok: bool
    config: Config | None = None


@dataclass
class Request:
    """An operation, and the future on which its handler waits."""

    op: Op
    future: Future[Result]


def rebalance(config: Config) -> None:
    """Spread the shards evenly over the groups, and move as few as possible."""
    if not config.Groups:
        config.Shards = [0] * len(config.Shards)
        return
    owned: dict[int, list[int]] = {gid: [] for gid in config.Groups}
    free = []
    for shard, gid in enumerate(config.Shards):
        if gid in owned:
            owned[gid].append(shard)
        else:
            free.append(shard)

    # The groups that have the most shards keep the extra ones.
    gids = sorted(owned, key=lambda gid: (-len(owned[gid]), gid))
    share, extra = divmod(len(config.Shards), len(gids))
    target = {gid: share + 1 if rank < extra else share for rank, gid in enumerate(gids)}
    for gid in gids:
        free.extend(owned[gid][target[gid] :])
    for gid in gids:
        for _ in range(target[gid] - len(owned[gid])):
            config.Shards[free.pop()] = gid


class ShardCtrler:
    def __init__(self, servers: Sequence[ClientEnd], me: int, persister: Persister) -> None:
        self.me = me
        self.dead = threading.Event()
        self.inbox: queue.Queue[Request | ApplyMsg | None] = queue.Queue()

        # Only the inbox thread uses these attributes.
        self.configs = [Config()]  # by number
        self.last_seq: dict[int, int] = {}  # the last executed change, by clerk
        self.waiting: dict[int, Request] = {}  # by log index

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        threading.Thread(target=self.forward_from_raft, daemon=True).start()
        threading.Thread(target=self.serve_inbox, daemon=True).start()

    def Join(self, args: JoinArgs, reply: JoinReply) -> None:
        result = self.submit(Op("Join", args.ClerkId, args.Seq, Servers=args.Servers))
        reply.WrongLeader = not result.ok

    def Leave(self, args: LeaveArgs, reply: LeaveReply) -> None:
        result = self.submit(Op("Leave", args.ClerkId, args.Seq, GIDs=args.GIDs))
        reply.WrongLeader = not result.ok

    def Move(self, args: MoveArgs, reply: MoveReply) -> None:
        result = self.submit(Op("Move", args.ClerkId, args.Seq, Shard=args.Shard, GID=args.GID))
        reply.WrongLeader = not result.ok

    def Query(self, args: QueryArgs, reply: QueryReply) -> None:
        result = self.submit(Op("Query", args.ClerkId, args.Seq, Num=args.Num))
        reply.WrongLeader = not result.ok
        if result.config is not None:
            reply.Config = result.config

    def submit(self, op: Op) -> Result:
        """Pass an operation to the inbox thread, and wait for its result."""
        future: Future[Result] = Future()
        self.inbox.put(Request(op, future))
        try:
            return future.result(timeout=COMMIT_TIMEOUT)
        except TimeoutError:
            return Result(ok=False)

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

    def on_request(self, request: Request) -> None:
        index, _, is_leader = self.rf.Start(request.op)
        if not is_leader:
            request.future.set_result(Result(ok=False))
            return
        if replaced := self.waiting.get(index):
            replaced.future.set_result(Result(ok=False))
        self.waiting[index] = request

    def on_command(self, index: int, op: Op) -> None:
        result = self.execute(op)
        if request := self.waiting.pop(index, None):
            same = (request.op.ClerkId, request.op.Seq) == (op.ClerkId, op.Seq)
            request.future.set_result(result if same else Result(ok=False))

    def execute(self, op: Op) -> Result:
        if op.Kind == "Query":
            num = op.Num if 0 <= op.Num < len(self.configs) else -1
            return Result(ok=True, config=self.configs[num].copy())
        if op.Seq > self.last_seq.get(op.ClerkId, 0):
            self.configs.append(self.next_config(op))
            self.last_seq[op.ClerkId] = op.Seq
        return Result(ok=True)

    def next_config(self, op: Op) -> Config:
        config = self.configs[-1].copy()
        config.Num += 1
        match op.Kind:
            case "Join":
                for gid, names in op.Servers.items():
                    config.Groups[gid] = list(names)
                rebalance(config)
            case "Leave":
                for gid in op.GIDs:
                    config.Groups.pop(gid, None)
                rebalance(config)
            case "Move":
                config.Shards[op.Shard] = op.GID
        return config

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartServer(servers: Sequence[ClientEnd], me: int, persister: Persister) -> ShardCtrler:
    return ShardCtrler(servers, me, persister)
