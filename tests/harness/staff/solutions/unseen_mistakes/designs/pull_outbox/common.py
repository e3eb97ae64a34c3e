"""Messages. Get, Put and Append share one RPC."""

from dataclasses import dataclass, field

OK = "OK"
WRONG_GROUP = "ErrWrongGroup"
WRONG_LEADER = "ErrWrongLeader"
TOO_EARLY = "ErrTooEarly"
GONE = "ErrGone"


@dataclass
class Request:
    op: str = ""
    key: str = ""
    value: str = ""
    client: int = 0
    seq: int = 0


@dataclass
class Response:
    err: str = ""
    value: str = ""


@dataclass
class Parcel:
    """All shards that one group gives to another in one configuration, with the sender's duplicate table."""

    shards: dict[int, dict[str, str]] = field(default_factory=dict)
    seen: dict[int, int] = field(default_factory=dict)


@dataclass
class ParcelArgs:
    num: int = 0
    gid: int = 0  # the new owner


@dataclass
class ParcelReply:
    err: str = ""
    parcel: Parcel | None = None
