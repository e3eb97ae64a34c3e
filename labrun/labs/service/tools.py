"""The tools that all services share. The rules and the narrator are those of lab 2."""

from typing import Any

from labrun.labs.raft.tools import RaftTools
lazy from labrun.labs.service.diagnoses.stages import hanging_operation
lazy from labrun.labs.service.isolated.judge import ServiceJudge
lazy from labrun.run.isolated.judge.judge import Judge
lazy from labwatch import Journal
lazy from labwatch.journal import Connect, Crash, Partition, Start


class ServiceTools(RaftTools):
    virtual_run_name = "labrun.labs.service.stand_in.run:ServiceRun"

    def stuck_at_time_limit(self, trial: Any, journal: Journal) -> float | None:
        """While a server is down or cut off, an operation has no limit of its own. It may wait for the last fault."""
        operation = hanging_operation(trial)
        if operation is None:
            return None
        faults = [event.time for event in journal.events if isinstance(event, Connect | Crash | Partition | Start)]
        return max([float(operation.called), *faults])

    def judge(self) -> type[Judge]:
        return ServiceJudge
