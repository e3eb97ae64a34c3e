"""The Config that a test of lab 2 gets from the plugin: raft.config.Config, with the calls of scenarios."""

import functools
from typing import Any

import labrpc
import raft.config
from labrpc.harness.instance import Instance, has_kill
from labrpc.harness.persister import Persister
from labrun.harness.trial import SupervisedTrial
from labrun.harness.without_kill import Crasher
from labrun.labs.raft.harness.cluster import ScenarioCluster
from labrun.labs.raft.harness.duties import Duties
from labrun.labs.raft.harness.random_commands import RandomCommands
from labrun.labs.raft.harness.services import Services
from labrun.labs.raft.harness.snapshot_arrival import FollowerState, SnapshotArrival
from labrun.labs.raft.harness.steering import RaftSteering
from labrun.labs.raft.harness.walk import RaftWalk
from labrun.labs.raft.harness.without_kill import RaftWithoutKill
from raft.api import ApplyCh, ApplyMsg, Raft
from raft.config import ServiceState

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Trial(SupervisedTrial):
    """One run of one test of lab 2. Its only role is "raft"."""

    def make_config(self, n: int, *, unreliable: bool = False, snapshot: bool = False) -> Config:
        """Return a cluster of n connected servers. With `snapshot`, their services make snapshots (part 2D)."""
        return Config(self, n, unreliable, snapshot)


class Config(raft.config.Config, ScenarioCluster):
    """A cluster of Rafts, which may lack Kill, and which a scenario can steer."""

    _trial: SupervisedTrial

    def _prepare(self) -> None:
        super()._prepare()
        self._steered_services = Services(self, self.delays)
        self._random_commands: RandomCommands | None = None  # until a scenario uses them

    def _call_make(
        self, instance: Instance, ends: list[labrpc.ClientEnd], me: int, persister: Persister, applyCh: ApplyCh
    ) -> tuple[Any, labrpc.Service]:
        """Give a Kill to a Raft that has none."""
        made, handlers = super()._call_make(instance, ends, me, persister, applyCh)
        if has_kill(made) or self._trial.is_isolated:
            return made, handlers
        crasher = Crasher(made, ends, persister, applyCh)
        self._without_kill.append(crasher)
        return RaftWithoutKill(made, crasher, applyCh), handlers

    def _receive(self, service: ServiceState, applyCh: ApplyCh, rf: Raft) -> ApplyMsg | None:
        """Pause after a message, if a scenario slows this service down."""
        message = super()._receive(service, applyCh, rf)
        if message is not None:
            last_index = service.last_applied if self._makes_snapshots else service.last_command
            self.delays.pause_service(service.server, last_index + 1)
        return message

    def _snapshot_if_due(self, service: ServiceState, rf: Raft, index: int) -> None:
        """Let a scenario choose the indices of snapshots, and postpone the calls."""
        if self._steered_services.is_snapshot_due(service.server, index):
            self._steered_services.call_or_postpone_snapshot(service, rf, index)

    def _release_threads(self) -> None:
        if self._random_commands:
            self._random_commands.stop()
        super()._release_threads()

    # --- for scenarios ---

    @functools.cached_property
    def duties(self) -> Duties:
        """The liveness checks that end some scenarios."""
        return Duties(self, self._steered_services, self.one)

    @functools.cached_property
    def random_commands(self) -> RandomCommands:
        """A background stream of commands."""
        self._random_commands = RandomCommands(self, self._trial.seed)
        return self._random_commands

    @functools.cached_property
    def scenario(self) -> RaftSteering:
        """The waits that steer the servers into the situation of a written scenario."""
        return RaftSteering(self, self.delays, self._steered_services, self.duties)

    @functools.cached_property
    def walk(self) -> RaftWalk:
        """The steps of a hunt's walks."""
        return RaftWalk(
            self, self._steered_services, self.delays, self.duties, self.random_commands, self.checkOneLeader, self.one
        )

    def snapshot_arrival(
        self, has: str, snapshot: int, committed: int, last: int, service: str = "idle"
    ) -> SnapshotArrival:
        """Return a context manager, in which a leader's snapshot is on its way to a follower with this state.

        Of three servers, the first leader commits entries 1 to 5, and is then cut off; it is `arrival.follower`. Its
        successor, `arrival.leader`, takes a snapshot at index 10. `snapshot`, `committed` and `last` are the last index
        in the follower's own snapshot, its commit index, and the index of its last entry.

        `has` says what the follower has received from the new leader:
            "entries of an older term": nothing
            "the leader's entries": an AppendEntries, whose reply was lost
            "another snapshot": an InstallSnapshot, whose reply was lost

        `service` is the state of the follower's service:
            "idle": it waits for a message
            "busy": it has received the last committed entry, and will call Snapshot before it receives again
            "behind": the same, but two more entries wait
            "installing": it pauses when it has received a snapshot, before CondInstallSnapshot
        """
        return SnapshotArrival(self, self.scenario, self.delays, FollowerState(has, snapshot, committed, last, service))
