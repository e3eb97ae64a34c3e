"""The server and the clerk of a sharded key/value service."""

import itertools
import random
import time
from dataclasses import dataclass, field

import labgob
from shardkv.api import Config, MakeCtrlerClerk, NShards, key2shard

from .replica import CLERK_TIMEOUT, OK, ErrWrongLeader, Group, Replica, Reply, call, call_with_timeout, go

PUSHES = False  # the old owner sends a shard and deletes it; a fetched shard is never deleted (no challenge 1)
PUSH_TIMEOUT = 3.0  # s; long enough for the scenarios that hold a Push during an election
ONE_TABLE = False  # a group has one duplicate table, not one for each shard
CHECKS_EARLY = False  # the handler checks the key's owner, too
OVERLAPS = False  # a leader begins further attempts at a transfer while the earlier ones wait for their replies
CALLS_ALL = False  # a leader has a thread for each server of the other group
WAITS_FOR_OFFER = False  # a group logs a configuration only when it can fetch its new shards
POLL = 0.1  # s between two Queries

ErrWrongGroup = "ErrWrongGroup"
ErrNotReady = "ErrNotReady"


@dataclass
class Op:
    Kind: str = ""  # "Get", "Put", "Append" or "Nothing"
    Key: str = ""
    Value: str = ""
    Clerk: int = 0
    Number: int = 0


@dataclass
class Change:
    Kind: str = ""  # "Config"
    Next: Config = field(default_factory=Config)


@dataclass
class Transfer:
    Kind: str = ""  # "Fetch", "Install" or "Delete"
    Num: int = 0  # the configuration in which the shard got its new owner
    Shard: int = 0
    Values: dict[str, str] = field(default_factory=dict)
    Done: dict[int, int] = field(default_factory=dict)


labgob.Register(Op)
labgob.Register(Change)
labgob.Register(Transfer)


@dataclass
class State:
    Current: Config = field(default_factory=Config)
    Done: dict[int, dict[int, int]] = field(default_factory=dict)  # the duplicate tables
    # By shard:
    Values: list[dict[str, str]] = field(default_factory=lambda: [{} for _ in range(NShards)])
    Held: list[bool] = field(default_factory=lambda: [False] * NShards)
    LastOwner: dict[int, list[str]] = field(default_factory=dict)
    # By (configuration number, shard): the other group's servers, and the values of each outgoing shard.
    Incoming: dict[tuple[int, int], list[str]] = field(default_factory=dict)
    Outgoing: dict[tuple[int, int], list[str]] = field(default_factory=dict)
    Frozen: dict[tuple[int, int], dict[str, str]] = field(default_factory=dict)


class ShardKV(Replica):
    def __init__(self, servers, me, persister, maxraftstate, gid, ctrlers, make_end):
        self.gid = gid
        self.controller = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        self.busy = set()  # the transfers on which a thread works
        super().__init__(servers, me, persister, maxraftstate, State())
        go(self.poll_configs)
        go(self.poll_transfers)

    # --- RPC handlers ---

    def Do(self, args: Op, reply: Reply):
        with self.mu:
            if CHECKS_EARLY and self.leads() and not self.serves(key2shard(args.Key)):
                reply.Err = ErrWrongGroup
                return
        reply.Err, reply.Value = self.submit(args)

    def Push(self, args: Transfer, reply: Reply):
        with self.mu:
            if args.Num > self.state.Current.Num:
                reply.Err = ErrNotReady
                return
        reply.Err, _ = self.submit(args)

    def Fetch(self, args: Transfer, reply: Reply):
        with self.mu:
            if not self.leads():
                reply.Err = ErrWrongLeader
            elif (args.Num, args.Shard) in self.state.Outgoing:
                reply.Err, reply.Value = OK, self.pack(args.Num, args.Shard)
            else:
                reply.Err = ErrNotReady

    # --- the state; these methods need the lock ---

    def serves(self, shard):
        return self.state.Current.Shards[shard] == self.gid and self.state.Held[shard]

    def table(self, shard):
        return self.state.Done.setdefault(0 if ONE_TABLE else shard, {})

    def execute(self, op):
        if op.Kind == "Config":
            self.take_config(op.Next)
        elif op.Kind == "Install":
            self.install(op)
        elif op.Kind == "Delete":
            self.state.Outgoing.pop((op.Num, op.Shard), None)
            self.state.Frozen.pop((op.Num, op.Shard), None)
        elif op.Kind != "Nothing":
            return self.serve(op, key2shard(op.Key))
        return OK, None

    def serve(self, op, shard):
        table = self.table(shard)
        if not self.serves(shard):
            return ErrWrongGroup, None
        if op.Kind == "Get":
            return self.read(op)
        if op.Number > table.get(op.Clerk, 0):
            before = self.state.Values[shard].get(op.Key, "") if op.Kind == "Append" else ""
            self.state.Values[shard][op.Key] = before + op.Value
            table[op.Clerk] = op.Number
        return OK, None

    def read(self, op):
        return OK, self.state.Values[key2shard(op.Key)].get(op.Key)

    def is_settled(self):
        return not self.state.Incoming

    def take_config(self, config):
        state = self.state
        if config.Num != state.Current.Num + 1 or not self.is_settled():
            return
        for shard, gid in enumerate(config.Shards):
            if gid not in config.Groups:
                continue  # no owner: the shard stays where it is
            was_mine = state.Held[shard]
            if was_mine and gid != self.gid:
                state.Outgoing[config.Num, shard] = list(config.Groups[gid])
                state.Frozen[config.Num, shard] = dict(state.Values[shard])
                state.Values[shard] = {}
                state.Held[shard] = False
            elif not was_mine and gid == self.gid:
                if shard in state.LastOwner:
                    state.Incoming[config.Num, shard] = state.LastOwner[shard]
                else:
                    state.Held[shard] = True
            state.LastOwner[shard] = list(config.Groups[gid])
        state.Current = config.copy()

    def pack(self, num, shard):
        values = self.state.Frozen[num, shard]
        return Transfer("Install", num, shard, dict(values), dict(self.table(shard)))

    def install(self, op):
        transfer = op.Num, op.Shard
        if transfer in self.state.Incoming:
            self.state.Incoming.pop(transfer, None)
            self.state.Values[op.Shard] = dict(op.Values)
            self.state.Held[op.Shard] = True
            table = self.table(op.Shard)
            for clerk, number in op.Done.items():
                table[clerk] = max(number, table.get(clerk, 0))

    def open_transfers(self):
        return self.state.Outgoing if PUSHES else self.state.Incoming

    def start_transfers(self):
        for transfer, names in self.open_transfers().items():
            if OVERLAPS or transfer not in self.busy:
                self.busy.add(transfer)
                for called in [[name] for name in names] if CALLS_ALL else [list(names)]:
                    go(self.move_shard, transfer, called)

    # --- the leader's threads ---

    def poll_configs(self):
        while not self.dead.is_set():
            with self.mu:
                num = self.state.Current.Num + 1
                is_settled = self.is_settled()
            if is_settled and self.leads():
                config = self.controller.Query(num)
                if config.Num >= num and self.may_log(config) and self.submit(Change("Config", config))[0] == OK:
                    continue  # more configurations may be waiting
            time.sleep(POLL)

    def may_log(self, config):
        if not WAITS_FOR_OFFER:
            return True
        with self.mu:
            owners = {
                shard: names
                for shard, names in self.state.LastOwner.items()
                if config.Shards[shard] == self.gid and not self.state.Held[shard]
            }
        return all(self.is_offered(Transfer("Fetch", config.Num, shard), names) for shard, names in owners.items())

    def is_offered(self, args, names):
        return any(call(self.make_end(name), "ShardKV.Fetch", args).Err == OK for name in names)

    def poll_transfers(self):
        last_term = 0
        while not self.dead.wait(POLL / 2):
            term, is_leader = self.rf.GetState()
            if is_leader:
                if term != last_term:
                    last_term = term
                    self.rf.Start(Op("Nothing"))
                with self.mu:
                    self.start_transfers()

    def move_shard(self, transfer, names):
        method = "ShardKV.Push" if PUSHES else "ShardKV.Fetch"
        timeout = PUSH_TIMEOUT if PUSHES and CLERK_TIMEOUT else None  # then a cut-off leader never answers
        for name in itertools.cycle(names):
            with self.mu:
                if not self.leads() or transfer not in self.open_transfers():
                    self.busy.discard(transfer)
                    return
                args = self.pack(*transfer) if PUSHES else Transfer("Fetch", *transfer)
            reply = call_with_timeout(self.make_end(name), method, args, timeout)
            if reply.Err == OK:
                self.submit(Transfer("Delete", *transfer) if PUSHES else reply.Value)
            elif name == names[-1]:
                if OVERLAPS:
                    return
                time.sleep(0.05)


StartServer = ShardKV


class Clerk:
    def __init__(self, ctrlers, make_end):
        self.controller = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        self.config = Config()
        self.groups = {}  # by gid
        self.id = random.getrandbits(62)
        self.number = 0

    def Get(self, key):
        return self.do("Get", key, "") or ""

    def Put(self, key, value):
        self.do("Put", key, value)

    def Append(self, key, value):
        self.do("Append", key, value)

    def do(self, kind, key, value):
        self.number += 1
        while True:
            gid = self.config.Shards[key2shard(key)]
            if gid not in self.groups:
                self.groups[gid] = Group([self.make_end(name) for name in self.config.Groups.get(gid, [])])
            replies = self.groups[gid].try_each("ShardKV.Do", Op(kind, key, value, self.id, self.number))
            if replies and replies[-1].Err == OK:
                return replies[-1].Value
            self.config = self.controller.Query(-1)
