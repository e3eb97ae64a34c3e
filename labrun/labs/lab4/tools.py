"""The tools of lab 4, which know about shards. The rules and the narrator are those of lab 2."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from labrun.labs.lab3.tools import ServiceTools
from labrun.trials.tools import Diagnostics

if TYPE_CHECKING:
    from labrun.hunt.plan import Plan
    from labrun.isolated.judge.judge import Judge
    from labwatch import Journal


class ControllerTools(ServiceTools):
    """The tools of part 4A."""

    def diagnostics(self) -> Diagnostics[Any]:
        from labrun.labs.lab4.diagnoses import DETECTORS, INSPECTIONS, suspects_a_raft
        from labrun.labs.lab4.diagnoses.sharded_model import ShardedModel

        return Diagnostics[ShardedModel](ShardedModel, DETECTORS, INSPECTIONS, suspects_a_raft)

    def hunts(self) -> Mapping[str, Plan]:
        from labrun.labs.lab4.hunt.parts import PLANS

        return PLANS

    def judge(self) -> type[Judge]:
        from labrun.labs.lab4.isolated.judge import ControllerJudge

        return ControllerJudge


class ShardTools(ControllerTools):
    """The tools of part 4B."""

    def tracks(self, trial: Any, journal: Journal, evidence: Mapping[str, Any]) -> dict[str, Any]:
        from labrun.labs.lab4.ownership import describe_ownership

        return describe_ownership(trial, journal, evidence)

    def judge(self) -> type[Judge]:
        from labrun.labs.lab4.isolated.judge import ShardJudge

        return ShardJudge
