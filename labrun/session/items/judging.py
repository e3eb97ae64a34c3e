"""The first stage in the life of a trial: run it, and decide its verdict.

The only hidden runs here serve the verdict: they choose the Raft of a saved walk, and tell whether a busy machine or
the solution has caused a failure.
"""

import inspect
import warnings
from bdb import BdbQuit
from collections.abc import Callable
from dataclasses import dataclass

import pytest

from labrun.explain.similar_failure import find_similar, symptom_of
from labrun.installation import pytest_internals
from labrun.record import cause_of, message_of
from labrun.run.busy_machine import TooBusy, blamed_on_busy_machine
from labrun.run.trial_result import TrialResult
from labrun.session.command_line.settings import FIXTURE
from labrun.session.items import time_limit
from labrun.session.items.lab_item import LabItem
from labrun.session.items.refused_by_graders import warn_of_grading
from labrun.session.items.unexplained import keep_unexplained, plain_failure

__tracebackhide__ = True

MAX_BUSY_RUNS = 3  # how often a trial runs again
MAX_CONFIRMING = 20  # trials in virtual time that may confirm a failure on a busy machine


@dataclass(frozen=True)
class Verdict:
    """How a trial has ended."""

    result: TrialResult
    is_of_subtest: bool  # if so, pytest has reported the error already, and a hidden run would not raise it
    confirmation: TrialResult | None  # of a failure on a busy machine


class Judging:
    """Runs a lab test until it has a verdict. `out` receives the lab's lines."""

    def __init__(self, lab_item: LabItem, out: Callable[[str], None]) -> None:
        self.run = lab_item.visible_run(out)  # the last one, if the test runs again
        self.busy_runs = 0  # how often the test ran again, because the machine was too busy for a verdict
        self.excused: list[str] = []  # the messages of such failures
        self.is_in_test = False  # whether pytest's report of a call belongs to a subtest
        self.subtest_error: BaseException | None = None  # the first one
        self._lab_item = lab_item
        self._item = lab_item.item
        self._out = out
        self._confirmation: TrialResult | None = None

    def judge(self) -> Verdict:
        """Return the verdict. Raises only if there is none, as after a skip or Ctrl-C."""
        if not _runs_when_called(self._item.obj):
            pytest.fail("a lab test must be a plain function: remove `async` and `yield`", pytrace=False)
        self._rehearse()
        try:
            with warnings.catch_warnings(record=True) as caught:
                repetitions = MAX_BUSY_RUNS if self._can_run_again() else 0
                error = self._run_once()
                while isinstance(error, TooBusy) and self.subtest_error is None and self.busy_runs < repetitions:
                    self._prepare_repetition()
                    caught.clear()
                    error = self._run_once()
        finally:
            for w in caught:
                warnings.warn_explicit(w.message, w.category, w.filename, w.lineno, source=w.source)  # for pytest
        return Verdict(self.run.result(error, caught), self.subtest_error is not None, self._confirmation)

    def _rehearse(self) -> None:
        lab_item = self._lab_item
        if lab_item.node.is_scenario and self.run.settings.can_record and not lab_item.is_job:
            with lab_item.hidden_runs("preparing the scenario"):
                self.run.rehearse(lab_item.test())
            time_limit.restart(self._item)

    def _run_once(self) -> BaseException | None:
        """Run the test, and return its failure."""
        try:
            self._run_test()
        except KeyboardInterrupt, pytest.skip.Exception, pytest.xfail.Exception:
            raise
        except BaseException as e:
            error = e
        else:
            if not self._lab_item.settings.isolate:
                warn_of_grading(self._item, self.run.result())
            return None
        if is_debugger_exit(error):
            pytest.exit("Quitting debugger")
        failure = self._confirm_or_excuse(error) if isinstance(error, TooBusy) else error
        if not isinstance(failure, TooBusy) and (timeout := time_limit.timeout_behind(failure)):
            failure = timeout
            failure.__cause__ = None  # hides the exceptions that were being handled
        self._keep_safe(failure)
        return failure

    def _run_test(self) -> None:
        """Run the test for the user to see. Raises what the test raises, or else what its first failed subtest has."""
        self.is_in_test = True
        try:
            self.run.run(self._lab_item.test(is_hidden=False))
        except pytest.skip.Exception, pytest.xfail.Exception:
            if self.subtest_error is None:
                raise
        finally:
            self.is_in_test = False
            time_limit.stop(self._item)  # the limit is meant for the trial, and not for its explanation
        if self.subtest_error is not None:
            with blamed_on_busy_machine(self.run):
                raise self.subtest_error

    def _keep_safe(self, failure: BaseException) -> None:
        """Keep a failure for the case that the process ends during a hidden run."""
        if pytest_internals.expects_failure(self._item):
            return
        excused = self.excused
        if isinstance(failure, TooBusy) and failure.__cause__:
            excused = [message_of(failure.__cause__)]
        record = plain_failure(self._item, self._lab_item.settings, cause_of(failure), message_of(failure))
        record = record.changed(excused=tuple(excused), reads_outside_api=self.run.seen.reads_outside_api)
        keep_unexplained(self._item.config, record)

    # --- a busy machine ---

    def _confirm_or_excuse(self, excuse: TooBusy) -> BaseException:
        """Return the failure behind an excuse if virtual time shows it, too. Otherwise return the excuse."""
        lab_item = self._lab_item
        failure = excuse.__cause__
        assert failure is not None
        if isinstance(failure, Exception):  # not that of pytest-timeout, which has no place in virtual time
            self._keep_safe(excuse)
            trials = lab_item.hidden_trials(lab_item.solutions, MAX_CONFIRMING, isolate=lab_item.settings.isolate)
            with lab_item.hidden_runs("trying the failure in virtual time"):
                self._confirmation = find_similar(failure, lab_item.test(), trials)
            if self._confirmation or symptom_of(failure) in lab_item.hidden_subtests.symptoms:
                return failure
        self.excused.append(message_of(failure))
        return excuse

    def _can_run_again(self) -> bool:
        """--check and the grader repeat trials themselves, and the servers that a fixture makes cannot start again."""
        makes_servers = self.run.trial is None and FIXTURE in pytest_internals.fixture_arguments(self._item)
        return makes_servers and not self._lab_item.is_job

    def _prepare_repetition(self) -> None:
        self.busy_runs += 1
        self._out("  the machine was too busy to judge, so the test runs again")
        self._out(f"  it had ended with: {self.excused[-1]}")
        if self.run.trial:
            self._lab_item.settings.leaked += self.run.trial.leaked
        self.run = self._lab_item.visible_run(self._out)
        time_limit.restart(self._item)


def _runs_when_called(test: Callable[..., object]) -> bool:
    """Whether a call executes the test's body. Otherwise the test would pass without running."""
    lazy_kinds = inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction
    return not any(is_lazy(test) for is_lazy in lazy_kinds)


def is_debugger_exit(error: BaseException) -> bool:
    """Whether the user has quit a debugger, in the test's thread or (as the cause of `error`) in another one."""
    exits = BdbQuit, pytest.exit.Exception
    return isinstance(error, exits) or isinstance(error.__cause__, exits)
