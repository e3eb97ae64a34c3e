"""The messages of the reference service: those of clerks, and those between groups."""

from dataclasses import dataclass, field

OK = "OK"
ErrNoKey = "ErrNoKey"
ErrWrongGroup = "ErrWrongGroup"  # the group does not serve the key's shard now
ErrWrongLeader = "ErrWrongLeader"
ErrNotReady = "ErrNotReady"  # the group has not reached the configuration in which it gets the shards


@dataclass
class PutAppendArgs:
    Key: str = ""
    Value: str = ""
    Op: str = ""  # "Put" or "Append"
    Client: int = 0  # the clerk's random id
    Number: int = 0  # counts the clerk's Puts and Appends, from 1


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
class Shard:
    """All that a group knows about one shard."""

    Data: dict[str, str] = field(default_factory=dict)
    Done: dict[int, int] = field(default_factory=dict)  # by client: the number of its last write to this shard

    def copy(self) -> Shard:
        return Shard(dict(self.Data), dict(self.Done))


@dataclass
class InstallShardsArgs:
    Num: int = 0  # the configuration in which the shards move
    Shards: dict[int, Shard] = field(default_factory=dict)


@dataclass
class InstallShardsReply:
    Err: str = ""  # OK: the receiver has committed the shards, so the sender may delete them
