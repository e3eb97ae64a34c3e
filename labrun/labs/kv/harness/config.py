"""The Config that a test of lab 3 gets from the plugin: kvraft.config.Config, with the calls of scenarios."""

import kvraft.config
from labrun.labs.service.harness.config import OneGroupConfig
from labrun.labs.service.harness.trial import ServiceTrial

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Trial(ServiceTrial):
    """One run of one test of lab 3, with the roles of kvraft.config.Trial."""

    def make_config(
        self, n: int, *, unreliable: bool = False, maxraftstate: int = -1, controls_raft: bool = False
    ) -> Config:
        """Return a cluster of n connected servers, which make snapshots if `maxraftstate` is positive.

        `controls_raft` is for tests that use `cfg.walk`.
        """
        self.maxraftstate = maxraftstate
        self.choose_raft(controls_raft)
        return Config(self, n, unreliable, maxraftstate)


class Config(kvraft.config.Config, OneGroupConfig):
    """A cluster of key/value servers that a scenario can steer."""

    def check_sizes(self) -> None:
        """Check that the saved Raft state is at most 8 times `maxraftstate` within 5 s, on a majority of the servers.

        If `maxraftstate` is -1, no server may have a snapshot. All servers must be up and connected.
        """
        self._check_sizes([self], self.maxraftstate)
