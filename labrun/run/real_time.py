"""Run one trial of a lab test on real threads.

The solution is loaded when the test creates its servers, and removed afterwards. Its random numbers from the module
`random` depend on the trial's seed. A solution that changes the harness fails, and the harness is restored.
"""

import contextlib
import importlib
import random
import threading
import time
from pathlib import Path
from typing import Any

from labrpc.harness.config import Config
from labrun.guards.integrity import SavedAttributes, refuse_changes
from labrun.guards.output_capture import OutputCapture
from labrun.guards.solution_logging import own_logging
from labrun.run.busy_machine import blamed_on_busy_machine
from labrun.run.trial_run import Out, TrialRun
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.run.watchers.busy_loops import BusyLoopSampler
from labrun.run.watchers.hang_watchdog import Watchdog
from labrun.run.watchers.locked_calls import LockedCalls
from labrun.run.watchers.standstills import noted_standstills
from labrun.solution import load
from labwatch import Journal
from labwatch.journal import RING

__tracebackhide__ = True


class RealTimeRun(TrialRun):
    """Runs a trial on real threads."""

    def __init__(self, settings: TrialSettings, out: Out) -> None:
        super().__init__(settings, out)
        self._context = contextlib.ExitStack()
        self._watchdog = Watchdog(self.settings.file, self.settings.solutions.reference_files)
        self._sampler: BusyLoopSampler | None = None
        self._calls = LockedCalls(self.settings.solutions.reference_files)

    def execute(self, test: LabTest) -> None:
        """Call the test's function with a `make_config`. Raises what the function raises, or TooBusy."""
        assert test.function is not None
        function = test.function
        harness = SavedAttributes(map(importlib.import_module, self.settings.harness))
        self._context.callback(random.setstate, random.getstate())  # other code keeps its random numbers
        random.seed(f"{self.settings.streams}:student")
        with (
            blamed_on_busy_machine(self),
            own_logging(),
            self._context,
            noted_standstills() as self.seen.standstills,
        ):
            try:
                self._watchdog.run(lambda: function(self.make_config))
            finally:
                changed = harness.restore()
                self.seen.locked_call = self._calls.found
                self.seen.self_deadlocks = self.trial.self_deadlocks if self.trial else ()
                self.seen.busy_loop = self._sampler.found if self._sampler else None
                if self.seen.busy_loop:
                    self.seen.standstills = ()  # the solution itself has kept the machine busy
            refuse_changes(changed)

    def _is_solution_file(self, path: str) -> bool:
        return Path(path) != self.settings.file and self.settings.solutions.owns(path)

    def make_config_before_test(self, *args: Any, **kwargs: Any) -> Config:
        """The servers of a fixture run until its teardown, so the solution stays loaded after the test."""
        return self._make_config(self.until_teardown, *args, **kwargs)

    def make_config(self, *args: Any, **kwargs: Any) -> Config:
        return self._make_config(self._context, *args, **kwargs)

    def _make_config(self, lifetime: contextlib.ExitStack, /, *args: Any, **kwargs: Any) -> Config:
        """Load the solution until `lifetime` is closed, and create its servers."""
        journal = Journal(time.monotonic, RING)
        journal.calls.append(self._calls.examine)
        # Checking delays some threads, so by default the journal is checked afterwards.
        if self.settings.paper == "fail":
            self.follow_rules(journal)
        capture = self._context.enter_context(OutputCapture(journal, threading.get_ident))
        out = capture.reinstall_after(self.out)
        self.trial = trial = self._make_trial(
            lambda what: lifetime.enter_context(load.loaded(what)), importlib.import_module, out, journal
        )
        self.journal = journal
        self._watchdog.watch(trial)
        # Only now: loading the solution keeps this thread computing, for seconds on a busy machine.
        self._sampler = self._sampler or self._context.enter_context(BusyLoopSampler(self._is_solution_file))
        config: Config = trial.make_config(*args, **kwargs)
        self.watch_for_harm(config, journal, threading)
        return config
