"""Fixed scenarios: short lab tests for the traps of an assignment, which only a student's hunt runs.

A fixed scenario is a function of `make_config`. The first line of its docstring names its situation. It uses
`cfg.scenario` to wait for states, which also tells whether it has reached that situation. A failure prints the
function's body as a test, so the body may use no name of its module. The store of known failures keeps the name.

The functions of a `Sweep` have further arguments. Each of their cases counts as a fixed scenario of its own.
So does each copy of a function that `with_arguments` makes, for example for a cluster of another size.

A scenario that misses its situation runs again with another seed. After three misses in which no server is at fault, it
passes, and the hunt lists the situation as never reached.

If a scenario trips over an assertion of the harness, its failure has the cause "harness", and gets no diagnosis.
"""

from __future__ import annotations

import traceback
import types
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from labrpc.harness.failures import LabFailure
from labrun.hunt.plan import FixedScenario, Outcome, ScenarioRun
from labrun.record import message_of
from labrun.trials.trial_run import LabTest
from labsim import World

__tracebackhide__ = True


def with_arguments(function: FixedScenario, situation: str, **arguments: int) -> FixedScenario:
    """Return a copy of a fixed scenario with other keyword arguments, and with its own situation.

    The copy's name ends with the arguments, as in `split_vote_with_4_servers`.
    """
    suffix = "_".join(f"{value}_{name}" for name, value in arguments.items())
    copy = types.FunctionType(function.__code__, function.__globals__, f"{function.__name__}_with_{suffix}")
    copy.__kwdefaults__ = arguments
    copy.__doc__ = situation
    return copy


@dataclass(eq=False, kw_only=True)
class FixedScenarioRun(ScenarioRun):
    """Runs a fixed scenario."""

    function: FixedScenario
    _config: Any = field(default=None, init=False)
    _result: Any = field(default=None, init=False)

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Any]], object]:
        return self._run_function

    def _run_function(self, make_config: Callable[..., Any]) -> None:
        def make_and_keep_config(*args: Any, **kwargs: Any) -> Any:
            self._config = make_config(*args, **kwargs)
            return self._config

        try:
            self._result = self.function(make_and_keep_config, *self.scenario.fixed_arguments)
        except AssertionError as e:
            if not self._is_assertion_of_harness(e):
                raise
            message = f"internal error in the lab's scenario; please report it: {message_of(e)}"
            raise LabFailure(message, cause="harness") from e

    def _is_assertion_of_harness(self, error: AssertionError) -> bool:
        """Whether an `assert` has failed outside any call into the solution."""
        if type(error) is not AssertionError:
            return False  # a LabFailure is a verdict
        files = [frame.f_code.co_filename for frame, _ in traceback.walk_tb(error.__traceback__)]
        return not any(map(self.solutions.owns, files))

    def outcome(self) -> Outcome:
        outcome = Outcome(self.scenario, self.seed, waited_for_calls=False, learned=self._result or ())
        outcome.has_missed_a_state = self._config is None or bool(self._config.scenario.missed)
        if self.stalls is not None:
            outcome.learned = outcome.learned or sorted(self.stalls.holdable)
            outcome.has_missed_a_state |= self.stalls.has_held_in_vain
        if hasattr(self._config, "duties"):
            outcome.warnings = self._config.duties.warnings
        return outcome
