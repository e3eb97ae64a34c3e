"""The judges of lab 4. As in lab 3, each server runs in a process of its own, and so does each clerk.

A process of part 4B also contains the clerk of the controller that its server or clerk uses.
"""

from collections.abc import Sequence
from typing import Any

from labrun.labs.service.isolated.judge import ServiceJudge
from labrun.run.isolated.protocol import frames as wire

__tracebackhide__ = True


class ControllerJudge(ServiceJudge):
    """Runs the harness of part 4A."""

    clerk_methods = (*ServiceJudge.clerk_methods, "Join", "Leave", "Move", "Query")


class ShardJudge(ControllerJudge):
    """Runs the harness of part 4B."""

    maker = "labrun.labs.shards.isolated.maker:ShardMaker"

    def create(self, role: str, number: int, ends: Sequence[Any], *args: Any) -> Any:
        """Hand plain ends to the process, which makes its own `make_end` and MortalEnds of them."""
        classes = self.world.import_module("shardkv._harness.ends")
        args = wire.replace_each(classes.NamedEnds, args, lambda make_end: (dict(make_end.ends), make_end.nowhere))
        args = wire.replace_each(classes.MortalEnd, args, lambda mortal: mortal.end)
        return super().create(role, number, ends, *args)
