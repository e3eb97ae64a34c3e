"""The Config that a test of part 4B gets from the plugin: shardkv.config.Config, with the calls of scenarios."""

import functools
from collections.abc import Sequence
from typing import Any

import shardctrler.config
import shardkv.config
from kvraft._harness.clerk_config import OpenOperation
from kvraft._harness.operation import Operation
from labrpc.harness.config import Group
from labrun.labs.raft.harness.delays import Message
from labrun.labs.service.harness.cluster import RecordedEnd, ServiceCluster
from labrun.labs.service.harness.history_picture import describe
from labrun.labs.service.harness.trial import ServiceTrial
from labrun.labs.shards.harness.groups import ObservedController, ObservedShardGroup
from labrun.labs.shards.harness.hangs import Hang, describe_hang, describe_threads
from labrun.labs.shards.harness.steering import ShardSteering
from labrun.labs.shards.harness.walk import ShardWalk
from labwatch.stacks.thread_report import ThreadSummary
from shardctrler._harness.client import ControllerClient
from shardkv import api
from shardkv.config import GROUPS

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

SILENCE = 0.3  # s without a message between the groups, after which their transfers have probably ended
LAST_QUERY = 2.0  # s for the Query with which the harness explains a hang


class Trial(ServiceTrial, shardctrler.config.Trial):
    """One run of one test of part 4B, with the roles of shardkv.config.Trial."""

    hang: Hang | None = None  # the operation that has failed the test because it did not return
    groups: Sequence[Group] = ()  # including the controller

    def make_config(  # type: ignore[override]
        self,
        n: int,
        *,
        unreliable: bool = False,
        maxraftstate: int = -1,
        controls_raft: bool = False,
        groups: int = GROUPS,
    ) -> Config:
        """Return a controller and some groups of n servers, which make snapshots if `maxraftstate` is positive.

        `controls_raft` is for tests that use `cfg.walk`.
        """
        self.maxraftstate = maxraftstate
        self.choose_raft(controls_raft)
        return Config(self, n, unreliable, maxraftstate, groups)

    def _history_evidence(self) -> dict[str, Any]:
        """Describe the history of the key whose operation hangs, or else of a wrong or a busy key."""
        if self.hang and self.hang.operation:
            key = self.hang.operation.key
            return {"history": describe([operation for operation in self.history if operation.key == key])}
        return {"history": describe(self.history, self.judgement)}

    def describe_threads(self, threads: Sequence[ThreadSummary]) -> list[str]:
        return describe_threads(threads, [group.numbers for group in self.groups], self.hang)


class Config(shardkv.config.Config, ServiceCluster):
    """The servers of a sharded service, which a scenario can steer."""

    _controller_class = ObservedController
    _group_class = ObservedShardGroup
    _end_class = RecordedEnd
    _callers = (*ServiceCluster._callers, ControllerClient.__module__)
    _trial: Trial
    controller: ObservedController
    groups: list[ObservedShardGroup]  # type: ignore[assignment]  # `_group_class` makes all of them

    def _add[GroupType: Group](self, group: GroupType) -> GroupType:
        self._trial.groups = self._groups  # already while the servers start, which may fail
        return super()._add(group)

    def check_sizes(self) -> None:
        """Check the sizes of the saved states as in lab 3, for each running group."""
        self._check_sizes([group for group in self.groups if all(group.rafts)], self.maxraftstate)

    def wait_for_transfers(self, seconds: float) -> bool:
        """Wait up to `seconds` until the groups have not called each other for 0.3 s. Return whether that is so."""
        gids = {number: group.gid for group in self.groups for number in group.numbers}
        last_call = began = self.seconds()

        def note(message: Message) -> bool:
            nonlocal last_call
            if message.sender in gids and message.receiver in gids and gids[message.sender] != gids[message.receiver]:
                last_call = self.seconds()
            return True

        with self.delays.filtering(note):
            while (now := self.seconds()) < last_call + SILENCE:
                if now > began + seconds:
                    return False
                self.sleep(SILENCE / 5)
        return True

    def _describe_hang(self, operation: OpenOperation) -> str:
        if not isinstance(operation, Operation):
            self._trial.hang = Hang(None, None, self.controller.numbers)
            return f"in the controller, {self.controller._describe_states()}"
        now, config = self.seconds(), self._newest_config()
        gid = config.Shards[api.key2shard(operation.key)] if config else None
        owner = next((group for group in self.groups if group.gid == gid), self.controller)
        self._trial.hang = Hang(operation, config, owner.numbers)
        return describe_hang(operation, config, self.groups, self._trial.clerk_calls, now)

    def _newest_config(self) -> api.Config | None:
        """Ask the controller, and return None if it does not answer soon."""
        configs: list[api.Config] = []
        client = self.make_controller_client(self.controller)
        self.wait_for(self.spawn("last Query", lambda: configs.append(client.Query(-1))), LAST_QUERY)
        return configs[0] if configs else None

    # --- for the scenarios of hunts ---

    @functools.cached_property
    def scenario(self) -> ShardSteering:
        """The waits that steer the servers into the situation of a written scenario."""
        return ShardSteering(self, self.delays, self.groups, self.mck, self.makeClient)

    @functools.cached_property
    def walk(self) -> ShardWalk:
        """The steps of a hunt's walks."""
        return ShardWalk(self, self.scenario, self.controller, self.groups, self.mck)
