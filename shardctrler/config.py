"""The harness of part 4A: the servers of a shard controller, and clerks that use them.

It has the methods of lab 3's harness for servers and threads; labrpc/harness/config.py says how a test fails.

    with make_config(3) as cfg:
        cfg.begin("Test: ...")
        ck = cfg.makeClient(cfg.All())
        ck.Join({1: ["x", "y", "z"]})
        cfg.check_groups(ck, [1])                # the newest configuration has these groups, and is balanced
        cfg.ShutdownServer(0)
        ...
        cfg.end()

An operation for which the test waits must return within 10 s of the test's last step. docs/go.md lists the differences
from Go's config.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from kvraft._harness.clerk_config import ClerkTrial, OpenOperation
from kvraft._harness.service_config import ServiceConfig
from labrpc.harness.trial import Figures
from shardctrler import api
from shardctrler._harness.client import ControllerClient, ControllerOperation, describe_configs

__all__ = ["Config", "ControllerClient", "Trial"]

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

PASSED = "  ... Passed"  # lab 4 prints no figures


class Trial(ClerkTrial):
    """One run of one test of part 4A. Its roles are "raft", "controller" and "controller clerk"."""

    rejected: Sequence[api.Config] = ()  # the results of Query that have failed the test

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.controller_history: list[ControllerOperation] = []

    def make_config(self, n: int, *, unreliable: bool = False) -> Config:
        """Return a controller of n connected servers."""
        return Config(self, n, unreliable)


class Config(ServiceConfig):
    """The servers of a controller. Its methods have the lab's names, and each can raise LabFailure.

    It inherits StartServer, ShutdownServer, All, ConnectAll, Leader and make_partition from
    kvraft/_harness/service_group.py, and spawn and wait_for_client from kvraft/_harness/clerk_config.py.
    """

    _role = "controller"
    _function = "StartServer"
    _trial: Trial

    def makeClient(self, to: Collection[int]) -> ControllerClient:
        """Return a client whose clerk can reach the servers in `to`."""
        instance = self._new_client()
        ends = self._shuffled_ends(instance, to)
        clerk = self._make_clerk("controller clerk", instance, list(ends.values()))
        client = ControllerClient(self, clerk, -1 - instance.number, self._trial.controller_history)
        client.ends = {i: str(end.endname) for i, end in ends.items()}
        client.adopt(ends.values())
        return client

    def _result_line(self, figures: Figures) -> str:
        return PASSED

    def _describe_hang(self, operation: OpenOperation) -> str:
        return self._describe_states()

    # --- checks ---

    def check_groups(self, ck: ControllerClient, gids: Sequence[int]) -> None:
        """Check that the newest configuration has exactly these groups, and spreads all shards evenly over them."""
        config = ck.Query(-1)
        if len(config.Groups) != len(gids):
            self.reject(f"wanted {len(gids)} groups, got {len(config.Groups)}", config)
        for gid in gids:
            if gid not in config.Groups:
                self.reject(f"missing group {gid}", config)
        if not gids:
            return
        for shard, gid in enumerate(config.Shards):
            if gid not in config.Groups:
                self.reject(f"shard {shard} -> invalid group {gid}", config)
        counts = [config.Shards.count(gid) for gid in gids]
        if max(counts) > min(counts) + 1:
            self.reject(f"max {max(counts)} too much larger than min {min(counts)}", config)

    def check_names(self, ck: ControllerClient, servers: Mapping[int, list[str]]) -> None:
        """Check that these groups have these servers in the newest configuration."""
        config = ck.Query(-1)
        for gid, names in servers.items():
            if (found := config.Groups.get(gid, [])) != names:
                self.reject(f"wrong servers for gid {gid}: [{' '.join(found)}]\n", config)

    def check_same_config(self, a: api.Config, b: api.Config) -> None:
        """Check that two configurations are equal."""
        if a.Num != b.Num:
            self.reject("Num wrong", a, b)
        if a.Shards != b.Shards:
            self.reject("Shards wrong", a, b)
        if len(a.Groups) != len(b.Groups):
            self.reject("number of Groups is wrong", a, b)
        for gid, names in a.Groups.items():
            if gid not in b.Groups or len(names) != len(b.Groups[gid]):
                self.reject("len(Groups) wrong", a, b)
            if names != b.Groups[gid]:
                self.reject("Groups wrong", a, b)

    def reject(self, message: str, *configs: api.Config) -> None:
        """Fail the test because of these results of Query."""
        facts = f"Query returned {' and '.join(describe_configs(*configs))}"
        self._trial.rejected = configs
        self.fail(message, facts, kind="wrong result")
