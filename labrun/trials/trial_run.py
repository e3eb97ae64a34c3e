"""The fields that all ways to run a trial have in common: real threads, virtual time and isolated servers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any

from labrun import HARNESS, SERVICE_HARNESS
from labrun.solution.locate import Solution
from labrun.watchers.busy_loops import BusyLoop
from labrun.watchers.locked_calls import LockedCalls
from labrun.watchers.rule_check import RuleCheck
from labsim.race.report import Race
from labwatch import Journal
from raft.config import Observer, Trial


@dataclass(eq=False, repr=False)  # pytest shows `make_config`, a method, in the report of a failure
class TrialRun:
    """One run of the test function `test` in `file`, and what the report needs to know about it afterwards."""

    solution: Solution
    file: Path
    test: str
    seed: int
    out: Callable[[str], None]  # receives the lab's lines
    _: KW_ONLY
    paper: bool = False  # whether to check the paper's rules during the trial
    service: Solution | None = None  # the key/value service, for a test of lab 3

    trial: Trial | None = field(default=None, init=False)  # None until the test creates its servers
    journal: Journal | None = field(default=None, init=False)  # the last RING events, if they are kept
    journal_error: str = field(default="", init=False)  # why the journal is missing
    calls: LockedCalls | None = field(default=None, init=False)  # exists together with the journal
    rules: RuleCheck | None = field(default=None, init=False)  # with `paper`, or once the report needs them
    races: Sequence[Race] = field(default=(), init=False)
    self_deadlocks: Sequence[Any] = field(default=(), init=False)  # of raft._harness.threads or labsim.errors
    busy_loop: BusyLoop | None = field(default=None, init=False)
    standstills: Sequence[tuple[float, float]] = field(default=(), init=False)  # see labrun.watchers.standstills
    overload: str = field(default="", init=False)  # what kept the machine busy (labrun.trials.busy_machine)

    @property
    def streams(self) -> str:
        """The prefix of the names of the trial's random streams, as in `random.Random(f"{streams}:network")`."""
        return f"{self.seed}:{self.test}"

    @property
    def harness(self) -> tuple[str, ...]:
        """The names of the modules that a solution must not change."""
        return HARNESS + SERVICE_HARNESS if self.service else HARNESS

    def _make_trial(
        self,
        load: Callable[[Solution], ModuleType],
        import_module: Callable[[str], Any],
        out: Callable[[str], None],
        observer: Observer | None,
        virtual: bool = False,
    ) -> Any:
        """Load the solution with `load`, and return a Trial of the harness for it."""
        make = load(self.solution).Make
        if self.service is None:
            return import_module("raft.config").Trial(make, self.streams, out, observer)
        service = load(self.service)
        start, clerk = service.StartKVServer, service.MakeClerk
        return import_module("kvraft.config").Trial(make, start, clerk, self.streams, out, observer, virtual)
