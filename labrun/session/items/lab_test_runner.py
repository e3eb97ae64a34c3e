"""The life of a lab test's trial, in three stages.

1. Judging (labrun.session.items.judging) runs the trial, and decides its verdict.
2. Explaining (labrun.session.items.explaining) owns all other hidden runs, and cannot change the verdict.
3. Making the record (labrun.session.items.item_runner) happens in pytest's report hook, and runs nothing.

Import this module only when lab tests run, because it imports the lab, the simulator and all checks.
"""

import os
import time
import warnings
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import replace
from typing import Any

import pytest

from labrpc.harness.config import Config
from labrun.explain.sanitizing import stored
from labrun.explain.similar_failure import symptom_of
from labrun.guards.output_limit import logs_limited
from labrun.guards.refused_calls import debugger_refused, exit_refused
from labrun.installation import pytest_internals
from labrun.installation.code_origin import is_library
from labrun.record import Record, cause_of, message_of
from labrun.report.sections import Section, code_of, rows_of
from labrun.run.evidence import complaints_of_labgob
from labrun.run.trial_settings import LabTest
from labrun.run.watchers.memory_limit import memory_limited
from labrun.run.watchers.rule_check import PaperBroken, RuleCheck
from labrun.session.command_line.settings import terminal_width
from labrun.session.debugging.captured_output import prepare_output
from labrun.session.debugging.progress import progress_line
from labrun.session.items import WORKER, time_limit
from labrun.session.items.explaining import Explaining
from labrun.session.items.item_runner import ItemRunner
from labrun.session.items.judging import Judging
from labrun.session.items.lab_item import LabItem
from labrun.session.items.unexplained import plain_failure
from labrun.stored_finding import LEAK, printed_warning, warning_of
from labwatch.wording import shown
lazy from labwatch.detectors.encoding import line_of_complaint

__tracebackhide__ = True

RECORDED_WARNINGS = ("LabgobWarning", LEAK)  # names, as each simulated world has its own copy of the classes


class LabTestRunner(ItemRunner):
    """Runs one trial of a lab test, on real threads, in virtual time or with isolated servers."""

    def __init__(self, item: pytest.Function) -> None:
        self._lab_item = LabItem(item)
        super().__init__(item, self._lab_item.node, self._lab_item.settings)
        pytest_internals.hide_frames(item, is_library)
        pytest_internals.shorten_tracebacks(item)
        self._judging = Judging(self._lab_item, self._print_for_test)
        self.result = self._judging.run.result()

    @contextmanager
    def active(self) -> Iterator[None]:
        """A context in which to run and report the trial."""
        option = _option_that_started(self.item.config)
        no_debugger = debugger_refused(lambda: self._judging.run.trial, option) if option else nullcontext()
        limit = memory_limited(self._lab_item.solutions.owns)  # also while a failure is explained: threads may be left
        with exit_refused(lambda: self._judging.run.trial), no_debugger, limit, self._judging.run.until_teardown:
            yield
            if trial := self._judging.run.trial:
                self.settings.leaked += trial.leaked

    def make_config_before_test(self, *args: Any, **kwargs: Any) -> Config:
        return self._judging.run.make_config_before_test(*args, **kwargs)

    def run(self) -> None:
        began = time.monotonic()
        try:
            handlers = pytest_internals.collecting_log_handlers(self.item.config)
            with self._showing_progress(began), logs_limited(handlers):
                verdict = self._judging.judge()
        except BaseException as e:  # there is no verdict, as after Ctrl-C
            self.result = self._judging.run.result(e)
            raise
        self.result, error = verdict.result, verdict.result.error
        if isinstance(error, PaperBroken) and not self.node.is_scenario:  # the test has just printed "Passed"
            self.print_line("  the test's own checks have passed, but the solution has broken a rule of the paper")
        if error is not None and not verdict.is_of_subtest:
            self._show_at_once(error, time.monotonic() - began)
        explaining = Explaining(self._lab_item, verdict)
        self.explained = explaining.explain(has_lab_warning=any(warning.kind for warning in self.warnings))
        self.result = explaining.result
        if error is None:
            self._warn_after_pass()
        if self.explained.polling:
            self.print_line(f"  {self.explained.polling.message}")
        self.notes += self.result.notes
        self._keep_warnings(self.result.warnings)
        if error is not None:
            self.notes += self.result.notes_on_failure
            raise error
        time_limit.restart(self.item)  # for the teardown

    def test(self) -> LabTest:
        return self._lab_item.test()

    def record(self, error: BaseException | None) -> Record:
        return (
            super()
            .record(error)
            .changed(
                busy_runs=self._judging.busy_runs,
                excused=tuple(self._judging.excused),
                reads_outside_api=self._judging.run.seen.reads_outside_api,
            )
        )

    def report(self, report: pytest.TestReport, call: pytest.CallInfo[None]) -> None:
        if not self._judging.is_in_test:
            super().report(report, call)
        elif report.failed and call.excinfo and self._judging.subtest_error is None:
            self._judging.subtest_error = call.excinfo.value

    def _showing_progress(self, began: float) -> AbstractContextManager[None]:
        """Show in a terminal that the trial is still running, unless the solution's own output goes there."""
        if not _is_output_captured(self.item.config):
            return nullcontext()

        def describe() -> str:
            elapsed = f"running, {time.monotonic() - began:.0f} s so far"
            progress = self._judging.run.describe_progress()
            return f"{elapsed}: {progress}" if progress else elapsed

        return progress_line(self.item.config).showing(describe, among_dots=self.settings.trials > 1)

    def _show_at_once(self, error: BaseException, seconds: float) -> None:
        """Show a failure with the solution's output, so that the user can read while the lab explains it."""
        terminal = self.item.config.pluginmanager.getplugin("lab terminal")
        if terminal is None or pytest_internals.expects_failure(self.item):
            return

        def get_output() -> list[Section]:
            captured = pytest_internals.captured_so_far(self.item)
            return prepare_output(captured, self.result.journal, self.result.trouble_began)

        failure = plain_failure(self.item, self.settings, cause_of(error), message_of(error))
        terminal.show_at_once(failure, symptom_of(error), seconds, get_output)

    def _print_for_test(self, line: str) -> None:
        self.print_line(line)
        if warning := printed_warning(line):
            self.warnings.append(warning)

    def _warn_after_pass(self) -> None:
        result = self.result
        if result.rules and self.settings.paper != "off":
            self._warn_of_rules(result.rules)
        if result.seen.busy_loop:
            self.warn(warning_of("busy loop", shown(result.seen.busy_loop.message(result.source))))
        if sleep := result.seen.locked_sleep:
            self.warn(warning_of("sleep with a lock held", shown(sleep.message(result.source))), counts=False)
        if not self.explained.warning:
            return
        record = self.record(None).with_findings(self.explained.warning)
        if record.causes:
            advice = f"likely cause: {record.causes[0]}"
            self.print_line(f"    {advice}")
            self.warnings = [
                replace(each, advice=advice) if each.found_by == "test" else each for each in self.warnings
            ]
            width = terminal_width(self.item.config)
            for row in rows_of(code_of(record, width), width):
                self.print_line(row)

    def _warn_of_rules(self, rules: RuleCheck) -> None:
        for broken in rules.broken:
            self.warn(stored(broken, broken.observation, "rules"), counts=rules.counts(broken.kind))
        if self.settings.paper == "fail":
            for hint in rules.hints:
                self.print_line(f"  paper: hint: {hint}")
        for kind, warning in {each.kind: each for each in rules.findings if each.certainty == "warning"}.items():
            self.warn(stored(warning, warning.with_kind, "rules"), counts=rules.counts(kind))

    def _keep_warnings(self, caught: Iterable[warnings.WarningMessage]) -> None:
        """Keep those of Python's warnings that belong in the record."""
        for warning in caught:
            category = warning.category.__name__
            # These cost no points: isolated servers never get the first, and a solution may undo the second.
            if category == "SwallowedExitWarning" or getattr(warning.message, "kind", "") == "changed":
                finding = warning_of(category, shown(str(warning.message)), "python", counts=False)
            elif category in RECORDED_WARNINGS:
                counts = not (category == LEAK and self.result.was_starved)  # the thread may have had no time to end
                finding = warning_of(category, shown(f"{category}: {warning.message}"), "python", counts=counts)
            else:
                continue
            self.warnings.append(replace(finding, lines=self._lines_of(warning)))

    def _lines_of(self, warning: warnings.WarningMessage) -> tuple[str, ...]:
        """Return the solution's line for a warning about a leak or an encoding, if that line is known."""
        category = warning.category.__name__
        if category == LEAK and warning.lineno > 0:  # an isolated server's warning has none
            return (shown(f"{os.path.basename(warning.filename)}:{warning.lineno}"),)
        if category != "LabgobWarning":
            return ()

        source = self.result.source
        (complaint,) = complaints_of_labgob([warning], source)
        line = line_of_complaint(complaint, source)
        return (shown(str(line)),) if line else ()


def _is_output_captured(config: pytest.Config) -> bool:
    """Whether pytest keeps the solution's prints and logs from the terminal."""
    has_logging = config.pluginmanager.hasplugin("logging-plugin")
    shows_log = has_logging and (config.getoption("log_cli_level") is not None or config.getini("log_cli"))
    return config.getoption("capture", "no") in ("fd", "sys") and not shows_log


def _option_that_started(config: pytest.Config) -> str:
    """Return the option for which another pytest has started this process, or ""."""
    if hasattr(config, "workerinput"):
        return "-n"
    return "--check" if WORKER in config.stash else ""
