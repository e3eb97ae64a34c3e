"""The tools that check, explain and show the trials of a lab."""

import functools
import pkgutil
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from labrun.installation.description import Lab
from labrun.installation.labs import DEFAULT_LAB
lazy from labwatch.detectors import DETECTORS, INSPECTIONS
lazy from labwatch.findings.examined_model import PlainModel
lazy from labwatch.views.narrator import PlainNarrator

if TYPE_CHECKING:
    from labrun.run.watchers.rule_check import RuleSet
    from labwatch import Journal
    from labwatch.findings.evidence import Evidence
    from labwatch.findings.examined_model import HarmHistory
    from labwatch.findings.finding import Detector
    from labwatch.state.recorder import BeforeMake
    from labwatch.views.narrator import Narrator


class Diagnostics[Model](NamedTuple):
    """A lab's model of a trial, and the detectors that read it."""

    examine: Callable[[Evidence], Model]
    detectors: Sequence[Detector[Model]]  # for a failed trial, with causes before their effects
    inspections: Sequence[Detector[Model]]  # also for a trial that has passed
    suspects_base: Callable[[Model], bool] = lambda model: True  # whether the first of several pieces may be at fault
    harm_history: Callable[[Model], HarmHistory | None] = lambda model: None  # for a trial that has failed with harm


class Tools:
    """The tools for any protocol. A lab's folder in labrun.labs has a subclass, which its description names.

    Tools import lazily the code that they return, because a run that passes needs little of it. A subclass may
    add `hunts` (labrun.hunt.plan.HuntTools) and `judge` (labrun.run.isolated.judge.judge.JudgeTools).
    """

    virtual_run_name = "labrun.run.virtual_time:VirtualTimeRun"  # or a subclass: it runs trials in virtual time

    def rules(self) -> RuleSet | None:
        """Return the rules for the messages of every trial, if the protocol has any."""
        return None

    def diagnostics(self) -> Diagnostics[Any]:
        return Diagnostics[PlainModel](PlainModel, DETECTORS, INSPECTIONS)

    def stuck_at_time_limit(self, trial: Any, journal: Journal) -> float | None:
        """Return the time (s) since which the harness's trial has waited in vain for an operation, if it has."""
        return None

    def before_make(self, role: str) -> BeforeMake | None:
        """Return a function that the recorder calls with the arguments of the solution's function for a role."""
        return None

    def narrator(self) -> type[Narrator[Any]]:
        """Return the class that has the words for columns and pictures."""
        return PlainNarrator

    def for_picture(self, trial: Any) -> dict[str, Any]:
        """Return more fields for the journal's header (labwatch.journal), given the model of `diagnostics`."""
        return {}


@functools.cache
def tools_of(lab: Lab) -> Tools:
    tools: type[Tools] = pkgutil.resolve_name(lab.tools)
    return tools()


def narrator_of(protocol: str | None) -> type[Narrator[Any]]:
    """Return the narrator for the protocol in a journal's header. The first journals name none, and are about lab 2."""
    usual = tools_of(DEFAULT_LAB).narrator()
    return usual if protocol in (None, usual.protocol) else Tools().narrator()
