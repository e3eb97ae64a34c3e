"""The tools of lab 2, which know Raft."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from labrun.trials.tools import Diagnostics, Tools
from labrun.watchers.rule_check import RuleSet

if TYPE_CHECKING:
    from labrun.hunt.plan import Plan
    from labrun.isolated.judge.judge import Judge
    from labwatch.state.recorder import BeforeMake
    from labwatch.views.narrator import Narrator


class RaftTools(Tools):
    def rules(self) -> RuleSet:
        from labrun.labs.lab2.rules import RULES, Monitor

        unscored = frozenset(kind for kind, rule in RULES.items() if not rule.can_cost_points)
        joint = frozenset(kind for kind, rule in RULES.items() if rule.is_joint)
        timed = frozenset(kind for kind, rule in RULES.items() if rule.is_about_time or "timer" in rule.variables)
        return RuleSet(Monitor, unscored, joint, timed, mentioned=frozenset({"many heartbeats"}))

    def diagnostics(self) -> Diagnostics[Any]:
        from labrun.labs.lab2.diagnoses import DETECTORS, INSPECTIONS
        from labrun.labs.lab2.diagnoses.raft_model import RaftModel

        return Diagnostics[RaftModel](RaftModel, DETECTORS, INSPECTIONS)

    def before_make(self, role: str) -> BeforeMake | None:
        from labrun.labs.lab2.apply_messages import follow_channel

        return follow_channel if role == "raft" else None

    def narrator(self) -> type[Narrator[Any]]:
        from labrun.labs.lab2.narrator import RaftNarrator

        return RaftNarrator

    def for_picture(self, trial: Any) -> dict[str, Any]:
        from labrun.labs.lab2.recorded_roles import recorded_roles

        return {"roles": recorded_roles([trial])}

    def hunts(self) -> Mapping[str, Plan]:
        from labrun.labs.lab2.hunt.parts import PLANS

        return PLANS

    def judge(self) -> type[Judge]:
        from labrun.labs.lab2.isolated.judge import RaftJudge

        return RaftJudge
