"""The harness of part 4B: a controller, three groups of key/value servers, and clerks that use them.

labrpc/harness/config.py says how a test fails.

    with make_config(3, unreliable=True, maxraftstate=1000) as cfg:    # all servers run, and no group has joined
        cfg.begin("Test: ...")
        ck = cfg.makeClient()
        cfg.join(0)                              # group 0, which has the gid 100
        ck.Put("a", "1")
        cfg.ShutdownGroup(0)
        cfg.groups[1].partition([0], [1, 2])     # each group, and `cfg.controller`, has lab 3's methods for servers
        ...
        cfg.end()

Logs and pictures number all servers in a row: the controller has 0 to 2, group 100 has 3 to 5, and so on. An operation
for which the test waits must return within 10 s of the test's last step. docs/go.md lists the differences from Go's
config.
"""

import functools
from collections.abc import Iterable, Sequence
from typing import Any

import labrpc
import shardctrler.config
from kvraft._harness.clerk_config import ClerkConfig, OpenOperation
from kvraft._harness.client import ClerkEnd, Client
from kvraft._harness.history import describe
from kvraft._harness.operation import Operation
from labrpc.harness.instance import Instance
from labrpc.harness.stacks.thread_report import ThreadSummary
from labrpc.harness.trial import Figures
from raft._harness.scenarios.delays import Delays, Message
from shardctrler.config import ControllerClient
from shardkv import api
from shardkv._harness.ends import MortalEnd, NamedEnds
from shardkv._harness.groups import ControllerGroup, ShardGroup
from shardkv._harness.hangs import Hang, describe_hang, describe_threads
from shardkv._harness.scenarios.steering import ShardSteering
from shardkv._harness.scenarios.walk import ShardWalk

__all__ = ["Client", "Config", "Trial"]

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

CONTROLLER_SERVERS = 3
FIRST_GID = 100
GROUPS = 3  # in the lab's tests
SILENCE = 0.3  # s without a message between the groups, after which their transfers have probably ended
LAST_QUERY = 2.0  # s for the Query with which the harness explains a hang


class Trial(shardctrler.config.Trial):
    """One run of one test of part 4B. It has the roles of part 4A, "service" and "clerk"."""

    hang: Hang | None = None  # the operation that has failed the test because it did not return
    servers_of_groups: Sequence[range] = ()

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
        return describe_threads(threads, self.servers_of_groups, self.hang)


class Config(ClerkConfig):
    """The servers of a sharded service. Its methods have the lab's names, and each can raise LabFailure.

    controller  the controller's servers
    mck         the test's own clerk of the controller
    groups      the groups that serve shards. Methods name a group by its index in this list
    delays      holds messages for hunts (raft/_harness/scenarios/delays.py)

    It inherits spawn, wait_for_client and check_history from kvraft/_harness/clerk_config.py.
    """

    _callers = (*ClerkConfig._callers, ControllerClient.__module__)
    _trial: Trial

    def __init__(self, trial: Trial, n: int, unreliable: bool, maxraftstate: int, groups: int = GROUPS) -> None:
        super().__init__(trial, CONTROLLER_SERVERS)
        self._prepare_clerks()
        self.maxraftstate = maxraftstate
        self._gids = tuple(range(FIRST_GID, FIRST_GID + groups))
        self.delays = Delays(self.net, self._routes, self._note, self._observer, trial.seed)
        trial.servers_of_groups = self._numbers_of_groups
        api.use_controller(trial.makers["controller clerk"])
        with self._starting():
            self.controller = self.add_controller("the controller")
            self.mck = self.make_controller_client(self.controller)
            self.groups = [self._add(ShardGroup(self, n, gid, self._arguments_for)) for gid in self._gids]
            for g in range(groups):
                self.StartGroup(g)
            self.setunreliable(unreliable)

    def __repr__(self) -> str:
        return f"<Config of a controller and the groups {self._gids}, at {self.seconds():.2f} s>"

    def _result_line(self, figures: Figures) -> str:
        return shardctrler.config.PASSED

    def _release_threads(self) -> None:
        super()._release_threads()
        self.delays.close()

    # --- servers ---

    def StartServer(self, g: int, i: int) -> None:
        """Start server i of group g with its saved state, and connect it."""
        self.groups[g].StartServer(i)

    def ShutdownServer(self, g: int, i: int) -> None:
        """Kill server i of group g. Its saved state survives, and it sends nothing from now on."""
        self.groups[g].ShutdownServer(i)

    def StartGroup(self, g: int) -> None:
        """Start all servers of group g."""
        for i in self.groups[g].All():
            self.StartServer(g, i)

    def ShutdownGroup(self, g: int) -> None:
        """Kill all servers of group g."""
        for i in self.groups[g].All():
            self.ShutdownServer(g, i)

    def add_controller(self, name: str) -> ControllerGroup:
        """Start a controller. The servers of the groups ask only the first one."""
        controller = self._add(ControllerGroup(self, CONTROLLER_SERVERS, name=name))
        controller._start_all()
        return controller

    def _arguments_for(self, group: ShardGroup, instance: Instance) -> tuple[Any, ...]:
        """Return the arguments of StartServer that follow the persister."""

        def end_to(server: int) -> labrpc.ClientEnd:
            end = self._links.add(_endname(instance, server), instance, server)
            return MortalEnd(end, lambda: instance.is_killed)

        ends = {name: end_to(server) for name, server in self._numbers_by_name().items()}
        make_end = NamedEnds(ends, MortalEnd(self.net.MakeEnd(_endname(instance)), lambda: instance.is_killed))
        return self.maxraftstate, group.gid, list(map(end_to, self.controller.numbers)), make_end

    def _numbers_by_name(self) -> dict[str, int]:
        return {name: number for group in self.groups for name, number in zip(group.names, group.numbers, strict=True)}

    # --- configurations ---

    def join(self, g: int) -> None:
        """Let group g join. Do not wait until shards have moved."""
        self.joinm([g])

    def joinm(self, groups: Iterable[int]) -> None:
        """Let several groups join in one configuration."""
        self.mck.Join({self.groups[g].gid: self.groups[g].names for g in groups})

    def leave(self, g: int) -> None:
        """Let group g leave. Do not wait until shards have moved."""
        self.leavem([g])

    def leavem(self, groups: Iterable[int]) -> None:
        """Let several groups leave in one configuration."""
        self.mck.Leave([self.groups[g].gid for g in groups])

    # --- clients ---

    def makeClient(self, controller: ControllerGroup | None = None) -> Client:
        """Return a client whose clerk reaches all servers, whatever the partitions. Any thread may call this."""
        instance = self._new_client()
        servers = self._numbers_by_name()
        ends = {name: ClerkEnd(self, _endname(instance, server), instance, server) for name, server in servers.items()}
        make_end = NamedEnds(ends, MortalEnd(self.net.MakeEnd(_endname(instance)), self.checkFinished))
        clerk = self._make_clerk("clerk", instance, self._ends_to(controller or self.controller, instance), make_end)
        client = Client(
            self, clerk, {servers[name]: str(end.endname) for name, end in ends.items()}, -1 - instance.number
        )
        client.adopt(ends.values())
        return client

    def make_controller_client(self, controller: ControllerGroup) -> ControllerClient:
        """Return a client of a controller."""
        instance = self._new_client()
        ends = self._ends_to(controller, instance)
        clerk = self._make_clerk("controller clerk", instance, list(ends))
        history = self._trial.controller_history if controller is self.controller else []
        client = ControllerClient(self, clerk, -1 - instance.number, history)
        client.adopt(ends)
        return client

    def _ends_to(self, controller: ControllerGroup, clerk: Instance) -> list[ClerkEnd]:
        return [ClerkEnd(self, _endname(clerk, server), clerk, server) for server in controller.numbers]

    # --- checks ---

    def checklogs(self) -> None:
        """Fail the test if a server keeps too long a log, or makes snapshots although it should not."""
        for group in self.groups:
            if self.maxraftstate >= 0 and (size := group.LogSize()) > 8 * self.maxraftstate:
                message = f"persister.RaftStateSize() {size}, but maxraftstate {self.maxraftstate}"
                self.fail(message, f"in {group.name}", kind="log too large", servers=group.numbers)
            if self.maxraftstate < 0 and group.SnapshotSize() > 0:
                self.fail(
                    "maxraftstate is -1, but snapshot is non-empty!",
                    f"in {group.name}",
                    kind="snapshot too large",
                    servers=group.numbers,
                )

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

    def saved_bytes(self) -> int:
        """Return the size of the Raft states and snapshots of all servers in `groups`."""
        persisters = [saved for group in self.groups for saved in group._saved if saved]
        return sum(saved.RaftStateSize() + saved.SnapshotSize() for saved in persisters)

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

    # --- for the scenarios of hunts; the lab's tests do not use these ---

    @functools.cached_property
    def scenario(self) -> ShardSteering:
        """The waits that steer the servers into the situation of a written scenario."""
        return ShardSteering(self, self.delays, self.groups, self.mck, self.makeClient)

    @functools.cached_property
    def walk(self) -> ShardWalk:
        """The steps of a hunt's walks."""
        return ShardWalk(self, self.scenario, self.controller, self.groups, self.mck)


def _endname(sender: Instance, receiver: int | None = None) -> str:
    """Return a name for an end. It is not random, so a trial's other random choices do not depend on the ends."""
    return f"{sender}/{sender.incarnation} to {receiver}"
