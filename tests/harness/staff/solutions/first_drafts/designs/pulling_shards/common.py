"""The messages of clerks and servers. Add what you need; every field needs a type and a default value."""

from __future__ import annotations

from dataclasses import dataclass, field

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongGroup = "ErrWrongGroup"
ErrWrongLeader = "ErrWrongLeader"
ErrTimeout = "ErrTimeout"
ErrNotReady = "ErrNotReady"


@dataclass
class PutAppendArgs:
    Key: str = ""
    Value: str = ""
    Op: str = ""  # "Put" or "Append"
    ClientId: int = 0
    Seq: int = 0


@dataclass
class PutAppendReply:
    Err: str = ""  # OK or one of the errors above


@dataclass
class GetArgs:
    Key: str = ""
    ClientId: int = 0
    Seq: int = 0


@dataclass
class GetReply:
    Err: str = ""  # OK or one of the errors above
    Value: str = ""


@dataclass
class FetchArgs:
    Num: int = 0
    Shard: int = 0


@dataclass
class FetchReply:
    Err: str = ""
    Data: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)
