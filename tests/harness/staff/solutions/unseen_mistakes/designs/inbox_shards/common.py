"""The messages of clerks and servers."""

from dataclasses import dataclass, field

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongGroup = "ErrWrongGroup"
ErrWrongLeader = "ErrWrongLeader"
ErrTimeout = "ErrTimeout"
ErrNotReady = "ErrNotReady"  # the receiver has not reached the transfer's configuration


@dataclass
class PutAppendArgs:
    Key: str = ""
    Value: str = ""
    Op: str = ""  # "Put" or "Append"
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class PutAppendReply:
    Err: str = ""


@dataclass
class GetArgs:
    Key: str = ""
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class GetReply:
    Err: str = ""
    Value: str = ""


@dataclass
class PushShardArgs:
    Num: int = 0  # the configuration in which the shard moves
    Shard: int = 0
    Table: dict[str, str] = field(default_factory=dict)
    LastSeq: dict[int, int] = field(default_factory=dict)


@dataclass
class PushShardReply:
    Err: str = ""
