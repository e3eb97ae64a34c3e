"""The messages between the controller's clerks and servers."""

from dataclasses import dataclass, field

from shardctrler import api


@dataclass
class JoinArgs:
    Servers: dict[int, list[str]] = field(default_factory=dict)
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class JoinReply:
    WrongLeader: bool = False


@dataclass
class LeaveArgs:
    GIDs: list[int] = field(default_factory=list)
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class LeaveReply:
    WrongLeader: bool = False


@dataclass
class MoveArgs:
    Shard: int = 0
    GID: int = 0
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class MoveReply:
    WrongLeader: bool = False


@dataclass
class QueryArgs:
    Num: int = 0  # -1: the newest configuration
    ClerkId: int = 0
    Seq: int = 0


@dataclass
class QueryReply:
    WrongLeader: bool = False
    Config: api.Config = field(default_factory=api.Config)
