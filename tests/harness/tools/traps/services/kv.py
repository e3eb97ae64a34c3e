"""The server and the clerk of a key/value service."""

import random
from dataclasses import dataclass, field

import labgob

from .replica import OK, Group, Replica, Reply


@dataclass
class Op:
    Kind: str = ""  # "Get", "Put" or "Append"
    Key: str = ""
    Value: str = ""
    Clerk: int = 0
    Number: int = 0


labgob.Register(Op)


@dataclass
class State:
    Values: dict[str, str] = field(default_factory=dict)
    Done: dict[int, int] = field(default_factory=dict)  # the duplicate table


class KVServer(Replica):
    def Do(self, args: Op, reply: Reply):
        reply.Err, reply.Value = self.submit(args)

    def execute(self, op):
        if op.Kind == "Get":
            return self.read(op)
        if self.is_new(op):
            before = self.state.Values.get(op.Key, "") if op.Kind == "Append" else ""
            self.state.Values[op.Key] = before + op.Value
            self.state.Done[op.Clerk] = op.Number
        return OK, None

    def is_new(self, op):
        return op.Number > self.state.Done.get(op.Clerk, 0)

    def read(self, op):
        return OK, self.state.Values.get(op.Key)


def StartKVServer(servers, me, persister, maxraftstate):
    return KVServer(servers, me, persister, maxraftstate, State())


class Clerk:
    def __init__(self, servers):
        self.group = Group(servers)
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
        return self.group.ask("KVServer.Do", Op(kind, key, value, self.id, self.number))
