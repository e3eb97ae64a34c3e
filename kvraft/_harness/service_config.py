"""A Config of one group of servers and of their clerks: the base of lab 3's Config, and of the one for lab 4A."""

import functools
from collections.abc import Collection
from typing import Any

import raft.config
from kvraft._harness.clerk_config import ClerkConfig, ClerkTrial, ClerkUser
from kvraft._harness.client import ClerkEnd
from kvraft._harness.scenarios.steering import ServiceSteering
from kvraft._harness.scenarios.walk import Walk
from kvraft._harness.service_group import ServiceGroup
from labrpc.harness.group import Group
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

    @functools.cached_property
    def scenario(self) -> ServiceSteering:  # type: ignore[override]
        """The waits with which a written scenario of a hunt reaches its situation."""
        return ServiceSteering(self, self.delays, lambda: self.makeClient(self.All()))

    @functools.cached_property
    def walk(self) -> Walk:  # type: ignore[override]
        """The steps of a hunt's walks."""
        return Walk(self, self.scenario, [self])

    def _shuffled_ends(self, clerk: Instance, to: Collection[int]) -> dict[int, ClerkEnd]:
        """Return a new clerk's end to each server, in a random order. Only those to the servers in `to` work."""
        names = {i: self.randstring(20) for i in self.All()}
        ends = {i: ClerkEnd(self, names[i], clerk, i) for i in self.rng.sample(list(self.All()), self.n)}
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

    # --- the methods of labrpc.harness.Config; a course's own lab may name functions for their roles ---

    def make_client(self, *arguments: Any) -> Any:
        """Return a client whose clerk can reach all servers."""
        if "client" in self._trial.makers:
            return super().make_client(*arguments)
        return self.makeClient(self.All(), *arguments)

    def connect_client(self, client: Any, to: Collection[int] | None = None) -> None:
        if not isinstance(client, ClerkUser):
            super().connect_client(client, to)
            return
        for i, end in client.ends.items():
            self._allow(end, to is None or i in to)

    def add_group(self, n: int, *arguments: Any) -> Group:
        """Raise LookupError, unless the lab has the role "server": the history belongs to one service."""
        if "server" not in self._trial.makers:
            raise LookupError("this lab's Config has one group of servers: for several, use the Config of shardkv")
        return super().add_group(n, *arguments)

    @property
    def maxIndex(self) -> int:
        return self.operations
