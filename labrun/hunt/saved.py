"""Convert between the scenarios of a hunt and those of the store of known failures."""

from __future__ import annotations

from labrun.hunt.plan import Outcome
from labrun.hunt.steps import Scenario, Step
from labrun.known_failures.store import SavedScenario


def to_saved(outcome: Outcome, hunt_seed: int, number: int) -> SavedScenario:
    scenario = outcome.scenario
    return SavedScenario(
        scenario.servers,
        scenario.steps,
        outcome.seed,
        scenario.checks_duties,
        hunt_seed,
        number,
        listed_rules=outcome.reported_rules,
    )


def from_saved(saved: SavedScenario, part: str) -> Scenario:
    return Scenario(part, saved.servers, tuple(Step(*step) for step in saved.steps), saved.checks_duties)
