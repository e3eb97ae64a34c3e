"""The tools that all services share. The rules and the narrator are those of lab 2."""

from typing import TYPE_CHECKING, Any

from labrun.labs.raft.tools import RaftTools

if TYPE_CHECKING:
    from labrun.run.isolated.judge.judge import Judge
    from labwatch import Journal


class ServiceTools(RaftTools):
    virtual_run_name = "labrun.labs.service.stand_in.run:ServiceRun"

    def stuck_at_time_limit(self, trial: Any, journal: Journal) -> float | None:
        """While a server is down or cut off, an operation has no limit of its own. It may wait for the last fault."""
        from labrun.labs.service.diagnoses.stages import hanging_operation
        from labwatch.journal import Connect, Crash, Partition, Start

        operation = hanging_operation(trial)
        if operation is None:
            return None
        faults = [event.time for event in journal.events if isinstance(event, Connect | Crash | Partition | Start)]
        return max([float(operation.called), *faults])

    def judge(self) -> type[Judge]:
        from labrun.labs.service.isolated.judge import ServiceJudge

        return ServiceJudge
