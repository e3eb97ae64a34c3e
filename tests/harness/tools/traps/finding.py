"""Run one test or one written scenario on a solution in this process, as the first round of --check does."""

import re
from pathlib import Path
from typing import NamedTuple

from labrun import HOME, TESTS
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target
from labrun.hunt.scenario import Scenario
from labrun.hunt.search import Hunt
from labrun.installation.labs import PARTS, lab_of_part
from labrun.record import message_of
from labrun.run.hiding import no_output
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import TrialSettings
from labrun.solution import locate
from labrun.solution.solutions import Solutions
from labwatch.stacks.frames import paused_garbage_collector


class Result(NamedTuple):
    finding: str  # a failure, a wrong step or a warning; "" if there is none
    is_reached: bool = True  # whether a scenario has reached its situation


class Sighting(NamedTuple):
    """A result, and how a student sees it again."""

    result: Result
    seed: int  # of the trial
    has_failed: bool  # otherwise a finding is a wrong step or a warning
    scenario: Scenario | None = None  # None for a test


def target_for(part: str, solution: Path) -> Target:
    """The lab's other pieces are references, unless the solution's folder has a raft.py."""
    lab = lab_of_part(part)
    paths = {piece: piece.default for piece in lab.pieces} | {lab.subject: solution}
    if (solution / "raft.py").exists():
        paths[lab.pieces[0]] = solution / "raft.py"
    pieces = (locate.find(str(path), HOME, piece) for piece, path in paths.items())
    return Target(Solutions.of(*pieces), part)


def tests_of(part: str) -> list[str]:
    return re.findall(r"^def (Test\w+)", (TESTS / PARTS[part].file).read_text(), re.MULTILINE)


def scenarios_of(target: Target) -> list[str]:
    return list(target.plan.written)


def run(target: Target, name: str, seed: int) -> Result:
    return look(target, name, seed).result


def look(target: Target, name: str, seed: int) -> Sighting:
    return _run_test(target, name, seed) if name.startswith("Test") else _run_scenario(target, name, seed)


@paused_garbage_collector()
def _run_test(target: Target, test: str, seed: int) -> Sighting:
    file = TESTS / PARTS[target.part].file
    result = run_trial(TrialSettings(target.solutions, file, test, seed, paper="fail", is_hidden=True))
    if result.error is not None:
        return Sighting(Result(message_of(result.error)), seed, has_failed=True)
    return Sighting(Result(next((f"warning: {kind}" for kind in result.rules.warnings), "")), seed, has_failed=False)


def _run_scenario(target: Target, name: str, seed: int) -> Sighting:
    symptoms = []
    hunt = Hunt(target, seed, Amount(scenarios=1), inspect=lambda outcome: symptoms.extend(outcome.symptoms))
    with no_output():
        hunt.try_written(target.plan.written[name], lambda: not hunt.found)
    if hunt.found:
        return Sighting(Result(hunt.found.outcome.message), hunt.found.outcome.seed, True, hunt.found.outcome.scenario)
    if hunt.last is None:  # the hunt says that it cannot check this sweep for the solution
        return Sighting(Result("", is_reached=False), seed, has_failed=False)
    is_reached = all(tries.is_reached for tries in hunt.written.values())
    warnings = [f"warning: {kind}" for kind in hunt.warnings]
    steps = [symptom for symptom in symptoms if symptom.startswith(("proved", "warning"))]
    shown = hunt.warned.outcome if hunt.warned else hunt.last
    return Sighting(Result(next(iter([*steps, *warnings]), ""), is_reached), shown.seed, False, shown.scenario)
