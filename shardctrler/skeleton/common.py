"""The messages between clerks and servers. Add what you need; every field needs a type and a default value."""

if __name__ == "__main__":
    raise SystemExit("The tests start this code. To run them, type: pytest -m 4A --sim")

from dataclasses import dataclass, field

from shardctrler import api

OK = "OK"


@dataclass
class JoinArgs:
    Servers: dict[int, list[str]] = field(default_factory=dict)  # the names of each new group's servers, by gid


@dataclass
class JoinReply:
    WrongLeader: bool = False
    Err: str = ""


@dataclass
class LeaveArgs:
    GIDs: list[int] = field(default_factory=list)


@dataclass
class LeaveReply:
    WrongLeader: bool = False
    Err: str = ""


@dataclass
class MoveArgs:
    Shard: int = 0
    GID: int = 0


@dataclass
class MoveReply:
    WrongLeader: bool = False
    Err: str = ""


@dataclass
class QueryArgs:
    Num: int = 0  # -1: the newest configuration


@dataclass
class QueryReply:
    WrongLeader: bool = False
    Err: str = ""
    Config: api.Config = field(default_factory=api.Config)
