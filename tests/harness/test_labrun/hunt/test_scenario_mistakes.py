"""Each written scenario finds a solution that breaks the rule in the scenario's name."""

import pytest

from labrun.hunt.plan import hunts_of
from labrun.installation.labs import PARTS, lab_of_part
from support.scenario_mistakes import MISTAKES
from tools.traps import finding

KINDS = ["nothing", "warning", "wrong step", "failure"]  # the weakest first
PAIRS = [
    pytest.param(scenario, mistake, id=f"{scenario}-{mistake.name}")
    for scenario, mistakes in MISTAKES.items()
    for mistake in mistakes
]


def first_parts():
    """Return the first part that runs each written scenario, by the scenario's name."""
    parts = {}
    for part in PARTS:
        for scenario in hunts_of(lab_of_part(part))[part].written:
            parts.setdefault(scenario, part)
    return parts


def look(scenario, solution):
    return finding.look(finding.target_for(first_parts()[scenario], solution), scenario, seed=1)


def kind_of(sighting):
    if sighting.has_failed:
        return "failure"
    if not sighting.result.finding:
        return "nothing"
    return "warning" if sighting.result.finding.startswith("warning") else "wrong step"


def test_each_written_scenario_has_a_mistake():
    assert {scenario for scenario, mistakes in MISTAKES.items() if mistakes} == first_parts().keys()


@pytest.mark.release
@pytest.mark.parametrize(("scenario", "mistake"), PAIRS)
def test_scenario_finds_its_mistake(scenario, mistake, tmp_path):
    sighting = look(scenario, mistake.broken(tmp_path))
    assert KINDS.index(kind_of(sighting)) >= KINDS.index(mistake.expected), sighting.result


@pytest.mark.release
@pytest.mark.parametrize(("scenario", "mistake"), [pair for pair in PAIRS if pair.values[1].correct])
def test_design_without_the_mistake_reaches_the_situation_and_passes(scenario, mistake, tmp_path):
    assert look(scenario, mistake.correct(tmp_path)).result == finding.Result("", is_reached=True)
