"""The detectors of lab 3, with causes before their effects. New ones belong in labrun.labs.service.diagnoses."""

import functools
from collections.abc import Iterator

from labrun.labs.raft import diagnoses as raft
from labrun.labs.raft.diagnoses.stages import untrimmed_log
from labrun.labs.service.diagnoses import (
    DISTORTIONS,
    MISTAKES_OF_SERVICE,
    WRONG_EFFECTS,
    commands,
    of_raft,
    of_service,
    of_wrong_result,
    replicated_state,
    service_progress,
    stages,
    trail,
    wrong_answers,
    wrong_effects,
)
from labrun.labs.service.diagnoses.wrong_result import WrongResult, wrong_get
from labrun.labs.service.service_model import ServiceModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.findings.examined_model import Scene
from labwatch.findings.finding import (
    DEFECT,
    Detector,
    Finding,
    about_operation,
    detects,
    only_if,
)


class KeyValueModel(ServiceModel):
    """The model that the detectors of lab 3 get."""

    @functools.cached_property
    def wrong_result(self) -> WrongResult | None:
        return wrong_get([self.service])

    @functools.cached_property
    def scene(self) -> Scene:
        if self.evidence.failure == "wrong result" and self.wrong_result:
            return self.wrong_result.scene
        if self.evidence.is_hang and not self.evidence.journal.dropped:
            return stages.scene_of_hang([self.service])
        return super().scene


@detects(replicated_state.OUTSIDE_THE_LOG, DEFECT)
def changed_outside_the_log(trial: KeyValueModel) -> Iterator[Finding]:
    return replicated_state.changed_by_another_thread(trial.service, trial.wrong_result, trial.scene)


DETECTORS: list[Detector[KeyValueModel]] = [
    *general.WITHOUT_JOURNAL,
    *only_if(lambda trial: trial.evidence.journal.dropped, *of_raft(raft.traffic.flood)),
    circumstances.incomplete_journal,
    *general.PITFALLS,
    *of_service(*MISTAKES_OF_SERVICE),
    *general.DEFECTS,
    locks.call_with_lock_held,
    *of_service(commands.changed_command),
    commands.changed_in_log,
    *of_raft(*raft.MISTAKES),
    *of_service(wrong_answers.answered_in_minority),
    *about_operation(*of_wrong_result(wrong_answers.wrong_answer)),
    changed_outside_the_log,
    *of_service(service_progress.saved_data_grows),
    *general.WAITS,
    *of_service(service_progress.slow_step),
    *about_operation(*of_wrong_result(wrong_effects.field_lost_in_snapshot, *WRONG_EFFECTS, trail.lost_in_one_group)),
    *of_wrong_result(trail.unexplained_result),
    *DISTORTIONS,
    *only_if(lambda trial: trial.evidence.is_hang, *of_raft(*raft.SYMPTOMS)),
    *general.WAITING_LOOPS,
    untrimmed_log,
    *of_service(stages.stalled_operation),
]

INSPECTIONS: list[Detector[ServiceModel]] = [
    *of_raft(raft.wrong_steps.every_wrong_step),
    commands.changed_in_log,
    *general.INSPECTIONS,
]
"""The detectors of --inspect, which also get trials that have passed."""
