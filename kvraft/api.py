"""The interface between the harness and a key/value service.

A service is a folder with two modules, or one module, that offer:

    StartKVServer(servers, me, persister, maxraftstate) -> KVServer      server.py
    MakeClerk(servers) -> Clerk                                          client.py

Both must return quickly and leave long work to threads. Keys and values are strings.

A server gets its Raft from `Make` in this module, so the harness can combine any service with any Raft. It reads
committed operations from an `ApplyCh`.
"""

from collections.abc import Callable, Sequence
from typing import Protocol

from labrpc import ClientEnd
from raft.api import ApplyCh, ApplyMsg, MakeRaft, Raft, SnapshotRaft
from raft.persister import Persister

__all__ = ["ApplyCh", "ApplyMsg", "Clerk", "KVServer", "Make", "MakeClerk", "StartKVServer", "use_raft"]


class KVServer(Protocol):
    """One server of the service. The harness registers the RPC handlers of the object and of its `rf`."""

    rf: Raft

    def Kill(self) -> None:
        """Stop this server and its Raft: their threads should end soon."""


class Clerk(Protocol):
    """A client. The harness makes one call at a time, and each call retries until the operation has taken effect."""

    def Get(self, key: str) -> str:
        """Return the value, or "" if the key does not exist."""

    def Put(self, key: str, value: str) -> None:
        """Replace the value."""

    def Append(self, key: str, value: str) -> None:
        """Add to the end of the value. A key that does not exist has the value ""."""


class StartKVServer(Protocol):
    """Start server `me`. `servers` has a client end for each server, in the same order on all servers.

    If `maxraftstate` is -1, the server makes no snapshots. Otherwise it passes one to Raft whenever the saved Raft
    state comes near this number of bytes.
    """

    def __call__(
        self, servers: Sequence[ClientEnd], me: int, persister: Persister, maxraftstate: int, /
    ) -> KVServer: ...


class MakeClerk(Protocol):
    """Make a client. `servers` has a client end for each server, in another random order for each clerk."""

    def __call__(self, servers: Sequence[ClientEnd], /) -> Clerk: ...


_make: MakeRaft | None = None


def Make(peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> SnapshotRaft:
    """Make a server of the Raft that the tests run with: the reference Raft, or the one that `--raft` names."""
    if _make is None:
        raise RuntimeError("Make works only while StartKVServer or StartServer runs: make the Raft there")
    return _make(peers, me, persister, applyCh)  # type: ignore[return-value]


def use_raft(make: Callable[[Sequence[ClientEnd], int, Persister, ApplyCh], Raft] | None) -> None:
    """Set the function that `Make` calls, or None to let `Make` fail. For the harness."""
    global _make
    _make = make
