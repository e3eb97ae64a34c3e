"""Prepare the runs of a lab test's pytest item: the one that the user sees, and hidden ones."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

import pytest

from labrun.explain.similar_failure import symptom_of
from labrun.installation import pytest_internals
from labrun.record import PaperRules
from labrun.run.trial_run import TrialRun, new_run
from labrun.run.trial_settings import FOR_PICTURE, LabTest, TrialSettings, Window
from labrun.session.command_line.seeds import Seeds
from labrun.session.command_line.settings import FIXTURE, Settings, get_settings, hunt_test_settings
from labrun.session.debugging.progress import progress_line
from labrun.session.items import WORKER, time_limit
from labrun.session.items.identities import trial_of
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.solutions import Solutions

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
        return new_run(self._settings_of_trial(self.solutions, self.settings), out)

    def hidden_trials(
        self, solutions: Solutions, number: int, *, isolate: bool = False, paper: PaperRules | None = None
    ) -> Iterator[TrialSettings]:
        """Yield the settings of hidden runs in virtual time, with this trial's seed and the following ones.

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
            yield replace(self._settings_of_trial(solutions, replace(settings, seeds=Seeds(first))), is_hidden=True)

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

    def _settings_of_trial(self, solutions: Solutions, settings: Settings) -> TrialSettings:
        window = None
        if settings.watch:
            window = Window()
        elif settings.picture:
            window = FOR_PICTURE
        return TrialSettings(
            solutions,
            self.item.path,
            self.node.function,
            settings.seeds.of(self.node.trial),
            case=self.node.case,
            part=self.node.part,
            is_scenario=self.node.is_scenario,
            sim=settings.sim,
            isolate=settings.isolate,
            paper=settings.paper,
            reported_rules=settings.reported_rules,
            honours_dismissals=settings.honours_dismissals,
            rules_first=self.node.is_scenario,
            schedule=settings.schedule,
            race_share=settings.race_share,
            keep_journal=settings.trials == 1 or settings.sim_check or settings.columns,
            sim_check=settings.sim_check,
            window=window,
            ends_floods=self.item.get_closest_marker("hunt") is not None,
        )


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
