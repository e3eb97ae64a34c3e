"""Scenarios of the tests' own, and hunts that run only a part of their plan."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from labrun.hunt.execute import Depth, Outcome, Target, execute
from labrun.hunt.scenario import Scenario
from labrun.hunt.written import Subject

ONLY_WALKS = """
from labrun.installation.labs import lab_of_part
from labrun.hunt.plan import hunts_of

for part in ("2A", "4A"):
    object.__setattr__(hunts_of(lab_of_part(part))[part], "subjects", ())
"""
"""A plugin that removes the written scenarios, which would find most mistakes before a walk does."""


def walk(*lines: str, servers: int = 3, snapshot: bool = False) -> Scenario:
    """Return a walk of lab 2. Each line omits its `cfg.`."""
    return Scenario((f"make_config({servers}{', snapshot=True' * snapshot})", *(f"cfg.{line}" for line in lines)))


def with_scenario(target: Target, function: Callable[..., object]) -> Target:
    """Return a target whose only written scenario is `function`."""
    subject = Subject(target.part, "own")
    subject.scenario("this test")(function)
    own = replace(target)
    vars(own)["plan"] = replace(target.plan, subjects=[subject])
    return own


def run_function(target: Target, function: Callable[..., object], seed: int = 1, depth: Depth = "verdict") -> Outcome:
    return execute(with_scenario(target, function), Scenario(name=function.__name__), seed, depth=depth)


def outcomes_of(
    target: Target, scenario: str | Scenario, *, seeds: int = 8, depth: Depth = "verdict"
) -> Iterator[Outcome]:
    """Run a scenario with the seed 1, then with 2, and so on. A name stands for all cases of a written scenario."""
    cases = target.cases_of(target.plan.written[scenario]) if isinstance(scenario, str) else [scenario]
    return (execute(target, case, seed, depth=depth) for seed in range(1, seeds + 1) for case in cases)
