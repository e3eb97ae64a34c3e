"""Run a trial in the way that its settings name: on real threads, in virtual time, or with isolated servers.

    result = run_trial(TrialSettings(solutions, file, "TestReElection2A", seed=1))
    result.error, result.journal

A caller that must reach the trial while it runs, such as pytest's item, uses the TrialRun from `new_run` itself.
"""

import pkgutil
import warnings
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import replace
from types import ModuleType
from typing import Any

from labrpc.harness.config import Config
from labrpc.harness.observer import TrialObserver
from labrun.harness.trial import SupervisedTrial
from labrun.installation.description import EntryPoint
from labrun.record import is_harm
from labrun.run.hiding import no_output
from labrun.run.trial_result import Observations, RaceFound, TrialResult, new_rule_check
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.run.watchers.rule_check import HarmWatch, RuleCheck
from labrun.solution.locate import Solution
from labsim.scheduler.thread_exit import untraced
from labwatch import Journal

__tracebackhide__ = True

Out = Callable[[str], None]
"""Receives the lab's lines."""


def run_trial(settings: TrialSettings, test: LabTest | None = None, out: Out = lambda line: None) -> TrialResult:
    """Run a trial, and return its result. Only a BaseException such as KeyboardInterrupt is raised."""
    run = new_run(settings, out)
    caught: Sequence[warnings.WarningMessage] = ()
    try:
        with _hidden() if settings.is_hidden else nullcontext(()) as caught:
            run.run(test or LabTest())
    except Exception as e:
        return run.result(e, caught)
    return run.result(None, caught)


@contextmanager
def _hidden() -> Iterator[Sequence[warnings.WarningMessage]]:
    """Hide a run, and yield its warnings. A debugger has stopped at its breakpoints already."""
    with no_output(), untraced(), warnings.catch_warnings(record=True, action="always") as caught:
        yield caught


def new_run(settings: TrialSettings, out: Out = lambda line: None) -> TrialRun:
    """Prepare a run. Each way to run is imported when it is needed; Windows has no isolated servers."""
    if settings.isolate:
        name = f"labrun.run.isolated.judge.run:{'IsolatedRun' if settings.sim else 'RealTimeIsolatedRun'}"
    else:
        name = settings.tools.virtual_run_name if settings.sim else "labrun.run.real_time:RealTimeRun"
    run: TrialRun = pkgutil.resolve_name(name)(settings, out)
    return run


class TrialRun(ABC):
    """A trial while it runs. Its attributes become the fields of its TrialResult."""

    def __init__(self, settings: TrialSettings, out: Out) -> None:
        self.settings = settings
        self.out = out
        self.trial: SupervisedTrial | None = None
        self.journal: Journal | None = None
        self.rules: RuleCheck | None = None
        self.seen = Observations()
        self._harm_watch: HarmWatch | None = None
        self.until_teardown = ExitStack()  # closed after the test's fixtures

    def run(self, test: LabTest) -> None:
        """Run the test. Raises what the test raises, and then RaceFound or PaperBroken."""
        try:
            self.execute(test)
        except Exception as e:
            if self.settings.rules_first and not is_harm(e):
                self._check_rules(test)
            raise
        if self.seen.races:
            raise RaceFound(f"data race on {self.seen.races[0].summary}")
        if self.settings.paper != "off":
            self.rules = self.result().checked_rules
            self._check_rules(test)

    def _check_rules(self, test: LabTest) -> None:
        if self.rules is None or self.settings.paper not in ("safety", "fail"):
            return
        if self.rules.suggests_harm:
            self.rules.confirm(self._harm_watch.harm if self._harm_watch else self._harm_in_rerun(test))
        self.rules.check(self.settings.paper)

    def _harm_in_rerun(self, test: LabTest) -> str:
        """Repeat the trial with a HarmWatch, and return its result. Its questions would have changed this run."""
        s = self.settings
        rerun = new_run(
            replace(
                s,
                confirms_harm=True,
                is_hidden=True,
                window=None,
                sim_check=False,
                body=s.body and s.body.again(),
            )
        )
        with suppress(Exception), _hidden():  # the test may fail, also after the harm
            rerun.execute(test)
        if self.journal and rerun.journal and not self.journal.failures:
            self.journal.failures += rerun.journal.failures  # so that the report says what was not checked
        return rerun._harm_watch.harm if rerun._harm_watch else ""

    def watch_for_harm(self, config: Config, journal: Journal | None, threading: ModuleType) -> None:
        """Attach a HarmWatch to a rerun that needs one, or to a run in real time, which cannot be repeated."""
        s = self.settings
        is_needed = s.confirms_harm if s.sim else s.paper in ("safety", "fail")
        if is_needed and journal is not None and (rules := s.tools.rules()):
            self._harm_watch = rules.harm.watch(config, threading)
            journal.calls.append(self._harm_watch.see_request)

    def result(self, error: BaseException | None = None, caught: Sequence[warnings.WarningMessage] = ()) -> TrialResult:
        """Return the result so far, given what `run` has raised and the warnings that it has caused."""
        return TrialResult(
            self.settings,
            error,
            warnings=caught,
            trial=self.trial,
            journal=self.journal,
            rules=self.rules,
            seen=self.seen,
        )

    @abstractmethod
    def execute(self, test: LabTest) -> None:
        """Run the test, and let the watchers observe it without judging it. Raises what the test raises."""

    def rehearse(self, test: LabTest) -> None:  # noqa: B027 - few runs need it
        """Make the hidden runs that a lab's subclass needs before a run that the user sees."""

    def describe_progress(self) -> str:
        """Return a phrase about the running trial for the terminal, or "". Another thread calls this."""
        return ""

    def follow_rules(self, journal: Journal) -> None:
        """Unless `paper` is off, check the rules while the trial runs. Call this before the journal's first event."""
        rules = new_rule_check(self.settings, journal) if self.settings.paper != "off" else None
        self.rules = rules and rules.follow()

    def make_config_before_test(self, *args: Any, **kwargs: Any) -> Config:
        """Create servers for a fixture. Fixtures run before the test, and a simulated world only during it."""
        raise RuntimeError("a fixture can call make_config on real threads only: remove --sim or --isolate")

    def _maker(self, entry: EntryPoint, make: Callable[..., Any]) -> Callable[..., Any]:
        """Return the function that the harness calls for an entry point of the solution."""
        return make

    def _make_trial(
        self,
        load: Callable[[Solution], ModuleType],
        import_module: Callable[[str], Any],
        out: Out,
        observer: TrialObserver | None,
    ) -> Any:
        """Load the solutions with `load`, and return a Trial of their lab's harness."""
        s = self.settings
        entries = {entry.role: entry for piece in s.lab.pieces for entry in piece.entry_points}
        makers = {role: self._maker(entries[role], make) for role, make in s.solutions.makers(load).items()}
        return import_module(s.lab.harness).Trial(makers, s.streams, out, observer, virtual=s.sim)
