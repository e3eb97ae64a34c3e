"""The tools of lab 3."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from labrun.labs.service.tools import ServiceTools
from labrun.run.tools import Diagnostics

if TYPE_CHECKING:
    from labrun.hunt.plan import Plan


class KeyValueTools(ServiceTools):
    def diagnostics(self) -> Diagnostics[Any]:
        from labrun.labs.kv.diagnoses import DETECTORS, INSPECTIONS, KeyValueModel
        from labrun.labs.service.diagnoses.raft_below import suspects_raft

        return Diagnostics[KeyValueModel](KeyValueModel, DETECTORS, INSPECTIONS, suspects_raft)

    def for_picture(self, trial: Any) -> dict[str, Any]:
        from labrun.labs.service.operation_ways import describe_operations

        return super().for_picture(trial) | describe_operations([trial.service], trial)

    def hunts(self) -> Mapping[str, Plan]:
        from labrun.labs.kv.hunt import PLANS

        return PLANS
