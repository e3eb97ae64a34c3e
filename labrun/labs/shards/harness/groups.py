"""The two kinds of groups in part 4B, with Rafts that are observed and may be stand-ins."""

from labrun.labs.service.harness.group import ObservedGroup
from shardkv._harness.groups import ControllerGroup, ShardGroup

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ObservedController(ControllerGroup, ObservedGroup):
    """The servers of a shard controller."""


class ObservedShardGroup(ShardGroup, ObservedGroup):
    """The servers with one gid."""
