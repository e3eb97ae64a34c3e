"""A Config of one group of servers and of their clerks: the base of lab 3's Config, and of the one for lab 4A."""

from collections.abc import Collection
from typing import Any

import raft.config
from kvraft._harness.clerk_config import ClerkConfig, ClerkTrial, ClerkUser
from kvraft._harness.client import ClerkEnd
from kvraft._harness.service_group import ServiceGroup
from labrpc.harness.instance import Instance

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ServiceConfig(ServiceGroup, raft.config.Config, ClerkConfig):
    """n connected servers. Partitions cut servers off from each other, but never clerks from servers."""

    _long_delays = False
    _end_class = ClerkEnd
    _trial: ClerkTrial

    def __init__(self, trial: ClerkTrial, n: int, unreliable: bool) -> None:
        raft.config.Config.__init__(self, trial, n, False, False)  # reliable until all servers are connected
        self.setunreliable(unreliable)

    def _count_commands(self) -> int:
        return ClerkConfig._count_commands(self)  # and not the indices of Raft's log

    def _shuffled_ends(self, clerk: Instance, to: Collection[int]) -> dict[int, ClerkEnd]:
        """Return a new clerk's end to each server, in a random order. Only those to the servers in `to` work."""
        names = {i: self.randstring(20) for i in self.All()}
        ends = {i: self._end_class(self, names[i], clerk, i) for i in self.rng.sample(list(self.All()), self.n)}
        for i, name in names.items():
            if i not in to:
                self._allow(name, False)
        return ends

    def makeClient(self, to: Collection[int]) -> ClerkUser[Any]:
        """Return a client whose clerk can reach the servers in `to`."""
        raise NotImplementedError

    def ConnectClient(self, client: ClerkUser[Any], to: Collection[int]) -> None:
        """Let the client's clerk reach these servers, too."""
        for i in to:
            self._allow(client.ends[i], True)

    def DisconnectClient(self, client: ClerkUser[Any], servers: Collection[int]) -> None:
        """Cut the client's clerk off from these servers."""
        for i in servers:
            self._allow(client.ends[i], False)
