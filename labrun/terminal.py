"""Show lab tests in the terminal: the lab's own lines in a single run, or a table and the failures of trials."""

from __future__ import annotations

import contextlib
import os
import sys
import webbrowser
from collections.abc import Generator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from labrun import pytest_internals
from labrun.lab_tests import explain_empty_selection
from labrun.options import has_lab_options
from labrun.record import NodeId, Record, without_numbers
from labrun.repeat_command import repeat_command
from labrun.seeds import save_seeds
from labrun.settings import existing_settings, get_settings, report_folder
from labrun.trials_table import counted, repeat_lines, shown_seeds, trials_table

if TYPE_CHECKING:
    from labrun.report import Report


class Terminal:
    """A plugin for the controlling process. It does nothing in a run without lab tests."""

    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.records: list[Record] = []
        self.report: Report | None = None  # with --report
        self._seed_is_saved = False
        self._file_of_line: Path | None = None  # the test file of the last line, if the cursor is below that line

    def show(self, line: str, nodeid: str, **markup: bool) -> None:
        """Print a line about the test `nodeid`, in a single run only. It is never captured."""
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        if reporter is None or get_settings(self.config).trials > 1:
            return
        pytest_internals.hide_percentage(reporter)  # these lines show the progress, and it looks like a score
        capture = self.config.pluginmanager.getplugin("capturemanager")
        with capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
            if reporter.currentfspath is not self._file_of_line:
                reporter.ensure_newline()
            reporter.write(f"{line}\n", flush=True, **markup)
            # pytest prints a file's name when it differs from `currentfspath`.
            self._file_of_line = reporter.currentfspath = self.config.rootpath / nodeid.partition("::")[0]

    def pytest_sessionstart(self) -> None:
        """Begin the report of `--report`."""
        folder = report_folder(self.config)
        if folder is None or self.config.option.collectonly:
            return
        from labrun.report import Report, ReportError

        s = get_settings(self.config)
        fields = {"solution": s.solution.what, "seed": s.seeds.first, "trials_asked": s.trials, "mode": s.mode}
        try:
            self.report = Report(folder, s.solution.place, **fields, race=s.race_share is not None)
        except ReportError as e:
            raise pytest.UsageError(str(e)) from None

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: list[str]) -> None:
        """Read the settings if there are lab tests, which only the workers of xdist find out."""
        if any(map(NodeId.parse, ids)):
            get_settings(self.config)

    def pytest_runtest_logstart(self) -> None:
        if existing_settings(self.config) and not self._seed_is_saved:
            save_seeds(self.config, get_settings(self.config).seeds)  # now, because the run may be killed
            self._seed_is_saved = True

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        record: Record | None = getattr(report, "lab", None) or self._record_without_trial(report)
        if record is None:
            return
        if hasattr(report, "node"):  # from a worker of xdist
            for line in record.lines:
                self.show(line, report.nodeid)
        if report.failed:
            self.show(f"--- FAIL: {record.test} ({report.duration:.2f}s)", report.nodeid, red=True)
            self.show(f"    {record.message}", report.nodeid)
            for cause in record.causes:
                self.show(f"    likely cause: {cause}", report.nodeid)
        self.records.append(self.report.add(report, record) if self.report else record)

    def _record_without_trial(self, report: pytest.TestReport) -> Record | None:
        """Make the record of a lab test whose process has ended or whose fixtures have failed."""
        node = NodeId.parse(report.nodeid)
        s = existing_settings(self.config)
        if report.outcome != "failed" or report.when in ("call", "teardown") or not node or not s:
            return None
        if report.when == "setup":
            cause, message = "harness", report.longreprtext.strip().rpartition("\n")[2]
        else:
            cause, message = "exit", "the process ended while the test ran"
        record = report.lab = Record(  # type: ignore[attr-defined]
            nodeid=report.nodeid,
            test=node.test,
            trial=node.trial,
            seed=s.seeds.of(node.trial),
            mode=s.mode,
            outcome="failed",
            cause=cause,  # type: ignore[arg-type]
            message=message,
            repeat=repeat_command(self.config, s, node, self.config.rootpath / report.nodeid.partition("::")[0]),
        )
        return record

    def pytest_sessionfinish(self) -> None:
        if self.records:
            save_seeds(self.config, get_settings(self.config).seeds, self.records)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_terminal_summary(self, exitstatus: int) -> Generator[None]:
        """Print one full report for each kind of failure, and after trials a table and all failures."""
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        if reporter is None or not self.records:
            is_lab_run = has_lab_options(self.config) or existing_settings(self.config)
            if reporter and is_lab_run and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
                for line in explain_empty_selection(self.config):
                    reporter.write_line(line)
            return (yield)
        s = get_settings(self.config)
        if reporter.currentfspath is self._file_of_line:
            reporter.currentfspath = None  # the cursor is at the beginning of a line already
        failed = reporter.stats.get("failed", [])
        shown = _first_of_each_kind(failed)
        for report in failed:
            if report not in shown:
                pytest_internals.show_in_summary_only(report)
        if s.trials > 1 and failed:
            reporter.stats["failed"] = shown  # after many trials, not even that line
        if s.columns and reporter.hasmarkup:
            from labrun.trial_report import colour_columns  # not above, because it imports the whole lab

            for report in shown:
                report.sections = colour_columns(report.sections)
        yield
        if failed:
            reporter.stats["failed"] = failed
        if s.trials > 1:
            seeds = sorted({record.seed for record in self.records})
            is_range = len(seeds) > 1 and seeds == list(range(seeds[0], seeds[-1] + 1))
            listed = f"seeds {seeds[0]} to {seeds[-1]}" if is_range else shown_seeds(seeds)
            reporter.write_sep("=", f"lab: {counted(len(seeds), 'trial')}, {listed}")
            for line in [*trials_table(self.records), "", *repeat_lines(self.records)]:
                reporter.write_line(line)
        if s.picture:
            self._show_picture(reporter)

    def _show_picture(self, reporter: pytest.TerminalReporter) -> None:
        """Open the picture of the first failed test, or of the first test if all passed, and print its path."""
        failed_first = sorted(self.records, key=lambda r: r.passed)
        name = next((r.picture for r in failed_first if r.picture), None)
        if name is None:
            reporter.write_line("no picture: no test has created its servers")
            return
        picture = ((report_folder(self.config) or Path()) / name).resolve()
        opened = _has_display() and webbrowser.open(picture.as_uri())
        reporter.write_line(f"picture: {picture}{'' if opened else ' (no browser found: open this file in one)'}")


def _first_of_each_kind(failed: list[pytest.TestReport]) -> list[pytest.TestReport]:
    """The reports to print in full. Each names the other tests that failed for the same reason."""
    kinds: dict[object, list[pytest.TestReport]] = {}
    for report in failed:
        kinds.setdefault(_reason(report), []).append(report)
    for first, *others in kinds.values():
        names = {report.lab.test: None for report in others if hasattr(report, "lab")}
        names.pop(first.lab.test if names else "", None)
        if names:
            first.sections = [*first.sections, ("the same failure", f"also in {', '.join(names)}")]
    return [reports[0] for reports in kinds.values()]


def _reason(report: pytest.TestReport) -> object:
    """A value that is equal for failures with the same reason.

    An exception at the same line of the solution is the same failure in every test.
    """
    record: Record | None = getattr(report, "lab", None)
    if record is None:
        return id(report)
    if not record.rpcs:  # the servers did not even start
        return record.cause, without_numbers(record.message)
    chain = getattr(report.longrepr, "chain", None)
    if record.cause == "died" and chain and chain[0][1]:
        crash = chain[0][1]
        return crash.path, crash.lineno, crash.message.partition(":")[0]
    return record.kind[1:] if record.cause == "died" else record.kind  # a server process reports no line


def _has_display() -> bool:
    """Whether a graphical browser can open. Without a display, `webbrowser` would start one in the terminal."""
    names = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")
    return sys.platform in ("win32", "darwin") or any(map(os.environ.get, names))
