"""The messages of clerks and servers."""

from dataclasses import dataclass, field

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongGroup = "ErrWrongGroup"
ErrWrongLeader = "ErrWrongLeader"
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
    Err: str = ""


@dataclass
class GetArgs:
    Key: str = ""


@dataclass
class GetReply:
    Err: str = ""
    Value: str = ""


@dataclass
class ReceiveShardArgs:
    ConfigNum: int = 0
    Shard: int = 0
    Data: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)


@dataclass
class ReceiveShardReply:
    Err: str = ""
