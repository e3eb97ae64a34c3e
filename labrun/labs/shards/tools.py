"""The tools of lab 4, which know about shards. The rules and the narrator are those of lab 2."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from labrun.labs.service.tools import ServiceTools
from labrun.run.tools import Diagnostics

if TYPE_CHECKING:
    from labrun.hunt.plan import Plan
    from labrun.run.isolated.judge.judge import Judge


class ControllerTools(ServiceTools):
    """The tools of part 4A."""

    def diagnostics(self) -> Diagnostics[Any]:
        from labrun.labs.shards.diagnoses import DETECTORS, INSPECTIONS, suspects_a_raft
        from labrun.labs.shards.diagnoses.sharded_model import ShardedModel

        return Diagnostics[ShardedModel](ShardedModel, DETECTORS, INSPECTIONS, suspects_a_raft)

    def for_picture(self, trial: Any) -> dict[str, Any]:
        from labrun.labs.raft.recorded_roles import recorded_roles
        from labrun.labs.service.operation_ways import describe_operations

        groups = list(trial.of_groups.values())
        return {"roles": recorded_roles(groups)} | describe_operations([group.service for group in groups], trial)

    def hunts(self) -> Mapping[str, Plan]:
        from labrun.labs.shards.hunt.parts import PLANS

        return PLANS

    def judge(self) -> type[Judge]:
        from labrun.labs.shards.isolated.judge import ControllerJudge

        return ControllerJudge


class ShardTools(ControllerTools):
    """The tools of part 4B."""

    def for_picture(self, trial: Any) -> dict[str, Any]:
        from labrun.labs.shards.shard_tracks import describe_shards

        fields = super().for_picture(trial)
        return fields | describe_shards(trial, fields["operations"], fields["suspects"])

    def judge(self) -> type[Judge]:
        from labrun.labs.shards.isolated.judge import ShardJudge

        return ShardJudge
