"""The messages between clerks and servers. Add what you need; every field needs a type and a default value."""

from __future__ import annotations

from dataclasses import dataclass

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongLeader = "ErrWrongLeader"
ErrTimeout = "ErrTimeout"


@dataclass
class PutAppendArgs:
    Key: str = ""
    Value: str = ""
    Op: str = ""  # "Put" or "Append"
    ClientId: int = 0
    RequestId: int = 0


@dataclass
class PutAppendReply:
    Err: str = ""  # OK, ErrNoKey or ErrWrongLeader


@dataclass
class GetArgs:
    Key: str = ""
    ClientId: int = 0
    RequestId: int = 0


@dataclass
class GetReply:
    Err: str = ""  # OK, ErrNoKey or ErrWrongLeader
    Value: str = ""
