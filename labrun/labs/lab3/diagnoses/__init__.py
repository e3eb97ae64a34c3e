"""The detectors of lab 3, with causes before their effects (labwatch.findings). Lab 4 uses most of them, too.

A new `diagnosis` in any file of this folder gets a ServiceIndex if it is a PITFALL or a DEFECT, and a WrongResult if it
is a SYMPTOM.

No service can work on a faulty Raft. So a wrong step of the Raft comes first, unless the Rafts have served their
service well in this trial.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator
from dataclasses import replace
from typing import Protocol

from labrun.labs.lab2 import diagnoses as raft
from labrun.labs.lab2.diagnoses.raft_model import RaftModel
from labrun.labs.lab2.diagnoses.stages import untrimmed_log
from labrun.labs.lab3.diagnoses import (
    commands,
    replicated_state,
    service_progress,
    stages,
    trail,
    wrong_answers,
    wrong_effects,
)
from labrun.labs.lab3.diagnoses.raft_below import link_of_raft
from labrun.labs.lab3.diagnoses.wrong_result import WrongResult, wrong_get
from labrun.labs.lab3.service_model import ServiceIndex, ServiceModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.findings.examined_model import AnyModel, Scene
from labwatch.findings.finding import (
    DEFECT,
    PITFALL,
    SYMPTOM,
    WRONG_STEP,
    Detector,
    Finding,
    Link,
    about_operation,
    detects,
    diagnoses_in,
    only_if,
)


class HasWrongResult(Protocol):
    @property
    def wrong_result(self) -> WrongResult | None: ...


def of_raft(*detectors: Detector[RaftModel]) -> list[Detector[ServiceModel]]:
    """Return detectors whose findings say that they are about the Raft. They do not search the reference Raft."""

    def label(detector: Detector[RaftModel], trial: ServiceModel) -> Iterator[Finding]:
        if trial.evidence.trusts_base:
            return
        for finding in detector.find(trial):
            link = link_of_raft(trial.service)
            if finding.link is Link.POSSIBLE and (link is Link.PROVED or detector.family is WRONG_STEP):
                finding = replace(finding, link=link)
            yield stages.in_the_raft(finding)

    return [Detector(functools.partial(label, d), d.kind, d.family, d.explains) for d in detectors]


def of_service(*detectors: Detector[ServiceIndex]) -> list[Detector[ServiceModel]]:
    """Return detectors that look at the operations of a trial."""

    def look(detector: Detector[ServiceIndex], trial: ServiceModel) -> Iterator[Finding]:
        return detector(trial.service)

    return [Detector(functools.partial(look, d), d.kind, d.family, d.explains) for d in detectors]


def of_wrong_result(*detectors: Detector[WrongResult]) -> list[Detector[HasWrongResult]]:
    """Return detectors that explain the wrong result of a trial, if it has one."""

    def explain(detector: Detector[WrongResult], trial: HasWrongResult) -> Iterator[Finding]:
        result = trial.wrong_result
        if result is None:
            return
        for finding in detector(result):
            yield finding if finding.times else replace(finding, times=result.period)

    return [Detector(functools.partial(explain, d), d.kind, d.family, d.explains) for d in detectors]


DISTORTIONS: list[Detector[AnyModel]] = [
    circumstances.endless_loop,
    circumstances.busy_loop,
    circumstances.standstill,
    *only_if(lambda trial: not trial.evidence.is_hang, circumstances.stalls),  # a hang outlasts them by far
]

MISTAKES_OF_SERVICE: list[Detector[ServiceIndex]] = diagnoses_in(__name__, PITFALL, DEFECT)

WRONG_EFFECTS: list[Detector[WrongResult]] = diagnoses_in(__name__, SYMPTOM)
"""The mistakes of the thread that executes the log, inside one group."""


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
