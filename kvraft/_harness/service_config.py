"""A Config of one group of servers and of their clerks: the base of lab 3's Config, and of the one for lab 4A."""

from __future__ import annotations

from collections.abc import Collection

import raft.config
from kvraft._harness.clerk_config import ClerkConfig, ClerkTrial
from kvraft._harness.client import ClerkEnd
from kvraft._harness.service_group import ServiceGroup
from labrpc.harness.instance import Instance

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ServiceConfig(ServiceGroup, ClerkConfig, raft.config.Config):
    """n connected servers. Partitions cut servers off from each other, but never clerks from servers."""

    _long_delays = False
    _trial: ClerkTrial

    def __init__(self, trial: ClerkTrial, n: int, unreliable: bool) -> None:
        raft.config.Config.__init__(self, trial, n, False, False)  # reliable until all servers are connected
        self.setunreliable(unreliable)

    def _prepare(self) -> None:
        super()._prepare()
        self._prepare_clerks()

    def _shuffled_ends(self, clerk: Instance, to: Collection[int]) -> dict[int, ClerkEnd]:
        """Return a new clerk's end to each server, in a random order. Only those to the servers in `to` work."""
        names = {i: self.randstring(20) for i in self.All()}
        ends = {i: ClerkEnd(self, names[i], clerk, i) for i in self.rng.sample(list(self.All()), self.n)}
        for i, name in names.items():
            self.net.Enable(name, i in to)
        return ends

    @property
    def maxIndex(self) -> int:
        return self.operations
