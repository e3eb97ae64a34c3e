"""Connect a scenario to the trial in which it runs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from labrun.hunt.plan import Outcome, ScenarioRun
from labrun.labs.lab2.hunt.interpreter import RaftInterpreter
from labrun.labs.lab2.hunt.profile import Profile
from labrun.labs.lab2.hunt.situations import Situations
from labrun.labs.lab2.model.message_fields import Vocabulary
from labrun.trials.trial_run import LabTest
from labsim import World
from labwatch import Journal

__tracebackhide__ = True


@dataclass(eq=False, kw_only=True)
class RaftScenarioRun(ScenarioRun):
    """Runs a scenario on a cluster of Rafts."""

    profile: Profile
    new_interpreter: Callable[..., RaftInterpreter]
    interpreter: RaftInterpreter | None = field(default=None, init=False)
    situations: Situations = field(init=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        self.situations = Situations(Vocabulary(self.profile.recognised, conventions=self.profile.conventions))

    def _start_journal(self, world: World) -> Journal | None:
        journal = super()._start_journal(world)
        assert journal is not None
        journal.listen(self.situations.see, self.situations.view.kinds)
        return journal

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Any]], object]:
        assert self.rules is not None
        self.interpreter = self.new_interpreter(
            self.scenario, self.profile, self.rules, self.situations, wait_for_calls=self.wait_for_calls
        )
        return self.interpreter.run

    def outcome(self) -> Outcome:
        outcome = Outcome(self.scenario, self.seed, self.wait_for_calls, situations=list(self.situations.seen))
        if run := self.interpreter:
            outcome.scenario = replace(self.scenario, steps=tuple(run.steps))
            outcome.lines, outcome.steps, outcome.timed_steps = run.lines, run.step_lines, tuple(run.timed_steps)
            outcome.has_missed_a_state, outcome.has_reached_check = run.has_missed_a_state, run.checking
            outcome.warnings = run.warnings
        return outcome
