"""The two kinds of groups in part 4B: a controller, and a group that serves shards."""

from collections.abc import Callable
from typing import Any

from kvraft._harness.service_group import ServiceGroup
from labrpc.harness.config import Cluster
from labrpc.harness.instance import Instance

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ControllerGroup(ServiceGroup):
    """The servers of a shard controller."""

    _role = "controller"
    _function = "StartServer"


class ShardGroup(ServiceGroup):
    """The servers with one gid. `names` has their names in configurations.

    `arguments_for` returns the arguments of StartServer that follow the persister, given the group and a new instance.
    """

    _role = "service"
    _function = "StartServer"

    def __init__(
        self, cluster: Cluster, n: int, gid: int, arguments_for: Callable[[ShardGroup, Instance], tuple[Any, ...]]
    ) -> None:
        super().__init__(cluster, n, name=f"group {gid}")
        self.gid = gid
        self.names = [f"server-{gid}-{i}" for i in range(n)]
        self._arguments_for = arguments_for

    def _further_arguments(self, instance: Instance) -> tuple[Any, ...]:
        self._links.set_connected(instance.number, True)  # StartServer itself may ask the controller
        return self._arguments_for(self, instance)

    def start1(self, i: int) -> None:
        """Start server i with its saved state, and connect it. If it runs, crash it first."""
        super().start1(i)
        self._connect(i)
