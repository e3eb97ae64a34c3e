"""The Config that a test of part 4A gets from the plugin: shardctrler.config.Config, with the calls of scenarios."""

import functools
from typing import Any

import shardctrler.config
from labrun.labs.service.harness.config import OneGroupConfig
from labrun.labs.service.harness.trial import ServiceTrial
from labrun.labs.shards.controller_harness.all_configs import check_all_configs
from labrun.labs.shards.controller_harness.steering import ControllerSteering
from labrun.labs.shards.controller_harness.walk import ControllerWalk
from shardctrler._harness.client import ControllerClient

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Trial(ServiceTrial, shardctrler.config.Trial):
    """One run of one test of part 4A."""

    def make_config(self, n: int, *, unreliable: bool = False, controls_raft: bool = False) -> Config:
        """Return a controller of n connected servers. `controls_raft` is for tests that use `cfg.walk`."""
        self.choose_raft(controls_raft)
        return Config(self, n, unreliable)

    def _history_evidence(self) -> dict[str, Any]:
        return {}


class Config(shardctrler.config.Config, OneGroupConfig):
    """The servers of a controller, which a scenario can steer."""

    _callers = (*OneGroupConfig._callers, ControllerClient.__module__)
    _trial: Trial

    def check_all_configs(self, ck: ControllerClient) -> None:
        """Ask for every configuration, and check all operations so far against the controller's contract."""
        check_all_configs(ck)

    @functools.cached_property
    def scenario(self) -> ControllerSteering:
        """The waits that steer the servers into the situation of a written scenario."""
        return ControllerSteering(self, self.delays, lambda: self.makeClient(self.All()))

    @functools.cached_property
    def walk(self) -> ControllerWalk:
        """The steps of a hunt's walks."""
        return ControllerWalk(self, self.scenario, [self])
