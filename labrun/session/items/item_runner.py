"""The base of the runners of lab tests and hunts, and the last stage in the life of a trial: making its record."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import replace

import pytest

from labrpc.harness.failures import kind_of
from labrun.explain.sanitizing import stored
from labrun.record import Record, cause_of, is_harm, message_of
from labrun.run.busy_machine import TooBusy
from labrun.run.trial_result import TrialResult
from labrun.run.trial_settings import LabTest
from labrun.session.command_line.repeat_command import repeat_command
from labrun.session.command_line.settings import Settings
from labrun.session.debugging.captured_output import shorten_output
from labrun.session.debugging.post_mortem import PostMortem
from labrun.session.items.explaining import Explained
from labrun.session.items.shared_folder import save_interrupted
from labrun.session.items.trial_report import TrialReport
from labrun.session.items.unexplained import plain_failure
from labrun.session.terminal.terminal_details import Coverage, TerminalDetails
from labrun.stored_finding import NO_FAILURE, StoredFinding, first_wrong_step, likely_cause
from labrun.trial_id import TrialId
from labwatch.stacks.thread_report import describe_deadlock
from labwatch.wording import shown

__tracebackhide__ = True


class ItemRunner(ABC):
    """Runs one pytest item: a trial of a lab test, or a search for a failing scenario (--hunt)."""

    result: TrialResult  # of the run that the report is about

    def __init__(self, item: pytest.Item, node: TrialId, settings: Settings) -> None:
        self.item = item
        self.node = node
        self.settings = settings
        self.lines: list[str] = []  # printed by the lab
        self.notes: list[str] = []  # sentences for the last screen
        self.warnings: list[StoredFinding] = []
        self.explained = Explained()
        self.coverage = Coverage()  # of a hunt
        self.open_debugger: Callable[[], None] | None = None  # with --pdb, if pytest has no failure to open it for

    @abstractmethod
    def run(self) -> None:
        """Judge and explain the test. Raises what the test raises."""

    def test(self) -> LabTest:
        """Return what a hidden repetition of `result` needs to call the test."""
        return LabTest()

    def record(self, error: BaseException | None) -> Record:
        """The outcome of the trial; `error` is what the test raised."""
        figures = self.result.trial.figures if self.result.trial else None
        failed = error is not None  # not `bool(error)`: a solution's exception may define `__bool__`
        cause = cause_of(error) if error is not None else ""
        rules = self.result.checked_rules if failed else self.result.rules
        has_failed_by_harm = error is not None and is_harm(error)
        record = Record(
            nodeid=self.item.nodeid,
            test=self.node.test,
            trial=self.node.trial,
            seed=self.result.settings.seed,
            mode=self.settings.mode,
            isolated=self.settings.isolate,
            outcome="failed" if failed else "passed",
            cause=cause,
            message=message_of(error) if error is not None else "",
            failure_kind=kind_of(error),
            costly=failed and self.result.seen.busy_loop is not None,
            breaks_safety=has_failed_by_harm or bool(rules and rules.breaks_safety),
            unchecked=(*map(shown, rules.unchecked if rules else ()), *self.explained.uninspected),
            **(vars(figures) if figures else {}),
            repeat=repeat_command(self.item.config, self._settings_to_repeat(), self.node, cause),
            lines=tuple(self.lines),
        )
        has_warned_of_rules = any(warning.is_broken_rule for warning in self.warnings)
        broken = rules.broken if rules and not has_warned_of_rules else ()
        of_rules = (stored(finding, finding.observation, "rules") for finding in broken)
        of_failure = self.explained.failure if failed else ()
        if failed and self.result.difference:  # the last cause, so that the facts of the run itself lead the report
            of_failure = (*(of_failure or [NO_FAILURE]), likely_cause(self.result.difference))
        findings = *of_failure, *of_rules, *self.warnings, *self.explained.findings
        return record.changed(similar=self.explained.similar).with_findings(findings)

    def _settings_to_repeat(self) -> Settings:
        """Return the settings with only those reported rules past which the trial has continued."""
        if not self.settings.reported_rules:
            return self.settings
        return replace(self.settings, reported_rules=frozenset(self.broken_reported_rules()))

    def report(self, report: pytest.TestReport, call: pytest.CallInfo[None]) -> None:
        """Complete pytest's report of the item's setup, call or teardown. The call's report describes the trial."""
        if report.when != "call" or report.skipped:
            report.sections = [(title, shorten_output(text)) for title, text in report.sections]
            if report.skipped and self.node.is_hunt:
                report.lab_details = TerminalDetails(coverage=self.coverage)  # type: ignore[attr-defined]
            return
        error = call.excinfo.value if call.excinfo else None
        record = self.record(error).changed(elapsed=round(report.duration, 3))
        if isinstance(error, TooBusy):  # no line is to blame
            report.longrepr = record.message
        self.item.user_properties += [("excused", message) for message in record.excused]  # for JUnit
        problem = self._problem_in(record)
        trial_report = TrialReport(self.item.config, self.settings, self.result, record, error)
        details = trial_report.complete(report, problem)
        if report.passed and problem and self.item.config.getoption("usepdb", False):
            self.open_debugger = self._post_mortem().debugger_after_pass(problem, self.notes.append)
        details = replace(
            details, notes=tuple(self.notes), broken_rule=self.explained.broken_rule, coverage=self.coverage
        )
        report.lab_details = details  # type: ignore[attr-defined]

    def exception_to_debug(self, raised: BaseException, record: Record | None) -> BaseException:
        """Return the exception for --pdb. `record` is None unless `run` has raised the original one."""
        return self._post_mortem().exception_to_debug(raised, record)

    def _post_mortem(self) -> PostMortem:
        return PostMortem(self.item, self.result, self.test)

    def _problem_in(self, record: Record) -> Record | None:
        """Return a record about the trial's failure, or else about its first wrong step, broken rule or warning."""
        if not record.passed:
            return record
        if record.findings:
            return record.about(first_wrong_step(record.findings))
        return self.explained.broken_rule or (record if record.printed_findings else None)

    def report_ctrl_c(self, error: KeyboardInterrupt) -> None:
        """Leave a deadlock of the running trial for the terminal, and the views that the user has asked for."""
        config, s = self.item.config, self.settings
        deadlock = describe_deadlock(self.result.trial.threads) if self.result.trial else ""
        has_view = self.result.journal is not None and any([s.picture, s.columns, s.watch])
        if not deadlock and not has_view:
            return
        record = plain_failure(self.item, s, "", "interrupted by Ctrl-C")
        record = record.changed(seed=self.result.settings.seed).with_findings(
            [likely_cause(deadlock)] if deadlock else []
        )
        save_interrupted(config, TrialReport(config, s, self.result, record, error).after_ctrl_c())

    def broken_reported_rules(self) -> tuple[str, ...]:
        """Return the rules that did not fail this item, because --check had reported them already."""
        return self.result.rules.broken_reported if self.result.rules else ()

    def warn(self, finding: StoredFinding, *, counts: bool = True) -> None:
        """Warn of a finding in a trial that passed, and keep it in the record. One that `counts` can cost points."""
        self.print_line(f"  warning: {finding.as_warning}")
        self.warnings.append(replace(finding, cost="points" if counts else "no points"))

    def print_line(self, line: str) -> None:
        """Show a line in the terminal, and keep it for the record."""
        self.lines.append(line)
        terminal = self.item.config.pluginmanager.getplugin("lab terminal")
        if terminal is not None:  # None in an xdist worker: the controlling process prints the record's lines
            terminal.show(line, self.item.nodeid)
