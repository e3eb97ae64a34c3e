"""The tools of lab 2, which know Raft."""

from collections.abc import Mapping
from typing import Any

from labrun.run.tools import Diagnostics, Tools
from labrun.run.watchers.rule_check import HarmRules, RuleSet
lazy from labrun.hunt.plan import Plan
lazy from labrun.labs.raft.apply_channel import follow_channel
lazy from labrun.labs.raft.diagnoses import DETECTORS, INSPECTIONS
lazy from labrun.labs.raft.diagnoses.harm_history import harm_history
lazy from labrun.labs.raft.diagnoses.raft_model import RaftModel
lazy from labrun.labs.raft.hunt.parts import PLANS
lazy from labrun.labs.raft.isolated.judge import RaftJudge
lazy from labrun.labs.raft.narrator import RaftNarrator
lazy from labrun.labs.raft.recorded_roles import recorded_roles
lazy from labrun.labs.raft.rules import RULES, Monitor
lazy from labrun.labs.raft.rules.rival_leaders import RivalLeaders
lazy from labrun.labs.raft.rules.table import TWO_CLAIMS, TWO_LEADERS
lazy from labrun.run.isolated.judge.judge import Judge
lazy from labwatch.state.recorder import BeforeMake
lazy from labwatch.views.narrator import Narrator


class RaftTools(Tools):
    def rules(self) -> RuleSet:
        unscored = frozenset(kind for kind, rule in RULES.items() if not rule.can_cost_points)
        joint = frozenset(kind for kind, rule in RULES.items() if rule.is_joint)
        timed = frozenset(kind for kind, rule in RULES.items() if rule.is_about_time or "timer" in rule.variables)
        harm = HarmRules(fact=TWO_CLAIMS, sign=TWO_LEADERS, watch=RivalLeaders)
        return RuleSet(
            Monitor, harm, frozenset(RULES), unscored, joint, timed, mentioned=frozenset({"many heartbeats"})
        )

    def diagnostics(self) -> Diagnostics[Any]:
        return Diagnostics[RaftModel](RaftModel, DETECTORS, INSPECTIONS, harm_history=harm_history)

    def before_make(self, role: str) -> BeforeMake | None:
        return follow_channel if role == "raft" else None

    def narrator(self) -> type[Narrator[Any]]:
        return RaftNarrator

    def for_picture(self, trial: Any) -> dict[str, Any]:
        return {"roles": recorded_roles([trial])}

    def hunts(self) -> Mapping[str, Plan]:
        return PLANS

    def judge(self) -> type[Judge]:
        return RaftJudge
