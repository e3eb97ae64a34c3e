"""Run one scenario in one simulated world, and describe how it failed.

A scenario that fails only in the last check runs a second time, with a pause before that check (see labrun.hunt).
`execute` raises SolutionError and labsim.Unsupported, because no scenario can run then, and exceptions that end a run,
such as KeyboardInterrupt.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

from labrun.hunt.steps import Scenario, Step
from labrun.labs.lab2.hunt.habits import SLOWEST, Habits, measure, probe_for
from labrun.labs.lab2.hunt.scenario import ScenarioRun
from labrun.labs.lab2.hunt.situations import Situation, Situations
from labrun.labs.lab2.model.message_fields import Vocabulary
from labrun.record import Cause, cause_of, message_of, without_numbers
from labrun.scoring import ExtendedRules
from labrun.solution.locate import Solution, SolutionError
from labrun.trials.trial_run import LabTest
from labrun.trials.virtual_time import VirtualTrial
from labrun.watchers.rule_check import PaperBroken
from labsim import Unsupported, World
from labsim.scheduler.core import Schedule
from labwatch import Journal
from raft.config import Config

__tracebackhide__ = True

PROBE_SEED = 1  # the same for each hunt, so that a cached scenario has the same pauses in the next one


@dataclass(eq=False, kw_only=True)
class ScenarioTrial(VirtualTrial):
    """A trial whose test is a scenario."""

    scenario: Scenario
    habits: Habits
    wait_for_calls: bool  # pause before the last check
    scenario_run: ScenarioRun | None = field(default=None, init=False)
    situations: Situations = field(init=False)

    def __post_init__(self) -> None:
        self.situations = Situations(Vocabulary(self.habits.recognised))

    def _start_journal(self, world: World) -> Journal | None:
        journal = super()._start_journal(world)
        assert journal is not None
        journal.listen(self.situations.see, self.situations.view.kinds)
        return journal

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Config]], object]:
        assert self.rules is not None
        self.scenario_run = ScenarioRun(
            self.scenario, self.habits, self.rules, self.situations, wait_for_calls=self.wait_for_calls
        )
        return self.scenario_run.run


@dataclass(frozen=True)
class Target:
    """The solution that a hunt tests, and the settings for it."""

    solution: Solution
    part: str
    schedule: Schedule = "random"
    race_share: float | None = None  # None without the race detector
    service: Solution | None = None  # in lab 3
    extended_rules: ExtendedRules = "count"

    @property
    def test(self) -> str:
        return f"TestHunt{self.part}"

    @functools.cached_property
    def habits(self) -> Habits:
        """The solution's habits. The first access runs the probe, whose failures the scenarios will find again."""
        probe = probe_for(self.part)
        trial = Target(self.solution, probe.part).trial(probe, PROBE_SEED, keep_journal=True, habits=SLOWEST)
        with contextlib.suppress(Exception):
            trial.run()
        if trial.journal is None or trial.rules is None:
            return Habits()
        return replace(measure(trial.journal.events), unchecked=trial.rules.monitor.unchecked)

    def trial(
        self,
        scenario: Scenario,
        seed: int,
        *,
        wait_for_calls: bool = False,
        keep_journal: bool = False,
        habits: Habits | None = None,
    ) -> ScenarioTrial:
        return ScenarioTrial(
            self.solution,
            Path(__file__),
            self.test,
            seed,
            lambda line: None,
            paper=True,
            extended_rules=self.extended_rules,
            schedule=self.schedule,
            race_share=self.race_share,
            service=self.service,
            keep_journal=keep_journal,
            rules_first=True,
            scenario=scenario,
            habits=habits or self.habits,
            wait_for_calls=wait_for_calls,
        )


@dataclass
class Outcome:
    """The result of running a scenario."""

    scenario: Scenario  # without the steps that had no effect
    seed: int
    waited_for_calls: bool  # whether there was a pause before the last check
    lines: list[str] = field(default_factory=list)  # the executed lines
    steps: int = 0  # the number of lines without those that repair and check the cluster
    kind: tuple[Cause, str] | None = None  # equal for failures of one kind; None if the scenario passed
    message: str = ""
    warnings: dict[str, str] = field(default_factory=dict)  # of the paper's rules, by kind
    situations: list[Situation] = field(default_factory=list)
    has_missed_a_state: bool = False  # whether a step has waited in vain
    timed_steps: tuple[Step, ...] = ()  # the scenario's steps, with a pause in ms in place of each wait

    def is_like(self, other: Outcome) -> bool:
        """Whether it has the other outcome's kind of failure, or if both have passed, the kind of its first warning."""
        return self.kind == other.kind and (self.kind is not None or next(iter(other.warnings)) in self.warnings)


def execute(target: Target, scenario: Scenario, seed: int, *, wait_for_calls: bool = False) -> Outcome:
    trial = target.trial(scenario, seed, wait_for_calls=wait_for_calls)
    outcome = Outcome(scenario, seed, wait_for_calls)
    try:
        trial.run()
    except (SolutionError, Unsupported):
        raise
    except Exception as e:
        cause, outcome.message = cause_of(e), message_of(e)
        outcome.kind = cause, e.broken[0].rule if isinstance(e, PaperBroken) else without_numbers(outcome.message)
        failed_in_background = trial.trial is not None and trial.trial.failure is not None
        checking = trial.scenario_run is not None and trial.scenario_run.checking
        if checking and cause == "lab" and not failed_in_background and not wait_for_calls:
            return execute(target, scenario, seed, wait_for_calls=True)
    if run := trial.scenario_run:
        outcome.scenario = replace(scenario, steps=tuple(run.steps))
        outcome.lines, outcome.steps = run.lines, run.step_lines
        outcome.has_missed_a_state, outcome.timed_steps = run.has_missed_a_state, tuple(run.timed_steps)
    if trial.rules:
        outcome.warnings = trial.rules.warnings
    outcome.situations = list(trial.situations.seen)
    return outcome
