"""The messages between clerks and servers. Add what you need; every field needs a type and a default value."""

if __name__ == "__main__":
    raise SystemExit("The tests start this code. To run them, type: pytest -m 3A --sim")

from dataclasses import dataclass

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongLeader = "ErrWrongLeader"


@dataclass
class PutAppendArgs:
    Key: str = ""
    Value: str = ""
    Op: str = ""  # "Put" or "Append"


@dataclass
class PutAppendReply:
    Err: str = ""  # OK, ErrNoKey or ErrWrongLeader


@dataclass
class GetArgs:
    Key: str = ""


@dataclass
class GetReply:
    Err: str = ""  # OK, ErrNoKey or ErrWrongLeader
    Value: str = ""
