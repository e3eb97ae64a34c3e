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

from collections.abc import Callable, Iterable
from typing import Any

import labrpc
import shardctrler.config
from kvraft._harness.clerk_config import ClerkConfig, OpenOperation
from kvraft._harness.client import ClerkEnd, Client
from labrpc.harness.instance import Instance
from labrpc.harness.trial import Figures
from shardctrler.config import ControllerClient
from shardkv import api
from shardkv._harness.ends import MortalEnd, NamedEnds
from shardkv._harness.groups import ControllerGroup, ShardGroup

__all__ = ["Client", "Config", "Trial"]

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

CONTROLLER_SERVERS = 3
FIRST_GID = 100
GROUPS = 3  # in the lab's tests


class Trial(shardctrler.config.Trial):
    """One run of one test of part 4B. It has the roles of part 4A, "service" and "clerk"."""

    def make_config(  # type: ignore[override]
        self, n: int, *, unreliable: bool = False, maxraftstate: int = -1, groups: int = GROUPS
    ) -> Config:
        """Return a controller and some groups of n servers, which make snapshots if `maxraftstate` is positive."""
        return Config(self, n, unreliable, maxraftstate, groups)


class Config(ClerkConfig):
    """The servers of a sharded service. Its methods have the lab's names, and each can raise LabFailure.

    controller  the controller's servers
    mck         the test's own clerk of the controller
    groups      the groups that serve shards. Methods name a group by its index in this list

    It inherits spawn, wait_for_client and check_history from kvraft/_harness/clerk_config.py.
    """

    _controller_class = ControllerGroup
    _group_class = ShardGroup
    _end_class = ClerkEnd
    _trial: shardctrler.config.Trial

    def __init__(
        self, trial: shardctrler.config.Trial, n: int, unreliable: bool, maxraftstate: int, groups: int
    ) -> None:
        super().__init__(trial, CONTROLLER_SERVERS)
        self.maxraftstate = maxraftstate
        self._gids = tuple(range(FIRST_GID, FIRST_GID + groups))
        api.use_controller(trial.makers["controller clerk"])
        with self._starting():
            self.controller = self.add_controller("the controller")
            self.mck = self.make_controller_client(self.controller)
            self.groups = [self._add(self._group_class(self, n, gid, self._arguments_for)) for gid in self._gids]
            for g in range(groups):
                self.StartGroup(g)
            self.setunreliable(unreliable)

    def __repr__(self) -> str:
        return f"<Config of a controller and the groups {self._gids}, at {self.seconds():.2f} s>"

    def _result_line(self, figures: Figures) -> str:
        return shardctrler.config.PASSED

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
        controller = self._add(self._controller_class(self, CONTROLLER_SERVERS, name=name))
        controller._start_all()
        return controller

    def _arguments_for(self, group: ShardGroup, instance: Instance) -> tuple[Any, ...]:
        """Return the arguments of StartServer that follow the persister."""

        def end_to(server: int) -> labrpc.ClientEnd:
            end = self._links.add(_endname(instance, server), instance, server)
            return MortalEnd(end, lambda: instance.is_killed, self._end_current_thread)

        ends = {name: end_to(server) for name, server in self._numbers_by_name().items()}
        make_end = NamedEnds(ends, self._end_to_nowhere(instance, lambda: instance.is_killed))
        return self.maxraftstate, group.gid, list(map(end_to, self.controller.numbers)), make_end

    def _end_to_nowhere(self, owner: Instance, has_owner_gone: Callable[[], bool]) -> MortalEnd:
        return MortalEnd(self.net.MakeEnd(_endname(owner)), has_owner_gone, self._end_current_thread)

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
        ends = {
            name: self._end_class(self, _endname(instance, server), instance, server)
            for name, server in servers.items()
        }
        make_end = NamedEnds(ends, self._end_to_nowhere(instance, self.checkFinished))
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
        return [self._end_class(self, _endname(clerk, server), clerk, server) for server in controller.numbers]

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

    def saved_bytes(self) -> int:
        """Return the size of the Raft states and snapshots of all servers in `groups`."""
        persisters = [saved for group in self.groups for saved in group._saved if saved]
        return sum(saved.RaftStateSize() + saved.SnapshotSize() for saved in persisters)

    def _describe_hang(self, operation: OpenOperation) -> str:
        return "; ".join(f"in {group.name}, {group._describe_states()}" for group in (self.controller, *self.groups))


def _endname(sender: Instance, receiver: int | None = None) -> str:
    """Return a name for an end. It is not random, so a trial's other random choices do not depend on the ends."""
    return f"{sender}/{sender.incarnation} to {receiver}"
