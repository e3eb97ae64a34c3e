"""The detectors of lab 3, with causes before their effects (labwatch.findings).

No service can work on a faulty Raft. So a wrong step of the Raft comes first, and the service is not blamed for it.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator

from labrun.labs.lab2 import diagnoses as raft
from labrun.labs.lab2.diagnoses.raft_model import RaftModel
from labrun.labs.lab2.diagnoses.stages import untrimmed_log
from labrun.labs.lab3.diagnoses import (
    commands,
    operations,
    replicated_state,
    service_progress,
    service_results,
    stages,
    unwritten,
)
from labrun.labs.lab3.service_model import ServiceIndex, ServiceModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.findings.finding import Detector, Finding, only_if


def of_raft(*detectors: Detector[RaftModel]) -> list[Detector[ServiceModel]]:
    """Return detectors whose findings say that they are about the Raft. They do not search the reference Raft."""

    def label(detector: Detector[RaftModel], trial: ServiceModel) -> Iterator[Finding]:
        return map(stages.in_the_raft, () if trial.evidence.trusts_base else detector.find(trial))

    return [Detector(functools.partial(label, d), d.kind, d.family, d.explains) for d in detectors]


def of_service(*detectors: Detector[ServiceIndex]) -> list[Detector[ServiceModel]]:
    """Return detectors that look at the operations of a trial."""

    def look(detector: Detector[ServiceIndex], trial: ServiceModel) -> Iterator[Finding]:
        return detector(trial.service)

    return [Detector(functools.partial(look, d), d.kind, d.family, d.explains) for d in detectors]


DETECTORS: list[Detector[ServiceModel]] = [
    *general.WITHOUT_JOURNAL,
    *only_if(lambda trial: trial.evidence.journal.dropped, *of_raft(raft.traffic.flood)),
    circumstances.incomplete_journal,
    *general.PITFALLS,
    *of_service(unwritten.unwritten_part),
    *general.DEFECTS,
    locks.call_with_lock_held,
    *of_service(commands.changed_command),
    commands.changed_in_log,
    *of_raft(*raft.MISTAKES),
    *of_service(replicated_state.changed_by_another_thread),
    *of_service(service_results.answered_in_minority, service_progress.saved_data_grows),
    *general.WAITS,
    *of_service(
        service_progress.slow_step,
        service_results.clerk_sent_nothing,
        service_results.contradicted_get,
        service_results.write_returned_early,
    ),
    *general.DISTORTIONS,
    *only_if(lambda trial: trial.evidence.is_hang, *of_raft(*raft.SYMPTOMS)),
    *general.WAITING_LOOPS,
    untrimmed_log,
    *of_service(stages.stalled_operation, operations.failed_operation),
]

INSPECTIONS: list[Detector[ServiceModel]] = [
    *of_raft(raft.wrong_steps.every_wrong_step),
    commands.changed_in_log,
    *general.INSPECTIONS,
]
"""The detectors of --inspect, which also get trials that have passed."""
