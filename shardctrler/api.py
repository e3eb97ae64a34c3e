"""The interface between the harness and a shard controller.

A controller keeps a numbered list of configurations, each of which says which group serves which shard. It is a folder
with two modules, or one module, that offer:

    StartServer(servers, me, persister) -> ShardCtrler      server.py
    MakeClerk(servers) -> Clerk                             client.py

Both must return quickly and leave long work to threads. A server gets its Raft from `Make` in this module, so the
harness can combine any controller with any Raft.
"""

from dataclasses import dataclass, field
from typing import Protocol

import labgob
from kvraft.api import ApplyCh, ApplyMsg, Make
from raft.api import Raft

__all__ = ["ApplyCh", "ApplyMsg", "Clerk", "Config", "Make", "NShards", "ShardCtrler"]

NShards = 10


@dataclass
class Config:
    """A configuration. `Config()` is number 0: it has no groups, and each shard has the gid 0, which means nobody."""

    Num: int = 0
    Shards: list[int] = field(default_factory=lambda: [0] * NShards)  # the gid of each shard
    Groups: dict[int, list[str]] = field(default_factory=dict)  # the names of each group's servers, by gid

    def copy(self) -> Config:
        """Return an equal configuration that shares no list or dict with this one."""
        return Config(self.Num, list(self.Shards), {gid: list(names) for gid, names in self.Groups.items()})


labgob.Register(Config)


class ShardCtrler(Protocol):
    """One server of the controller. The harness registers the RPC handlers of the object and of its `rf`."""

    rf: Raft

    def Kill(self) -> None:
        """Stop this server and its Raft: their threads should end soon."""


class Clerk(Protocol):
    """A client. It makes one call at a time, and each call retries until the operation has taken effect, once.

    Join, Leave and Move each make one new configuration. After Join and Leave, the groups' numbers of shards differ by
    at most 1, and as few shards as possible have moved.
    """

    def Join(self, servers: dict[int, list[str]]) -> None:
        """Add groups: the names of their servers, by gid. A gid that has left may come back."""

    def Leave(self, gids: list[int]) -> None:
        """Remove groups."""

    def Move(self, shard: int, gid: int) -> None:
        """Give a shard to a group, and change nothing else."""

    def Query(self, num: int) -> Config:
        """Return a configuration. For -1, and for a number that does not exist yet, return the newest one."""
