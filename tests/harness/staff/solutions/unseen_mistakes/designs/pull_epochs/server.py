"""A sharded key/value server that changes its configuration in two log entries, without the challenges.

BEGIN stops all service, and moves the departing keys to an archive that is never deleted. One worker then fetches the
arriving shards from their old owners. FINISH adds all of them at once, and resumes service.
"""

from __future__ import annotations

import contextlib
import queue
import threading
import time
from dataclasses import dataclass, field

import labgob
from raft.persister import Persister
from shardkv.api import ApplyCh, ApplyMsg, Config, Make, MakeCtrlerClerk, MakeEnd, NShards, key2shard

from .common import (
    OK,
    ErrBehind,
    ErrNoKey,
    ErrTimeout,
    ErrWrongGroup,
    ErrWrongLeader,
    FetchArgs,
    FetchReply,
    GetArgs,
    GetReply,
    PutAppendArgs,
    PutAppendReply,
    Session,
)

REQUEST_TIMEOUT = 0.5
WORK_INTERVAL = 0.05

BEGIN = "Begin"
FINISH = "Finish"
NOOP = "Noop"


@dataclass
class Op:
    Kind: str = ""  # Get, Put, Append, BEGIN, FINISH or NOOP
    Key: str = ""
    Value: str = ""
    ClerkId: int = 0
    RequestId: int = 0
    NewConfig: Config | None = None  # for BEGIN
    Num: int = 0  # for FINISH
    Parts: list[FetchReply] = field(default_factory=list)  # for FINISH


labgob.Register(Op)


@dataclass
class Store:
    """The replicated state, which is also the snapshot."""

    Index: int = 0
    Current: Config = field(default_factory=Config)
    Previous: Config = field(default_factory=Config)
    Migrating: bool = False
    Table: dict[str, str] = field(default_factory=dict)
    Sessions: dict[int, Session] = field(default_factory=dict)
    Archive: dict[int, dict[str, str]] = field(default_factory=dict)  # the keys that left, by configuration number


class ShardKV:
    def __init__(
        self,
        servers: list,
        me: int,
        persister: Persister,
        maxraftstate: int,
        gid: int,
        ctrlers: list,
        make_end: MakeEnd,
    ) -> None:
        self.mu = threading.Lock()
        self.dead = threading.Event()
        self.persister = persister
        self.maxraftstate = maxraftstate
        self.gid = gid
        self.mck = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end

        snapshot = persister.ReadSnapshot()
        self.store = labgob.decode(snapshot, Store) if snapshot else Store()
        self.answers: dict[tuple[int, int], queue.Queue] = {}  # by clerk and request

        # Only the worker uses these.
        self.noop_term = 0
        self.fetched: dict[int, FetchReply] = {}  # by the old owner's gid
        self.fetched_num = 0

        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        threading.Thread(target=self.applier, daemon=True).start()
        threading.Thread(target=self.worker, daemon=True).start()

    def Get(self, args: GetArgs, reply: GetReply) -> None:
        reply.Err, reply.Value = self.request(Op("Get", args.Key, "", args.ClerkId, args.RequestId))

    def PutAppend(self, args: PutAppendArgs, reply: PutAppendReply) -> None:
        reply.Err, _ = self.request(Op(args.Op, args.Key, args.Value, args.ClerkId, args.RequestId))

    def Fetch(self, args: FetchArgs, reply: FetchReply) -> None:
        """Return archived shards. Followers answer too, because an archive never changes."""
        with self.mu:
            if self.store.Current.Num < args.Num:
                reply.Err = ErrBehind
                return
            archive = self.store.Archive.get(args.Num, {})
            reply.Table = {key: value for key, value in archive.items() if key2shard(key) in args.Shards}
            reply.Sessions = dict(self.store.Sessions)  # a Session is replaced, never changed
            reply.Err = OK

    def request(self, op: Op) -> tuple[str, str]:
        """Log a clerk's request, and wait until any entry with this request is applied."""
        name = (op.ClerkId, op.RequestId)
        answer: queue.Queue = queue.Queue()
        with self.mu:
            self.answers[name] = answer
        outcome = (ErrWrongLeader, "")
        if self.rf.Start(op)[2]:
            outcome = (ErrTimeout, "")
            with contextlib.suppress(queue.Empty):
                outcome = answer.get(timeout=REQUEST_TIMEOUT)
        with self.mu:
            if self.answers.get(name) is answer:
                del self.answers[name]
        return outcome

    def applier(self) -> None:
        while not self.killed():
            msg = self.applyCh.get()
            if msg is None:
                break
            with self.mu:
                if msg.CommandValid and msg.CommandIndex > self.store.Index:
                    self.apply(msg)
                elif msg.SnapshotValid and msg.SnapshotIndex > self.store.Index:
                    self.store = labgob.decode(msg.Snapshot, Store)

    def apply(self, msg: ApplyMsg) -> None:
        op = msg.Command
        self.store.Index = msg.CommandIndex
        if op.Kind == BEGIN:
            self.begin(op.NewConfig)
        elif op.Kind == FINISH:
            self.finish(op.Num, op.Parts)
        elif op.Kind != NOOP:
            if self.serves(op.Key):
                self.answer(op, *self.execute(op))
            else:
                self.answer(op, ErrWrongGroup, "")
        if 0 <= self.maxraftstate <= self.persister.RaftStateSize():
            self.rf.Snapshot(self.store.Index, labgob.encode(self.store))

    def answer(self, op: Op, err: str, value: str) -> None:
        answer = self.answers.pop((op.ClerkId, op.RequestId), None)
        if answer is not None:
            answer.put((err, value))

    def serves(self, key: str) -> bool:
        return not self.store.Migrating and self.store.Current.Shards[key2shard(key)] == self.gid

    def execute(self, op: Op) -> tuple[str, str]:
        table = self.store.Table
        session = self.store.Sessions.get(op.ClerkId, Session())
        if op.RequestId > session.RequestId:
            if op.Kind == "Get":
                session = Session(op.RequestId, OK if op.Key in table else ErrNoKey, table.get(op.Key, ""))
            else:
                table[op.Key] = op.Value if op.Kind == "Put" else table.get(op.Key, "") + op.Value
                session = Session(op.RequestId, OK)
            self.store.Sessions[op.ClerkId] = session
        return session.Err, session.Value

    def begin(self, config: Config) -> None:
        store = self.store
        if store.Migrating or config.Num != store.Current.Num + 1:
            return
        departing = [key for key in store.Table if config.Shards[key2shard(key)] != self.gid]
        if departing:
            store.Archive[config.Num] = {key: store.Table.pop(key) for key in departing}
        store.Previous, store.Current = store.Current, config.copy()
        store.Migrating = bool(self.sources())

    def finish(self, num: int, parts: list[FetchReply]) -> None:
        store = self.store
        if not store.Migrating or num != store.Current.Num:
            return
        for part in parts:
            store.Table.update(part.Table)
            for clerk, session in part.Sessions.items():
                if session.RequestId > store.Sessions.get(clerk, Session()).RequestId:
                    store.Sessions[clerk] = session
        store.Migrating = False

    def sources(self) -> dict[int, list[int]]:
        """Return the shards that this group gains in the current configuration, by their old owner."""
        sources: dict[int, list[int]] = {}
        for shard in range(NShards):
            owner = self.store.Previous.Shards[shard]
            if self.store.Current.Shards[shard] == self.gid and owner not in (0, self.gid):
                sources.setdefault(owner, []).append(shard)
        return sources

    def worker(self) -> None:
        while not self.killed():
            term, is_leader = self.rf.GetState()
            if is_leader and term != self.noop_term:
                self.noop_term = term
                self.rf.Start(Op(NOOP))
            elif is_leader:
                self.advance()
            time.sleep(WORK_INTERVAL)

    def advance(self) -> None:
        """Propose the next step: the end of the current migration, or else the next configuration."""
        with self.mu:
            num, migrating = self.store.Current.Num, self.store.Migrating
            sources, groups = self.sources(), self.store.Previous.Groups
        if migrating:
            self.migrate(num, sources, groups)
            return
        config = self.mck.Query(num + 1)
        if config.Num == num + 1:
            self.rf.Start(Op(BEGIN, NewConfig=config))

    def migrate(self, num: int, sources: dict[int, list[int]], groups: dict[int, list[str]]) -> None:
        """Ask each old owner that has not answered yet, and propose FINISH when all have answered."""
        if self.fetched_num != num:
            self.fetched, self.fetched_num = {}, num
        for gid, shards in sources.items():
            if gid not in self.fetched and (part := self.fetch(groups[gid], FetchArgs(num, shards))):
                self.fetched[gid] = part
        if all(gid in self.fetched for gid in sources):
            self.rf.Start(Op(FINISH, Num=num, Parts=[self.fetched[gid] for gid in sources]))

    def fetch(self, names: list[str], args: FetchArgs) -> FetchReply | None:
        for name in names:
            reply = FetchReply()
            if self.make_end(name).Call("ShardKV.Fetch", args, reply) and reply.Err == OK:
                return reply
        return None

    def Kill(self) -> None:
        self.dead.set()
        self.rf.Kill()

    def killed(self) -> bool:
        return self.dead.is_set()


def StartServer(
    servers: list, me: int, persister: Persister, maxraftstate: int, gid: int, ctrlers: list, make_end: MakeEnd
) -> ShardKV:
    return ShardKV(servers, me, persister, maxraftstate, gid, ctrlers, make_end)
