"""The messages between clerks and servers."""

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
    Seq: int = 0


@dataclass
class PutAppendReply:
    Err: str = ""


@dataclass
class GetArgs:
    Key: str = ""
    ClientId: int = 0
    Seq: int = 0


@dataclass
class GetReply:
    Err: str = ""
    Value: str = ""
