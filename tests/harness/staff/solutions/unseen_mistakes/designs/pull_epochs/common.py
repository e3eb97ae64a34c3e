"""The RPC messages of the service."""

from __future__ import annotations

from dataclasses import dataclass, field

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongGroup = "ErrWrongGroup"
ErrWrongLeader = "ErrWrongLeader"
ErrTimeout = "ErrTimeout"
ErrBehind = "ErrBehind"


@dataclass
class Session:
    """A clerk's last executed request and its answer."""

    RequestId: int = 0
    Err: str = ""
    Value: str = ""


@dataclass
class GetArgs:
    Key: str = ""
    ClerkId: int = 0
    RequestId: int = 0


@dataclass
class GetReply:
    Err: str = ""
    Value: str = ""


@dataclass
class PutAppendArgs:
    Key: str = ""
    Value: str = ""
    Op: str = ""
    ClerkId: int = 0
    RequestId: int = 0


@dataclass
class PutAppendReply:
    Err: str = ""


@dataclass
class FetchArgs:
    Num: int = 0  # the configuration in which the caller gains the shards
    Shards: list[int] = field(default_factory=list)


@dataclass
class FetchReply:
    Err: str = ""
    Table: dict[str, str] = field(default_factory=dict)
    Sessions: dict[int, Session] = field(default_factory=dict)
