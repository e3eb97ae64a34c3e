"""The messages between clerks and servers of the reference controller."""

from dataclasses import dataclass, field

from shardctrler import api

OK = "OK"


@dataclass
class JoinArgs:
    Servers: dict[int, list[str]] = field(default_factory=dict)  # the names of each new group's servers, by gid
    Client: int = 0  # the clerk's random id
    Number: int = 0  # counts the clerk's operations, from 1


@dataclass
class JoinReply:
    WrongLeader: bool = False
    Err: str = ""


@dataclass
class LeaveArgs:
    GIDs: list[int] = field(default_factory=list)
    Client: int = 0
    Number: int = 0


@dataclass
class LeaveReply:
    WrongLeader: bool = False
    Err: str = ""


@dataclass
class MoveArgs:
    Shard: int = 0
    GID: int = 0
    Client: int = 0
    Number: int = 0


@dataclass
class MoveReply:
    WrongLeader: bool = False
    Err: str = ""


@dataclass
class QueryArgs:
    Num: int = 0  # -1: the newest configuration
    Client: int = 0
    Number: int = 0


@dataclass
class QueryReply:
    WrongLeader: bool = False
    Err: str = ""
    Config: api.Config = field(default_factory=api.Config)
