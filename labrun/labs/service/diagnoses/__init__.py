"""The detectors for one group of any service (labwatch.findings). Labs 3 and 4 each put them in an order.

A new `diagnosis` in any file of this folder gets a ServiceIndex if it is a PITFALL or a DEFECT, and a WrongResult if it
is a SYMPTOM.

No service can work on a faulty Raft. So a wrong step of the Raft comes first, unless the Rafts have served their
service well in this trial.
"""

import functools
from collections.abc import Iterator
from dataclasses import replace
from typing import Protocol

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.service.diagnoses import stages
from labrun.labs.service.diagnoses.raft_below import link_of_raft
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import ServiceIndex, ServiceModel
from labwatch.detectors import circumstances
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import (
    DEFECT,
    PITFALL,
    SYMPTOM,
    WRONG_STEP,
    Detector,
    Finding,
    Link,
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
