"""The tools of lab 3, which know the key/value service. The rules and the narrator are those of lab 2."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from labrun.labs.lab2.tools import RaftTools
from labrun.trials.tools import Diagnostics

if TYPE_CHECKING:
    from labrun.hunt.plan import Plan
    from labrun.isolated.judge.judge import Judge
    from labwatch import Journal


class ServiceTools(RaftTools):
    virtual_run_name = "labrun.labs.lab3.stand_in.run:ServiceRun"

    def diagnostics(self) -> Diagnostics[Any]:
        from labrun.labs.lab3.diagnoses import DETECTORS, INSPECTIONS, KeyValueModel
        from labrun.labs.lab3.diagnoses.raft_below import suspects_raft

        return Diagnostics[KeyValueModel](KeyValueModel, DETECTORS, INSPECTIONS, suspects_raft)

    def stuck_at_time_limit(self, trial: Any, journal: Journal) -> float | None:
        """While a server is down or cut off, an operation has no limit of its own. It may wait for the last fault."""
        from labrun.labs.lab3.diagnoses.stages import hanging_operation
        from labwatch.journal import Connect, Crash, Partition, Start

        operation = hanging_operation(trial)
        if operation is None:
            return None
        faults = [event.time for event in journal.events if isinstance(event, Connect | Crash | Partition | Start)]
        return max([float(operation.called), *faults])

    def for_picture(self, trial: Any) -> dict[str, Any]:
        from labrun.labs.lab3.operation_ways import describe_operations

        return super().for_picture(trial) | describe_operations([trial.service], trial)

    def hunts(self) -> Mapping[str, Plan]:
        from labrun.labs.lab3.hunt.parts import PLANS

        return PLANS

    def judge(self) -> type[Judge]:
        from labrun.labs.lab3.isolated.judge import ServiceJudge

        return ServiceJudge
