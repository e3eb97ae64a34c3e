"""Scenarios as the bodies of a test (labrun.run.trial_settings.Body).

Only a walk's first run decides which lines it has. Each later run executes the code that the report prints.
"""

import copy
import functools
import inspect
import traceback
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from types import CodeType
from typing import Any

from labrpc.harness.failures import LabFailure
from labrun.hunt.scenario import Arguments, Scenario
from labrun.hunt.walks import FINISH, Walks
from labrun.hunt.written import Function
from labrun.record import message_of
from labrun.run.trial_run import TrialRun

__tracebackhide__ = True

# If a Raft has names of its own, each question to the rules costs a pass over all events. So a walk asks again only
# when its time has grown by this factor. It may go on after a broken rule, and shrinking removes those lines first.
QUESTION_GROWTH = 1.5

_FILE = "<scenario>"


class ScenarioBody(ABC):
    """Runs a scenario, and keeps the Config of its last run."""

    cfg: Any = None

    @property
    @abstractmethod
    def code(self) -> str: ...

    def again(self) -> ScenarioBody:
        """Return a body that repeats the last run, and leaves this one's facts alone."""
        return copy.copy(self)

    def run(self, run: TrialRun, make_config: Callable[..., Any]) -> None:
        """Raise what the harness raises. If it trips over its own assertion, the failure has the cause "harness"."""

        def make_and_keep_config(*args: Any, **kwargs: Any) -> Any:
            self.cfg = make_config(*args, **kwargs)
            return self.cfg

        try:
            self._run(run, make_and_keep_config)
        except AssertionError as e:
            files = [frame.f_code.co_filename for frame, _ in traceback.walk_tb(e.__traceback__)]
            if type(e) is not AssertionError or any(
                map(run.settings.solutions.owns, files)
            ):  # a LabFailure is a verdict
                raise
            message = f"internal error in the lab's scenario; please report it: {message_of(e)}"
            raise LabFailure(message, cause="harness") from e

    @abstractmethod
    def _run(self, run: TrialRun, make_config: Callable[..., Any]) -> None: ...


class WrittenBody(ScenarioBody):
    """Calls a function, and keeps its `result`."""

    def __init__(self, function: Function, arguments: Arguments) -> None:
        self.result: Any = None
        self._function = function
        self._arguments = arguments

    @property
    def code(self) -> str:
        return _source_of(self._function)

    def _run(self, run: TrialRun, make_config: Callable[..., Any]) -> None:
        self.result = self._function(make_config, *self._arguments)


class PrintedWalk(ScenarioBody):
    """Executes the `with` statement of a printed test. `setup` calls make_config, and `lines` are the steps."""

    def __init__(self, setup: str, lines: Sequence[str]) -> None:
        self._statement = "\n    ".join([f"with {setup} as cfg:", *(lines or ["pass"])])

    @property
    def code(self) -> str:
        return self._statement

    def _run(self, run: TrialRun, make_config: Callable[..., Any]) -> None:
        exec(compile(self.code, _FILE, "exec"), {"make_config": make_config})


class WalkBody(ScenarioBody):
    """Executes a drawn walk until a rule is broken, or to its end. `executed` includes a line that has failed.

    Between the lines, it must pass no scheduling point, because the printed test does nothing there.
    """

    def __init__(self, walk: Scenario, walks: Walks, *, is_patient: bool) -> None:
        self.executed: list[str] = []
        self.times: list[float] = []  # s, at which each of these lines began
        self._lines = walk.lines
        self._passes_rules = walk.passes_rules
        self._walks = walks
        self._is_patient = is_patient

    @property
    def code(self) -> str:
        return "\n".join(self._lines)

    def again(self) -> ScenarioBody:
        return PrintedWalk(self._lines[0], self.executed)

    def _run(self, run: TrialRun, make_config: Callable[..., Any]) -> None:
        self.executed, self.times = [], []
        next_question = 0.0  # s
        with eval(_compiled(self._lines[0]), {"make_config": make_config}) as cfg:
            cfg.walk.is_patient = self._is_patient
            for drawn in (*self._lines[1:], FINISH):
                if line := self._walks.adapt(drawn, cfg):
                    self.executed.append(line)
                    self.times.append(run.rules.now() if run.rules else 0.0)
                    eval(_compiled(line), {"cfg": cfg})
                if run.rules and run.rules.now() >= next_question:
                    if run.rules.failing and not self._passes_rules:
                        return
                    next_question = QUESTION_GROWTH * run.rules.now()


_source_of = functools.cache(inspect.getsource)


@functools.lru_cache(maxsize=10_000)
def _compiled(line: str) -> CodeType:
    return compile(line, _FILE, "eval")
