"""The tools of lab 4, which know about shards. The rules and the narrator are those of lab 2."""

from collections.abc import Mapping
from typing import Any

from labrun.labs.service.tools import ServiceTools
from labrun.run.tools import Diagnostics
lazy from labrun.hunt.plan import Plan
lazy from labrun.labs.raft.recorded_roles import recorded_roles
lazy from labrun.labs.service.operation_ways import describe_operations
lazy from labrun.labs.shards.diagnoses import DETECTORS, INSPECTIONS, suspects_a_raft
lazy from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
lazy from labrun.labs.shards.hunt.parts import PLANS
lazy from labrun.labs.shards.isolated.judge import ControllerJudge, ShardJudge
lazy from labrun.labs.shards.shard_tracks import describe_shards
lazy from labrun.run.isolated.judge.judge import Judge


class ControllerTools(ServiceTools):
    """The tools of part 4A."""

    def diagnostics(self) -> Diagnostics[Any]:
        return Diagnostics[ShardedModel](ShardedModel, DETECTORS, INSPECTIONS, suspects_a_raft)

    def for_picture(self, trial: Any) -> dict[str, Any]:
        groups = list(trial.of_groups.values())
        return {"roles": recorded_roles(groups)} | describe_operations([group.service for group in groups], trial)

    def hunts(self) -> Mapping[str, Plan]:
        return PLANS

    def judge(self) -> type[Judge]:
        return ControllerJudge


class ShardTools(ControllerTools):
    """The tools of part 4B."""

    def for_picture(self, trial: Any) -> dict[str, Any]:
        fields = super().for_picture(trial)
        return fields | describe_shards(trial, fields["operations"], fields["suspects"])

    def judge(self) -> type[Judge]:
        return ShardJudge
