"""Show lab tests in the terminal: the lab's own lines in a single run, or a table and the failures of trials."""

import contextlib
import copy
import os
import re
import shutil
import sys
import webbrowser
from collections.abc import Callable, Generator, Iterable, Iterator
from itertools import filterfalse
from pathlib import Path
from typing import Any

import pytest

from labrun import HOME
from labrun.installation import pytest_internals
from labrun.record import Kind, Record
from labrun.report.sections import Screen, Section, explanation_of, fit_failure, is_explanation, with_next_step
from labrun.report.sentences import count_rows, wrap, wrap_traceback
from labrun.session.command_line.collection import explain_empty_selection, note_for_missing_lab_tests
from labrun.session.command_line.output_encoding import escape_what_output_cannot_hold
from labrun.session.command_line.settings import (
    Settings,
    existing_settings,
    get_settings,
    is_verbose,
    report_folder,
    terminal_width,
)
from labrun.session.debugging.progress import progress_line
from labrun.session.items import WORKER
from labrun.session.items.identities import Selection, open_channel
from labrun.session.items.outcomes import add_substitute_record
from labrun.session.items.shared_folder import InterruptedTrial, load_interrupted
from labrun.session.items.tested_version import note_for_edits, pin_solutions
from labrun.session.result_store import store_of
from labrun.session.terminal.failure_text import FailureTexts, without_message
from labrun.session.terminal.run_summary import (
    INSPECTION_TITLE,
    counts_for_last_line,
    first_warning,
    inspection_lines,
    unchecked_lines,
)
from labrun.session.terminal.selected_trials import SelectedTrials, list_seeds
from labrun.session.terminal.terminal_details import details_of
lazy from labrun.report.code_rows import colour_code
lazy from labrun.report.files import Report, ReportError
lazy from labrun.report.mistakes import failures_by_mistake
lazy from labrun.report.trials_table import repeat_lines, trials_table
lazy from labrun.session.command_line.current_course_names import note_for_empty_selection, note_for_other_part
lazy from labrun.session.command_line.repeat_command import note_about_check
lazy from labrun.session.debugging.captured_output import without_shown_rows
lazy from labrun.session.hunts.checklist import Checklist, ChecklistLine
lazy from labrun.session.items.stored_trials import StoredTrials
lazy from labrun.session.items.trial_report import colour_columns, wrap_sections
lazy from labrun.session.items.unexplained import unexplained_reports
lazy from labrun.session.terminal.run_notes import note_about_cores, notes_on_run

ROWS_BELOW = 2  # of the first failure: pytest's last line, and the prompt
ROWS_OF_STOP = 2  # in which pytest and xdist say that -x has ended the run
SAME_MISTAKE = "likely the same mistake"
SENTENCE = re.compile(r"  \S|Test\b| +likely cause: ")  # a line of the lab, but not of a hunt's scenario


class Terminal:
    """A plugin for the controlling process. It does nothing in a run without lab tests."""

    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.report: Report | None = None  # with --report
        self._selected = SelectedTrials(Selection())
        self._selections: list[Selection] = []  # that the workers of xdist have sent
        self._failure_texts = FailureTexts()
        self._undecided: dict[str, pytest.TestReport] = {}  # passes by node id, which --report does not have yet
        self._last_notes: dict[str, list[str]] = {}  # by test: sentences for the end of the output
        self._picture_error = ""
        self._shown_kinds: set[Kind] = set()  # of failures, with --no-summary
        self._shown_at_once: dict[str, list[Section]] = {}  # by the node id of a failure: the output below its message
        self._shown_symptoms: set[str] = set()  # of these failures
        self._has_begun = False
        self._progress = progress_line(config)
        self._remote_progress = contextlib.ExitStack()  # shows the time while the workers of xdist run
        self._stored: StoredTrials | None = None  # from the first test on
        self._checklist: Checklist | None = None  # from the first test on, in a run with hunts
        self._file_of_line: Path | None = None  # the test file of the last line, if the cursor is below that line

    @property
    def records(self) -> list[Record]:
        return self._selected.records

    def show(self, line: str, nodeid: str) -> None:
        """Print a line about the test `nodeid`, in a single run only. It is never captured."""
        if get_settings(self.config).trials == 1:
            self._write(self._wrapped(line) if SENTENCE.match(line) else line, nodeid)

    def show_at_once(
        self, failure: Record, symptom: str, seconds: float, get_output: Callable[[], list[Section]]
    ) -> None:
        """In a terminal, print a failure before the lab explains it. Print the output only once for each symptom."""
        is_single_run = get_settings(self.config).trials == 1
        is_new = symptom not in self._shown_symptoms
        if not self._is_terminal or not (is_single_run or is_new):
            return
        self._shown_symptoms.add(symptom)
        # Among several trials, only the hidden run has a journal, which gives each line its time.
        shows_output = is_new and is_single_run and self._prints_sections
        output = get_output() if shows_output and not self.config.getoption("usepdb") else []  # --pdb prints it
        self._shown_at_once[failure.nodeid] = output
        self._show_sections([(title, text.removesuffix("\n")) for title, text in output], failure.nodeid)
        self._show_message(failure, seconds)

    @property
    def _is_terminal(self) -> bool:
        """Whether a person reads the output. In a pipe or a file, each message stays on one line for scripts."""
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        return reporter is not None and bool(reporter.isatty)

    @property
    def _prints_sections(self) -> bool:
        """Whether pytest will print the sections of a failure's report."""
        option = self.config.getoption
        has_reports = not option("no_summary", False) and option("tbstyle", "no") not in ("no", "line")
        return has_reports and option("showcapture", "no") == "all"

    def _wrapped(self, text: str) -> str:
        return "\n".join(wrap(text, terminal_width(self.config))) if self._is_terminal else text

    def _write(self, line: str, nodeid: str, **markup: bool) -> None:
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        if reporter is None:
            return
        pytest_internals.hide_percentage(reporter)  # these lines show the progress, and it looks like a score
        capture = self.config.pluginmanager.getplugin("capturemanager")
        streams = {"stdout": sys.stdout, "stderr": sys.stderr}
        with self._progress.erased(), capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
            if reporter.currentfspath is not self._file_of_line:
                reporter.ensure_newline()
            reporter.write(f"{line}\n", flush=True, **markup)
            # pytest prints a file's name when it differs from `currentfspath`.
            self._file_of_line = reporter.currentfspath = self.config.rootpath / nodeid.partition("::")[0]
        vars(sys).update(streams)  # pytest has put back its own, but a hidden run or a trial may have replaced them

    def pytest_sessionstart(self) -> None:
        """Begin the report of `--report`."""
        folder = report_folder(self.config)
        if folder is None or self.config.option.collectonly:
            return

        s = get_settings(self.config)
        fields = {"solution": s.solution.what, "seed": s.seeds.first, "trials_asked": s.trials, "mode": s.mode}
        try:
            self.report = Report(folder, s.solution.place, **fields, race=s.race_share is not None)
        except ReportError as e:
            raise pytest.UsageError(str(e)) from None

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        if existing_settings(self.config):
            self._selected = SelectedTrials(Selection.of(session.items))
            reporter = self.config.pluginmanager.getplugin("terminalreporter")
            has_several_files = len({trial.file for trial in self._selected.trials}) > 1
            if reporter and has_several_files and get_settings(self.config).trials > 1:
                reporter.showfspath = False  # each round would print each file's name again

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        open_channel(node, self._selections.append)

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self) -> None:
        """Read the settings if there are lab tests, which only the workers of xdist find out."""
        if self._selections and not self._has_begun:
            self._selections[0].count_last_failed(get_settings(self.config))
            self._selected = SelectedTrials(self._selections[0])
            pin_solutions(self.config, self._selections[0].labs(self.config))
            pytest_internals.survive_crashed_workers(self.config)
            if get_settings(self.config).trials > 1 or get_settings(self.config).hunt:
                pytest_internals.distribute_in_order(self.config)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_logstart(self, nodeid: str) -> None:
        """Before the first test, save the seed because the run may be killed, and explain today's names of parts."""
        s = existing_settings(self.config)
        if s is None or self._has_begun:
            return
        self._has_begun = True
        escape_what_output_cannot_hold()  # the controller of xdist has collected nothing
        self._progress.open(self.config)
        self._stored = StoredTrials(store_of(self.config), s, self.config.rootpath, self._selected.trials)
        if self.report and s.seeds.failed and self._selected.trials:
            first = self._selected.trials[0]
            self.report.set_first_seed(s.seeds.for_trial(first).of(first.trial))
        if trial := self._selected.by_nodeid.get(nodeid):
            self._write_note(note_for_other_part(self.config, trial))
        self._begin_checklist(nodeid)
        prints_dots = s.trials != 1 and not s.hunt
        if self.config.pluginmanager.hasplugin("dsession") and not prints_dots:
            self._remote_progress.enter_context(self._progress.showing_time("hunting" if s.hunt else "testing"))

    def _begin_checklist(self, nodeid: str) -> None:
        hunts = [(nodeid, trial) for nodeid, trial in self._selected.selection.trials if trial.is_hunt]
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        if hunts and reporter and WORKER not in self.config.stash:
            self._checklist = Checklist(hunts)
            reporter.showfspath = False
            self._show_new_subjects(nodeid)

    def _show_new_subjects(self, nodeid: str) -> None:
        """With -v, pytest has a line for each item, and the list follows at the end."""
        if self._checklist and self.config.get_verbosity() <= 0:
            for text, colour in self._checklist.new_lines():
                self._write(text, nodeid, **({colour: True} if colour else {}))

    def _show_checklist(self, reporter: pytest.TerminalReporter, lines: Iterable[ChecklistLine]) -> None:
        reporter.write_sep("=", "lab: checklist")
        for text, colour in lines:
            reporter.write_line(self._wrapped(text), **({colour: True} if colour else {}))

    @pytest.hookimpl(wrapper=True, specname="pytest_runtest_logstart")
    def pytest_runtest_logstart_without_progress(self) -> Generator[None]:
        with self._progress.erased():
            return (yield)

    @pytest.hookimpl(wrapper=True, tryfirst=True, specname="pytest_runtest_logreport")
    def pytest_runtest_logreport_without_progress(self) -> Generator[None]:
        with self._progress.erased():
            return (yield)

    def _write_note(self, note: str | None) -> None:
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        if reporter and note:
            reporter.write_line(self._wrapped(note), yellow=True)

    @pytest.hookimpl(wrapper=True, specname="pytest_runtest_logreport")
    def pytest_runtest_logreport_to_checklist(self, report: pytest.TestReport) -> Generator[None]:
        yield
        if self._checklist:
            self._checklist.add(report)
            if report.when == "teardown":  # after the lines of the item itself
                self._show_new_subjects(report.nodeid)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> Generator[None]:
        """Count a trial and complete its failure's text before other plugins see the report. Then show the trial."""
        if report.when == "call" or not report.passed:
            self._selected.settle(report.nodeid)
        has_crashed = report.failed and report.when not in ("setup", "call", "teardown")  # a worker of xdist
        if has_crashed and report.nodeid in self._selected.by_nodeid:
            self._complete_crash(report)
        record: Record | None = getattr(report, "lab", None)
        if record is None:
            if report.when == "teardown" and self.config.getoption("dist", "no") != "each":
                self._report_pass(report.nodeid)
            return (yield)
        is_news = self._selected.is_news(record)
        if is_news:
            self._count(report, record)
        if report.failed:
            self._failure_texts.move_advice_into_text(report)
        yield
        if is_news:
            self._show_trial(report, record)

    def _complete_crash(self, report: pytest.TestReport) -> None:
        """Give a record to the report of a worker that has ended. Its test may have failed before that."""
        add_substitute_record(self.config, report, self._selected.by_nodeid[report.nodeid])
        for earlier in unexplained_reports(self.config):
            if earlier.nodeid == report.nodeid and earlier.lab.cause != "load":
                report.lab = earlier.lab  # type: ignore[attr-defined]
                report.longrepr = f"{earlier.longrepr}\nafterwards, {report.longrepr}"

    def _count(self, report: pytest.TestReport, record: Record) -> None:
        """Keep a trial's record, and add it to the files of `--report`.

        A pass has to wait, because the teardown may fail, or with `--dist each` the same trial in another worker.
        """
        self._undecided.pop(report.nodeid, None)
        if self.report and record.passed:
            self._undecided[report.nodeid] = report
        elif self.report:
            record = self.report.add(self._about_own_run(report, record), record)
        self._selected.add(record)
        self._picture_error = self._picture_error or details_of(report).picture_error
        if notes := details_of(report).notes:
            self._last_notes[record.test] = list(notes)
        if self._stored and (trial := self._selected.by_nodeid.get(report.nodeid)):
            if note := self._stored.note_on_pass(trial, record):
                self._last_notes.setdefault(record.test, []).append(note)
            self._stored.add(trial, record)

    def _about_own_run(self, report: pytest.TestReport, record: Record) -> pytest.TestReport:
        """Return the report for a trial's log, which lies beside the journal and the picture of the same trial."""
        if record.similar is None:
            return report
        own = copy.copy(report)
        explanation = explanation_of(record.with_similar(None), terminal_width(self.config))
        own.sections = [*filterfalse(is_explanation, report.sections), *explanation]
        return own

    def _report_pass(self, nodeid: str) -> None:
        report = self._undecided.pop(nodeid, None)
        if self.report and report:
            self.report.add(report, report.lab)

    def _show_trial(self, report: pytest.TestReport, record: Record) -> None:
        """Print the lines of a single run. With --no-summary, also print the first failed trial of each kind."""
        if hasattr(report, "node"):  # from a worker of xdist
            for line in record.lines:
                self.show(line, report.nodeid)
        watched = details_of(report).watched
        if watched and not (report.failed and self._prints_sections):
            self._show_sections(list(watched), report.nodeid)
        if not report.failed:
            return
        no_summary = self.config.getoption("no_summary", False)
        is_first_without_summary = no_summary and record.kind not in self._shown_kinds
        if get_settings(self.config).trials > 1 and not is_first_without_summary:
            return
        trial = self._selected.by_nodeid.get(report.nodeid)
        if trial and trial.is_hunt and not no_summary:  # it has announced its failure, and the checklist has it
            return
        self._shown_kinds.add(record.kind)
        if report.nodeid not in self._shown_at_once:
            self._show_message(record, report.duration)
        if no_summary:  # no report follows, and editors show each test's lines apart from the others
            sections = explanation_of(record, terminal_width(self.config), with_all_facts=is_verbose(self.config))
            self._show_sections(sections, report.nodeid)

    def _show_message(self, failure: Record, seconds: float) -> None:
        self._write(f"--- FAIL: {failure.test} ({seconds:.2f}s)", failure.nodeid, red=True)
        self._write(self._wrapped(f"    {failure.message}"), failure.nodeid)

    def _show_sections(self, sections: list[Section], nodeid: str) -> None:
        for title, text in self._formatted(sections):
            self._write(f"{f' {title} ':-^{terminal_width(self.config)}}\n{text}", nodeid)

    def _formatted(self, sections: list[Section]) -> list[Section]:
        """Wrap and colour the sections of a report, as far as the output allows it."""
        if self._is_terminal:
            sections = wrap_sections(sections, terminal_width(self.config))
        reporter = self.config.pluginmanager.getplugin("terminalreporter")
        if not (reporter and reporter.hasmarkup):
            return sections
        return [
            (title, colour_code(text, self.config) if is_explanation((title, text)) else text)
            for title, text in colour_columns(sections)
        ]

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        """Report the failures whose explanation the user has interrupted, with Ctrl-C or by quitting a debugger."""
        note = "the run ended before the lab had explained the failure"
        if excinfo.errisinstance(pytest.exit.Exception):
            note += ". For the whole report, leave the debugger with c, and not with q"
        for report in unexplained_reports(self.config):
            if not self._selected.is_settled(report.nodeid):
                self.config.hook.pytest_runtest_logreport(report=report)
                self._last_notes[report.lab.test] = [note]

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        self._remote_progress.close()
        for nodeid in list(self._undecided):
            self._report_pass(nodeid)
        if not (self.records or session.testscollected):  # also if pytest has refused a marker such as 3C
            self._explain_empty_selection(session.exitstatus)

    def _explain_empty_selection(self, exitstatus: int) -> None:
        has_settings = existing_settings(self.config) is not None
        if not (has_settings or self.config.rootpath == HOME):
            return
        note = note_for_empty_selection(self.config)
        if note is None and has_settings and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            note = "\n".join(explain_empty_selection(self.config))
        self._write_note(note)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_terminal_summary(self, exitstatus: int) -> Generator[None]:
        """Shorten pytest's list of failures, and add the lab's summary below it. It ends with the first failure."""
        reporter, s = self.config.pluginmanager.getplugin("terminalreporter"), existing_settings(self.config)
        if reporter is None:
            return (yield)
        if self._file_of_line is not None and reporter.currentfspath is self._file_of_line:
            reporter.currentfspath = None  # the cursor is at the beginning of a line already
        interrupted = load_interrupted(self.config)
        first = None if reporter.no_summary else self._first_failure(reporter)  # `_show_trial` has explained it
        has_passed = s is not None and exitstatus == pytest.ExitCode.OK and not reporter.no_summary
        warned = self._first_with_warning(reporter) if has_passed else None
        last_lines = self._last_lines(s, first or warned, interrupted) if s else []
        screen = self._fit(first.lab, details_of(first).whole_message, last_lines) if first else None
        with contextlib.ExitStack() as changed_reports:
            if self.config.option.showcapture == "all":  # otherwise pytest prints only the text of a failure
                changed_reports.enter_context(self._failure_texts.advice_in_sections())
            if s and self.records:
                shown = changed_reports.enter_context(_one_report_of_each_mistake(reporter, s, self._selected))
                if first and screen:
                    rest = screen.rest(with_all_facts=is_verbose(self.config))
                    first.sections = [*filterfalse(is_explanation, first.sections), *rest]
                self._format_reports(reporter, shown, first)
            yield
        if warned:  # pytest shows only the output of failures
            self._write_sections(reporter, [section for section in warned.sections if self._is_shown(section)])
        if self.records:
            self._write_note(note_for_missing_lab_tests(self.config, (record.test for record in self.records)))
        if self.records and all(record.passed for record in self.records):
            if exitstatus == pytest.ExitCode.OK:  # and not after Ctrl-C
                self._write_note(note_about_check(self.config))
            if s and s.columns and not s.watch:
                self._write_note("lab: --columns shows only failed tests. For one that passes, use --picture")
        if s:
            self._write_note("\n".join(notes_on_run(self.config, self._selected.selection)))
            if self._is_terminal and exitstatus == pytest.ExitCode.OK:  # a failure has better advice
                self._write_note(note_about_cores(self.config, self.records))
        if self._checklist and (self._checklist.has_problem or self.config.get_verbosity() > 0):
            self._show_checklist(reporter, self._checklist.lines(is_verbose=self.config.get_verbosity() > 0))
        if s and s.trials > 1 and self.records:
            self._show_table(reporter, s)
        has_finished = exitstatus != pytest.ExitCode.INTERRUPTED  # otherwise an empty list would prove nothing
        has_inspection_result = self.records and (has_finished or any(record.findings for record in self.records))
        if s and s.inspect and has_inspection_result:
            reporter.write_sep("=", INSPECTION_TITLE)
            lines = inspection_lines(sorted(self.records, key=self._selected.place_of), terminal_width(self.config))
            reporter.write_line(colour_code(self._wrapped("\n".join(lines)), self.config))
        self._write_note("\n".join(unchecked_lines(self.records)))
        for words, records in counts_for_last_line(self.records).items():
            pytest_internals.count_in_last_line(reporter, words, records)
        if first and screen:
            self._show_screen(reporter, f"lab: first failure, {first.lab.test}", screen, red=True)
        elif warned and not warned.lab.findings:  # the wrong steps have their list above
            self._show_first_warning(reporter, warned, last_lines)
        for trial in interrupted:
            reporter.write_sep("=", f"lab: {trial.test}, seed {trial.seed}, until Ctrl-C")
            self._write_sections(reporter, trial.sections)
        for line in last_lines:
            reporter.write_line(line)

    def _last_lines(
        self, s: Settings, reported: pytest.TestReport | None, interrupted: list[InterruptedTrial]
    ) -> list[str]:
        """Return the rows below the last report, which is that of `reported`."""
        notes = list(dict.fromkeys(note for of_test in self._last_notes.values() for note in of_test))
        notes += self._checklist.notes() if self._checklist else ()
        if reported and reported.failed and (note_on_test := details_of(reported).note_on_test):
            notes.append(note_on_test)
        if reported and self._prints_sections and (note_on_output := details_of(reported).note_on_output):
            notes.append(note_on_output)
        lines = [f"lab: {note}" for note in notes]
        if note := note_for_edits():
            lines.append(note)
        rows = [row for line in lines for row in self._wrapped(line).splitlines()]

        pictures = [trial.picture for trial in interrupted]
        if reported:
            pictures.append(reported.lab.picture)
        pictures += [r.picture for r in sorted(self.records, key=lambda r: (r.passed, self._selected.place_of(r)))]
        has_own_note = s.hunt and not any(pictures) and not self._picture_error
        if s.picture and pictures and not has_own_note:
            rows.append(self._open_picture(pictures))
        return rows

    def _first_with_warning(self, reporter: pytest.TerminalReporter) -> pytest.TestReport | None:
        """Return the passed trial that the last screen is about: for its wrong step, broken rule or warning."""
        reports = [report for report in reporter.stats.get("passed", []) if hasattr(report, "lab")]
        reports.sort(key=lambda report: self._selected.place_of(report.lab))
        candidates = [report for report in reports if report.lab.findings]
        candidates += [report for report in reports if details_of(report).broken_rule]
        if get_settings(self.config).trials == 1:  # a table has its own list of warnings
            candidates += [report for report in reports if report.lab.printed_findings]
        return candidates[0] if candidates else None

    def _is_shown(self, captured: Section) -> bool:
        """Whether the terminal shows a section of the output of a trial that has passed."""
        title, _ = captured
        return self._prints_sections and title.endswith(" call")

    def _show_first_warning(
        self, reporter: pytest.TerminalReporter, report: pytest.TestReport, lines_below: list[str]
    ) -> None:
        title = f"lab: first warning, {report.lab.test}"
        if as_failure := details_of(report).broken_rule:
            self._show_screen(reporter, title, self._fit(as_failure, as_failure.message, lines_below), yellow=True)
        else:
            reporter.write_sep("=", title)
            reporter.write_line(self._wrapped("\n".join(first_warning(report.lab))), yellow=True)

    def _show_screen(self, reporter: pytest.TerminalReporter, title: str, screen: Screen, **colour: bool) -> None:
        self._write_sections(reporter, list(screen.above))
        reporter.write_sep("=", title)
        for line in screen.message:
            reporter.write_line(line, bold=True, **colour)
        self._write_sections(reporter, screen.sections)

    def _write_sections(self, reporter: pytest.TerminalReporter, sections: list[Section]) -> None:
        for title, text in self._formatted(sections):
            reporter.write_sep("-", title)
            reporter.write_line(text)

    def _first_failure(self, reporter: pytest.TerminalReporter) -> pytest.TestReport | None:
        """Return the first failed trial in the order of collection, or None with --tb=no.

        A trial that the machine was too busy to judge says nothing about the solution, so the others come first.
        """
        reports = [*reporter.stats.get("failed", []), *reporter.stats.get("error", [])]
        return min(
            (report for report in reports if hasattr(report, "lab") and self.config.option.tbstyle != "no"),
            key=lambda report: (report.lab.cause == "load", self._selected.place_of(report.lab)),
            default=None,
        )

    def _fit(self, record: Record, whole_message: str, lines_below: list[str]) -> Screen:
        width = terminal_width(self.config)
        height = shutil.get_terminal_size().lines - ROWS_BELOW - count_rows(lines_below, width)
        height -= ROWS_OF_STOP if self.config.option.maxfail else 0
        screen = fit_failure(record, whole_message or record.message, width, height)
        return screen if get_settings(self.config).picture else with_next_step(screen, record)

    def _format_reports(
        self, reporter: pytest.TerminalReporter, shown: list[pytest.TestReport], first: pytest.TestReport | None
    ) -> None:
        """Wrap and colour the reports and warnings of lab tests that pytest is about to print.

        A terminal has shown each message when its test failed. The second time is in the failure's report, or for the
        `first` failure on the last screen.
        """
        width = terminal_width(self.config)
        for report in shown:
            if hasattr(report, "lab"):
                sections = without_shown_rows(report.sections, self._shown_at_once.get(report.nodeid, []))
                report.sections = self._formatted(sections)
                if self._is_terminal and self._prints_sections:
                    report.longrepr = without_message(report.longrepr, report.lab.message if report is first else "")
                if self._is_terminal:
                    report.longrepr = wrap_traceback(report.longrepr, width)
        for warning in reporter.stats.get("warnings", []):
            if self._is_terminal and warning.nodeid in self._selected.by_nodeid:
                warning.message = "\n".join(wrap(warning.message, width - 2))  # pytest indents it

    def _show_table(self, reporter: pytest.TerminalReporter, s: Settings) -> None:
        """Print the table of trials, the trials that have not run, and all failures."""
        from labrpc.harness.wording import counted  # not above: every project loads this module

        seeds = {record.seed for record in self.records}
        reporter.write_sep("=", f"lab: {counted(len(seeds), 'trial')}, {list_seeds(seeds)}")
        missing = self._selected.describe_missing(s.seeds)
        in_order = sorted(self.records, key=self._selected.place_of)
        table = trials_table(in_order, terminal_width(self.config) if self._is_terminal else None)
        for line in [*table, *missing, "", *repeat_lines(in_order)]:
            reporter.write_line(self._wrapped(line))

    def _open_picture(self, pictures: list[str | None]) -> str:
        """Open the first picture that exists, and return a line with its path."""
        name = next(filter(None, pictures), None)
        if name is None:
            return f"no picture: {self._picture_error or 'no test has created its servers'}"
        picture = ((report_folder(self.config) or Path()) / name).resolve()
        opened = _has_display() and webbrowser.open(picture.as_uri())
        return f"picture: {picture}{'' if opened else ' (no browser found: open this file in one)'}"


@contextlib.contextmanager
def _one_report_of_each_mistake(
    reporter: pytest.TerminalReporter, s: Settings, selected: SelectedTrials
) -> Iterator[list[pytest.TestReport]]:
    """Let pytest print a full report only for the first failure of each mistake, and yield these reports."""
    failed = reporter.stats.get("failed", [])
    in_order = sorted(failed, key=lambda report: selected.place_of(getattr(report, "lab", None)))
    shown = in_order if s.watch else _first_of_each_mistake(in_order)  # only a report shows the watched fields
    for report in failed:
        if report not in shown:
            pytest_internals.show_in_summary_only(report)
    if failed and reporter.isatty:
        reporter.stats["failed"] = shown
    elif failed and s.trials > 1:  # a script may read the short summary, so each failed test keeps a line
        reporter.stats["failed"] = _with_each_test(shown, in_order)
    yield shown
    if failed:
        reporter.stats["failed"] = failed


def _with_each_test(shown: list[pytest.TestReport], failed: list[pytest.TestReport]) -> list[pytest.TestReport]:
    """Add the first failure of each lab test that has no report in `shown`."""
    of_test: dict[str, pytest.TestReport] = {}
    for report in (*shown, *failed):
        if hasattr(report, "lab"):
            of_test.setdefault(report.lab.test, report)
    return [*shown, *(report for report in of_test.values() if report not in shown)]


def _first_of_each_mistake(failed: list[pytest.TestReport]) -> list[pytest.TestReport]:
    """Return the reports to print in full. Each names the other tests that likely failed for the same reason."""
    mistakes = failures_by_mistake(report.lab for report in failed if hasattr(report, "lab"))
    first_of = {id(record): id(records[0]) for records in mistakes for record in records}
    groups: dict[int, list[pytest.TestReport]] = {}
    for report in failed:
        groups.setdefault(first_of[id(report.lab)] if hasattr(report, "lab") else id(report), []).append(report)
    for first, *others in groups.values():
        if names := dict.fromkeys(report.lab.test for report in others if report.lab.test != first.lab.test):
            text = f"also in {', '.join(names)}; for a full report, run one alone with the same --seed"
            first.sections = [*first.sections, (SAME_MISTAKE, text)]
    return [reports[0] for reports in groups.values()]


def _has_display() -> bool:
    """Whether a graphical browser can open. Without a display, `webbrowser` would start one in the terminal."""
    names = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")
    return sys.platform in ("win32", "darwin") or any(map(os.environ.get, names))
