"""The interface between the harness and a sharded key/value service.

A service is a folder with two modules, or one module, that offer:

    StartServer(servers, me, persister, maxraftstate, gid, ctrlers, make_end) -> ShardKV      server.py
    MakeClerk(ctrlers, make_end) -> Clerk                                                     client.py

    servers, me   the ends to the servers of the own group, and the own index among them
    maxraftstate  as in lab 3: the size of the saved Raft state at which to make a snapshot; -1: never
    gid           the number of the own group in configurations
    ctrlers       the ends to the controller's servers, for MakeCtrlerClerk
    make_end      returns an end to the server with a name from `Config.Groups`

Both must return quickly and leave long work to threads. The server and the clerk have the methods of lab 3's
(kvraft.api). They get their Raft from `Make` and the controller's clerk from `MakeCtrlerClerk` in this module, so the
harness can combine any service with any controller and any Raft.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from kvraft.api import ApplyCh, ApplyMsg, Clerk, Make
from labrpc import ClientEnd
from shardctrler.api import Clerk as CtrlerClerk
from shardctrler.api import Config, NShards

__all__ = [
    "ApplyCh", "ApplyMsg", "Clerk", "Config", "CtrlerClerk", "Make", "MakeCtrlerClerk", "MakeEnd", "NShards",
    "key2shard", "use_controller",
]  # fmt: skip

MakeEnd = Callable[[str], ClientEnd]
"""The type of `make_end`."""


def key2shard(key: str) -> int:
    """Return the shard of a key: its first byte in UTF-8, modulo NShards."""
    return key.encode()[0] % NShards if key else 0


@dataclass
class _Controller:
    """The controller of the current test. A test would fail if a function of this module itself were replaced."""

    make_clerk: Callable[[Sequence[ClientEnd]], CtrlerClerk] | None = None


_controller = _Controller()


def MakeCtrlerClerk(ctrlers: Sequence[ClientEnd]) -> CtrlerClerk:
    """Make a clerk of the controller that the tests run with. Only one thread at a time may use a clerk."""
    if _controller.make_clerk is None:
        raise RuntimeError("MakeCtrlerClerk works only during a test: call it in StartServer or MakeClerk")
    return _controller.make_clerk(ctrlers)


def use_controller(make_clerk: Callable[[Sequence[ClientEnd]], CtrlerClerk]) -> None:
    """Set the function that `MakeCtrlerClerk` calls. For the harness."""
    _controller.make_clerk = make_clerk
