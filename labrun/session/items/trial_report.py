"""Report a finished trial: write its journal and picture, and complete pytest's report.

This happens in the process that ran the trial. With xdist, only pytest's report reaches the controlling process,
with the record and the terminal's details in it.
"""

from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

import pytest

from labrpc.harness.failures import STALLS
from labrpc.harness.wording import counted, joined
from labrun.installation.lab_files import has_references
from labrun.record import Cause, Record, facts_of, message_of
from labrun.report.sections import Section, code_of, explanation_of, is_explanation
from labrun.report.sentences import short_paths, split_message, wrap
from labrun.run.tools import tools_of
from labrun.run.trial_result import RaceFound, TrialResult
from labrun.run.watchers.rule_check import PaperBroken
from labrun.session.command_line import shell
from labrun.session.command_line.handout import is_optional, read_policy
from labrun.session.command_line.settings import Settings, is_verbose, picture_folder, report_folder, terminal_width
from labrun.session.debugging.captured_output import CAPTURED, prepare_output
from labrun.session.items.shared_folder import InterruptedTrial
from labrun.session.terminal.terminal_details import TerminalDetails
from labrun.solution.locate import SolutionError
from labrun.solution.pinned_files import digest_of
from labrun.solution.shared_state import shared
from labwatch import Journal
from labwatch.findings.finding import Broken
from labwatch.journal import Printed
from labwatch.stacks.thread_report import list_blocked
from labwatch.views.trial_log import shorten_log
from labwatch.wording import shown
lazy from labrun.explain.sanitizing import sanitize_facts
lazy from labwatch.picture import page_of_trial, write
lazy from labwatch.views.narrator import Narrator
lazy from labwatch.views.text_timeline import AlarmRow, columns, painted
lazy from labwatch.views.watched_fields import Watch

COLUMNS = "what happened"  # the title of the section that --columns adds
WATCHED = "watched fields"  # the title of the section that --watch adds
SCENARIO = "save this as test_scenario.py"  # begins the title of the section that a hunt adds
MAX_RACES = 10  # described in full
MAX_COLUMNS_LINES = 60  # the last lines of --columns
HANGS: frozenset[Cause] = frozenset({"deadlock", "spin", "timeout"})
WAITS_IN_VAIN: frozenset[Cause] = frozenset({"lab", "duty"})  # with one of the kinds in STALLS
ONLY_HARNESS = "All traceback entries are hidden"  # as pytest says
PICTURE_WIDTH = 72  # characters of an excerpt
COLUMN_WIDTH = 40  # characters for each server in a text file


class TrialReport:
    """The report of a trial that has ended.

    `error` is what the item has raised. Only in a hunt does it differ from the error of the `result`.
    """

    def __init__(
        self,
        config: pytest.Config,
        settings: Settings,
        result: TrialResult,
        record: Record,
        error: BaseException | None,
    ) -> None:
        self._config = config
        self._settings = settings
        self._is_verbose = is_verbose(config)
        self._record = record
        self._error = error
        self._error_of_trial = error if result.error is None else result.error
        self._failed_at = result.failed_at if error is not None else None
        self._moment_of = result.moment_of
        self._trial = result.trial
        self._result = result
        self._journal = result.journal  # None if the test created no servers, or after many similar failures
        self._recording = result.recording  # None if the changes of fields were not recorded
        self._lab = result.settings.lab
        self._races = result.seen.races
        self._solutions = result.settings.solutions
        self._rules = result.rules if error is None else result.checked_rules
        self._journal_error = ""  # why the journal's file is missing
        self._picture_error = ""  # why the picture is missing

    def complete(self, report: pytest.TestReport, problem: Record | None) -> TerminalDetails:
        """Write the trial's files, and add its record to pytest's report, with sections that explain a failure.

        `problem` is about the failure, or about the wrong step, broken rule or warning that the terminal may show.
        Return what the terminal needs beyond the record.
        """
        note_on_output = ""
        if problem is None:
            report.sections = prepare_output(report.sections, None, None)
        else:
            is_own_run = (problem.similar or problem).mode == self._record.mode
            moment = self._moment_of(problem.first_excerpt if is_own_run else None)
            report.sections = prepare_output(report.sections, self._journal, moment)
            note_on_output = self._note_on_output(report.sections, is_own_run=is_own_run)
        if self._journal is not None and (report.failed or self._settings.picture):
            self._write_files(self._journal)
        if report.failed:
            if isinstance(self._error, (RaceFound, PaperBroken, SolutionError)):
                report.longrepr = str(self._error)  # the traceback contains only lines of the harness
            elif ONLY_HARNESS in report.longreprtext and self._error and not self._error.__cause__:
                report.longrepr = f"{type(self._error).__name__}: {self._error}"
            report.sections = [(title, text) for title, text in self._sections(report.sections) if text]
        report.lab = self._record  # type: ignore[attr-defined]
        return TerminalDetails(
            whole_message=self._whole_message() if report.failed else "",
            note_on_output=note_on_output,
            note_on_test=self._note_on_test() if report.failed else "",
            picture_error=self._picture_error,
            watched=tuple(self._watched_sections(failed=report.failed)) if self._settings.watch else (),
        )

    def _whole_message(self) -> str:
        if self._error_of_trial is None:
            return self._record.message
        return whole_message(self._error_of_trial, self._record.message)

    def _note_on_test(self) -> str:
        if is_optional(self._record.test, self._lab, read_policy()):
            return f"{self._record.test} is an optional challenge, and gives no points"
        return ""

    def _note_on_output(self, captured_output: Sequence[Section], *, is_own_run: bool) -> str:
        """Return a sentence about the output that the user has asked for, and that the last screen has no room for.

        Unless it `is_own_run`, that screen describes a similar trial in virtual time.
        """
        things = []
        has_printed = self._journal is not None and any(type(event) is Printed for event in self._journal.events)
        if has_printed and not is_own_run:
            return "your prints above are from real threads; for those of this report, run its command"
        if has_printed and self._config.getoption("capture", "no") == "no":
            things.append("your prints (without -s, they get their times)")
        elif captured_output:
            things.append("your prints with their times" if has_printed else "your log")
        if self._watched_fields:
            things.append(f"the {WATCHED}")
        return f"scroll up for {joined(things)}" if things else ""

    def after_ctrl_c(self) -> InterruptedTrial:
        """Write the picture of a trial that the user has interrupted, and return what the terminal shows of it."""
        if self._journal is not None and self._settings.picture:
            self._write_picture(self._journal)
        sections = [
            (WATCHED, self._watched_fields),
            (COLUMNS, self._columns()),
            ("no picture", self._picture_error),
            *explanation_of(self._record, terminal_width(self._config)),
        ]
        return InterruptedTrial(
            self._record.test, self._record.seed, [s for s in sections if s[1]], self._record.picture
        )

    def _write_files(self, journal: Journal) -> None:
        """Write the journal of a failure with --report, and the picture with --report or --picture.

        An error must not end the run. The report names it.
        """
        folder = report_folder(self._config)
        reported = folder is not None and not self._record.passed
        if folder and reported:
            try:
                self._record = self._record.changed(journal=self._write_journal(journal, folder))
            except Exception as e:
                self._journal_error = _describe_error(e)
        if reported or self._settings.picture:
            self._write_picture(journal)

    def _write_picture(self, journal: Journal) -> None:
        def as_in_report(number: str) -> str:
            return sanitize_facts([number], journal)[0]

        folder, name = report_folder(self._config), f"{self._record.file_name}.html"
        try:
            path = (folder / "pictures" if folder else picture_folder(self._config)) / name
            recording = self._result.as_pictured.recording
            write(path, page_of_trial(journal, self._header, recording, self._narrator, as_in_report))
            self._record = self._record.changed(picture=f"pictures/{name}" if folder else str(path))
        except Exception as e:
            self._picture_error = _describe_error(e)

    def _write_journal(self, journal: Journal, folder: Path) -> str:
        """Write the journal as JSON, and as text with columns. Return the name of the first file."""
        record = self._record
        name = f"logs/{record.file_name}.jsonl"
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        journal.write(path, **self._header)
        lines = [
            f"{record.test}, seed {record.seed}: {record.message}",
            *record.failure.facts,
            f"repeat with: {record.repeat}",
            "",
            *columns(
                journal, width=10 + (record.servers or 3) * COLUMN_WIDTH, marks=self._marks, narrator=self._narrator
            ),
        ]
        path.with_suffix(".txt").write_text("".join(f"{line}\n" for line in lines), "utf-8", "backslashreplace")
        return name

    @property
    def _narrator(self) -> type[Narrator[Any]]:
        return tools_of(self._lab).narrator()

    @cached_property
    def _header(self) -> dict[str, Any]:
        """The fields that describe the trial in its journal (schema: labwatch.journal)."""
        if self._trial is None:
            return self._common_header
        of_lab = tools_of(self._lab).for_picture(self._result.as_pictured.model)
        return self._common_header | self._trial.evidence() | of_lab

    @cached_property
    def _common_header(self) -> dict[str, Any]:
        """The fields that all labs have."""
        record = self._record
        settings = self._result.settings
        origin = self._journal.origin if self._journal else 0.0
        solution = self._solutions.base
        try:
            digest = digest_of(solution.place)
        except OSError:  # a file can no longer be read
            digest = ""
        return {
            "test": record.test,
            "seed": record.seed,
            "mode": record.mode,
            "protocol": self._narrator.protocol,
            "solution": solution.what,
            "digest": digest,
            "cause": record.cause,
            "message": record.message,
            "facts": facts_of(self._error) if self._error is not None else "",
            "interrupted": isinstance(self._error, KeyboardInterrupt),
            "recorded_facts": record.failure.facts,
            "causes": record.causes,
            "title": split_message(record.message, record.message)[0],
            "excerpts": code_of(record.with_similar(None), PICTURE_WIDTH),
            "cause_period": record.failure.period or record.cause_period,
            "first_cause": self._first_cause(),
            "needed_stalls": self._needed_stalls(),
            "scenario": settings.is_scenario or settings.body is not None,
            "repeat": record.repeat,
            "broken": [
                {"rule": broken.rule, "message": broken.message, "t": broken.time, "events": broken.events}
                for broken in map(Broken.of, self._rules.broken if self._rules else [])
            ],
            "races": [
                {"summary": race.summary, "owner": race.owner, "t": race.time - origin, "report": str(race)}
                for race in self._races[:MAX_RACES]
            ],
        }

    def _first_cause(self) -> dict[str, Any] | None:
        cause = next((finding for finding in self._record.found_by("diagnosis") if finding.kind), None)
        return {"servers": cause.servers, "period": cause.period} if cause and cause.period else None

    def _needed_stalls(self) -> list[str]:
        result = self._result
        if not (result.needs_stalls and result.stalls):
            return []
        return sorted(result.stalls.places.difference(result.needless_stalls))

    @property
    def _marks(self) -> list[AlarmRow]:
        """The broken rules and data races, for the columns."""
        return [
            *(AlarmRow(broken["t"], "PAPER", broken["message"]) for broken in self._common_header["broken"]),
            *(AlarmRow(race["t"], "RACE", race["summary"]) for race in self._common_header["races"]),
        ]

    def _sections(self, captured_output: Sequence[Section]) -> list[Section]:
        """The sections of a failure's report, in the order in which pytest prints them. Some may be empty."""
        record = self._record
        picture = (report_folder(self._config) or Path()) / record.picture if record.picture else ""
        shared_state = shared(self._solutions.base, only_used=not self._settings.isolate)
        run_scenario = shell.join(["pytest", "test_scenario.py", *self._settings.repeatable])
        story = "the steps of this run" if self._result.difference else f"{SCENARIO}, and run: {run_scenario}"
        return [
            (story, record.story),  # only after a hunt
            ("the test so far", "\n".join(self._events())),
            ("no journal", self._journal_error),
            ("the paper's rules", "\n".join(self._rule_lines())),
            ("data races", self._describe_races()),
            (WATCHED, self._watched_fields),
            (COLUMNS, self._columns()),
            *captured_output,
            ("state that servers share without --isolate", "\n".join(shared_state)),
            ("picture", str(picture)),
            ("no picture", self._picture_error),
            ("which half?", self._which_half_advice()),
            *explanation_of(record, terminal_width(self._config), with_all_facts=self._is_verbose),
        ]

    def _events(self) -> list[str]:
        """Return the trial's log until it failed, and the threads that bear on the failure."""
        events = self._trial.events if self._trial else []
        end = next((n for n, line in enumerate(events, 1) if line.kind == "end"), len(events))
        steps = events[:end]
        if self._record.cause in ("paper", "race") and self._failed_at is not None:  # the test has gone on
            steps = [line for line in steps if line.seconds <= self._failed_at]
        log: list[str] = [*steps] if self._settings.columns else shorten_log(steps)
        threads = self._threads([line for line in events[end:] if line.kind == "thread"])
        return [*log, "the threads at the end:", *threads] if threads else log

    def _threads(self, all_threads: list[str]) -> list[str]:
        """Return the threads that block each other, if the test has waited in vain. -v shows `all_threads`."""
        summaries = self._trial.thread_summaries if self._trial else ()
        blocked = list_blocked(summaries)
        is_hang = self._record.cause in HANGS
        if self._is_verbose:
            return all_threads if is_hang or blocked else []
        has_stalled = self._record.cause in WAITS_IN_VAIN and self._record.failure_kind in STALLS
        if blocked and (is_hang or has_stalled):
            return list(map(short_paths, blocked))
        if is_hang and summaries and not self._record.causes:
            return [f"    {counted(len(summaries), 'thread')}; -v lists them"]
        return []

    def _rule_lines(self) -> list[str]:
        """Return the broken rules of the paper, except for those that a likely cause explains."""
        record, rules = self._record, self._rules
        if rules is None:
            return []
        has_findings = rules.broken or rules.warnings
        if not has_findings and self._settings.paper != "fail":
            return []
        return [*rules.lines(() if record.similar else record.found_by("diagnosis")), *rules.unchecked]

    def _which_half_advice(self) -> str:
        """Mention --which-half if several pieces of the solution are the user's own."""
        s, own = self._settings, self._solutions.own
        if len(own) < 2 or s.which_half:  # there is nothing to compare, or the run has done so
            return ""
        can_compare = not s.hunt and not s.isolate and has_references()
        if not can_compare:
            return ""
        pieces = joined((f"the {piece.name}" for piece in own), "or")
        return f"add --which-half to learn whether {pieces} makes the difference"

    def _describe_races(self) -> str:
        reports = [str(race) for race in self._races[:MAX_RACES]]
        if len(self._races) > MAX_RACES:
            reports.append(f"and {len(self._races) - MAX_RACES} more, perhaps with the same cause")
        return "\n\n".join(reports)

    @cached_property
    def _watch(self) -> Watch | None:
        if not (self._settings.watch and self._recording):
            return None

        return Watch(self._recording, self._settings.watch)

    @cached_property
    def _watched_fields(self) -> str:
        """The changes of the fields that --watch names, and advice if a name is unknown."""
        return "\n".join(map(shown, [*self._watch.lines(), *self._watch.problems()])) if self._watch else ""

    def _watched_sections(self, *, failed: bool) -> list[Section]:
        """Return the output of --watch for a trial without a failure's report: the list of changes, or the columns."""
        if self._watch is None:
            return []
        if self._settings.columns and not failed:
            problems = "\n".join(map(shown, self._watch.problems()))
            sections = [(COLUMNS, self._columns(last=None)), (WATCHED, problems)]
        else:
            sections = [(WATCHED, self._watched_fields)]
        return [(title, text) for title, text in sections if text]

    def _columns(self, last: int | None = MAX_COLUMNS_LINES) -> str:
        """The last lines of the journal as text with one column for each server, for --columns."""
        if self._journal is None or not self._settings.columns:
            return ""

        width = terminal_width(self._config)
        changes = self._watch.changes if self._watch else ()
        try:
            return "\n".join(
                columns(
                    self._journal, width=width, last=last, marks=self._marks, changes=changes, narrator=self._narrator
                )
            )
        except Exception as e:
            return _describe_error(e)


def whole_message(error: BaseException, message: str = "") -> str:
    """A failure's message with the details that its record omits, such as the servers' terms or the threads."""
    message = message or message_of(error)
    text = facts_of(error)
    return text if text.startswith(message.removesuffix("\n")) else "\n".join([message, *text.split("\n")[1:]])


def colour_columns(sections: Sequence[Section]) -> list[Section]:
    """Add colours for a terminal to the section of --columns."""
    return [
        (title, "\n".join(map(painted, text.split("\n"))) if title == COLUMNS else text) for title, text in sections
    ]


def wrap_sections(sections: Sequence[Section], width: int) -> list[Section]:
    """Wrap the lab's sentences for a terminal. Code, columns and the solution's output keep their lines."""
    return [
        (title, text)
        if title.startswith((SCENARIO, COLUMNS, CAPTURED, "picture"))
        else (title, "\n".join(wrap(text, width, "  " if is_explanation((title, text)) else None)))
        for title, text in sections
    ]


def _describe_error(e: Exception) -> str:
    if isinstance(e, OSError):
        return f"cannot write the file: {e}"
    return f"internal error; please report it: {e!r}"
