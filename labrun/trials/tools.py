"""The tools that check, explain and show the trials of a lab."""

from __future__ import annotations

import functools
import pkgutil
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from labrun.catalog.record import Lab

if TYPE_CHECKING:
    from labrun.watchers.rule_check import RuleSet
    from labwatch import Journal
    from labwatch.findings.evidence import Evidence
    from labwatch.findings.finding import Detector
    from labwatch.state.recorder import BeforeMake
    from labwatch.views.narrator import Narrator


class Tools:
    """The tools for any protocol. A lab's folder in labrun.labs has a subclass, which its record names.

    Each method imports the code that it returns, because a run that passes needs little of this code. A subclass may
    add `hunts` (labrun.hunt.plan.HuntTools) and `judge` (labrun.isolated.judge.judge.JudgeTools).
    """

    def rules(self) -> RuleSet | None:
        """Return the rules for the messages of every trial, if the protocol has any."""
        return None

    def examine(self, evidence: Evidence) -> Any:
        """Return the model of a trial that the lab's detectors read."""
        from labwatch.findings.examined_trial import PlainTrial

        return PlainTrial(evidence)

    def detectors(self) -> Sequence[Detector[Any]]:
        """Return the detectors for a failed trial, with causes before their effects."""
        from labwatch.detectors import DETECTORS

        return DETECTORS

    def inspections(self) -> Sequence[Detector[Any]]:
        """Return the detectors for a trial that has passed."""
        from labwatch.detectors import INSPECTIONS

        return INSPECTIONS

    def before_make(self, role: str) -> BeforeMake | None:
        """Return a function that the recorder calls with the arguments of the solution's function for a role."""
        return None

    def narrator(self) -> type[Narrator[Any]]:
        """Return the class that has the words for columns and pictures."""
        from labwatch.views.narrator import PlainNarrator

        return PlainNarrator

    def tracks(self, trial: Any, journal: Journal, evidence: Mapping[str, Any]) -> dict[str, Any] | None:
        """Return rows of values over time for the picture, given the harness's trial and its `evidence()`."""
        return None


@functools.cache
def tools_of(lab: Lab) -> Tools:
    tools: type[Tools] = pkgutil.resolve_name(lab.tools)
    return tools()
