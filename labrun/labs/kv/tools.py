"""The tools of lab 3."""

from collections.abc import Mapping
from typing import Any

from labrun.labs.service.tools import ServiceTools
from labrun.run.tools import Diagnostics
lazy from labrun.hunt.plan import Plan
lazy from labrun.labs.kv.diagnoses import DETECTORS, INSPECTIONS, KeyValueModel
lazy from labrun.labs.kv.hunt import PLANS
lazy from labrun.labs.service.diagnoses.raft_below import suspects_raft
lazy from labrun.labs.service.operation_ways import describe_operations


class KeyValueTools(ServiceTools):
    def diagnostics(self) -> Diagnostics[Any]:
        return Diagnostics[KeyValueModel](KeyValueModel, DETECTORS, INSPECTIONS, suspects_raft)

    def for_picture(self, trial: Any) -> dict[str, Any]:
        return super().for_picture(trial) | describe_operations([trial.service], trial)

    def hunts(self) -> Mapping[str, Plan]:
        return PLANS
