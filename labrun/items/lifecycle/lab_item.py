"""Prepare the runs of a lab test's pytest item: the one that the user sees, and hidden ones."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

import pytest

from labrun.catalog.description import Lab
from labrun.command_line import pytest_internals
from labrun.command_line.seeds import Seeds
from labrun.command_line.settings import FIXTURE, Settings, get_settings, hunt_test_settings
from labrun.items import WORKER, time_limit
from labrun.items.debugging.progress import progress_line
from labrun.items.identities import trial_of
from labrun.scoring import PaperRules
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.solutions import Solutions
from labrun.trials.real_time import RealTimeRun
from labrun.trials.similar_failure import symptom_of
from labrun.trials.tools import tools_of
from labrun.trials.trial_run import LabTest, TrialRun
from labrun.trials.virtual_time import VirtualTimeRun, Window
from labrun.trials.world_run import WorldRun

__tracebackhide__ = True


class LabItem:
    """The pytest item of a lab test, with its settings and its solutions."""

    def __init__(self, item: pytest.Function) -> None:
        self.item = item
        self.node = trial_of(item)
        self.settings = get_settings(item.config).for_trial(self.node)
        if marker := item.get_closest_marker("hunt"):  # on a test that --hunt has written
            self.settings = hunt_test_settings(self.settings, marker)
        self.solutions = self.settings.solutions.of(lab_of_test(item.path, item.originalname, [self.node.part]))
        self.hidden_subtests = HiddenSubtests()

    @property
    def is_job(self) -> bool:
        """Whether --check or the grader has started this process."""
        return WORKER in self.item.config.stash

    def visible_run(self, out: Callable[[str], None]) -> TrialRun:
        """Prepare the run that the user has asked for. `out` receives the lab's lines."""
        return self._new_run(self.solutions, self.settings, out)

    def new_hidden_runs(
        self, solutions: Solutions, number: int, *, isolate: bool = False, paper: PaperRules | None = None
    ) -> Iterator[TrialRun]:
        """Yield runs in virtual time that print nothing, with this trial's seed and the following ones.

        The paper's rules judge them as they judge this trial, unless `paper` has another setting.
        """
        settings = replace(
            self.settings,
            sim=True,
            sim_check=False,
            isolate=isolate,
            trials=number,
            paper=paper or self.settings.paper,
            columns=False,
            watch=(),
            picture=False,
        )
        for first in range(settings.seeds.first, settings.seeds.first + number):
            trial = self._new_run(solutions, replace(settings, seeds=Seeds(first)), lambda line: None)
            assert isinstance(trial, WorldRun)
            trial.is_repetition = True  # so that isolated servers hide their output and their files, too
            yield trial

    @contextmanager
    def hidden_runs(self, purpose: str) -> Iterator[None]:
        """A context for runs that must not replace the trial's outcome with a skip or a timeout of their own.

        A terminal shows their `purpose` if they take a while.
        """
        progress = progress_line(self.item.config).showing_time(purpose)
        with progress, suppress(pytest.fail.Exception, pytest.skip.Exception):
            if self.settings.isolate:  # a submission in its own processes may hang only the second time
                time_limit.restart(self.item)
            try:
                yield
            finally:
                time_limit.stop(self.item)

    def test(self, *, is_hidden: bool = True) -> LabTest:
        """Return the test function with the values of its fixtures."""
        fixtures = pytest_internals.fixture_arguments(self.item)
        others = {name: value for name, value in fixtures.items() if name != FIXTURE}
        if is_hidden and "subtests" in others:
            others["subtests"] = self.hidden_subtests
        return LabTest(
            lambda make_config: self.item.obj(**others, **({FIXTURE: make_config} if FIXTURE in fixtures else {})),
            others,
            (self.item.cls.__qualname__, vars(self.item.instance)) if self.item.cls is not None else None,
            pytest_internals.rewritten_files(self.item.config),
        )

    def _new_run(self, solutions: Solutions, settings: Settings, out: Callable[[str], None]) -> TrialRun:
        trial = _run_class(settings, solutions.lab)(
            solutions,
            self.item.path,
            self.node.function,
            settings.seeds.of(self.node.trial),
            out,
            case=self.node.case,
            part=self.node.part,
            paper=settings.paper,
            reported_rules=settings.reported_rules,
            is_scenario=self.node.is_scenario,
            rules_first=self.node.is_scenario,
        )
        if isinstance(trial, WorldRun):
            trial.schedule = settings.schedule
            trial.race_share = settings.race_share
            trial.keep_journal = settings.trials == 1 or settings.sim_check or settings.columns
        if isinstance(trial, VirtualTimeRun):
            trial.sim_check = settings.sim_check
            trial.ends_floods = self.item.get_closest_marker("hunt") is not None
            if settings.watch or settings.picture:
                trial.window = Window()
        return trial


class HiddenSubtests:
    """Replaces the fixture `subtests` in a hidden run, because pytest would report each subtest again."""

    def __init__(self) -> None:
        self.symptoms: set[str] = set()  # of the subtests that have failed

    @contextmanager
    def test(self, *args: Any, **kwargs: Any) -> Iterator[None]:
        try:
            yield
        except (Exception, pytest.fail.Exception, pytest.skip.Exception) as e:
            self.symptoms.add(symptom_of(e))


def _run_class(settings: Settings, lab: Lab) -> type[TrialRun]:
    if not settings.isolate:
        virtual_run: type[TrialRun] = tools_of(lab).virtual_run()
        return virtual_run if settings.sim else RealTimeRun
    from labrun.isolated.judge.run import IsolatedRun, RealTimeIsolatedRun  # not on Windows

    return IsolatedRun if settings.sim else RealTimeIsolatedRun
