"""The tools of lab 3, which know the key/value service. The rules and the narrator are those of lab 2."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from labrun.labs.lab2.tools import RaftTools

if TYPE_CHECKING:
    from labrun.hunt.plan import Plan
    from labrun.isolated.judge.judge import Judge
    from labwatch.findings.evidence import Evidence
    from labwatch.findings.finding import Detector


class ServiceTools(RaftTools):
    def examine(self, evidence: Evidence) -> Any:
        from labrun.labs.lab3.service_index import ServiceTrial

        return ServiceTrial(evidence)

    def detectors(self) -> Sequence[Detector[Any]]:
        from labrun.labs.lab3.diagnoses import DETECTORS

        return DETECTORS

    def inspections(self) -> Sequence[Detector[Any]]:
        from labrun.labs.lab3.diagnoses import INSPECTIONS

        return INSPECTIONS

    def hunts(self) -> Mapping[str, Plan]:
        from labrun.labs.lab3.hunt import PLANS

        return PLANS

    def judge(self) -> type[Judge]:
        from labrun.labs.lab3.isolated.judge import ServiceJudge

        return ServiceJudge
