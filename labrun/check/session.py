"""The pytest plugin of --check. pytest selects the tests as usual, and the check runs in their place."""

import contextlib
import errno
import math
import shlex
import shutil
import tempfile
import time
from collections.abc import Mapping, Sequence
from itertools import pairwise
from pathlib import Path

import pytest

from labrun.check.checks import HUNT, checks_for
from labrun.check.jobs import Job, RunningJob
from labrun.check.junit import junit_reports
from labrun.check.live_view import LiveView
from labrun.check.queue import ItemMaker
from labrun.check.results import Results
from labrun.check.runner import Runner
from labrun.check.screen import CheckSummary
from labrun.check.selection import SelectedTests, lab_of_item
from labrun.check.used_files import UsedFiles
from labrun.check.workers import WorkerPool
from labrun.installation import pytest_internals
from labrun.installation.cores import usable_cores
from labrun.installation.labs import LABS
from labrun.report.code_rows import colour_code
from labrun.report.sections import FULL_HEIGHT
from labrun.session.command_line.collection import is_named, unstarted_labs
from labrun.session.command_line.handout import is_optional, read_policy
from labrun.session.command_line.options import get_option
from labrun.session.command_line.pytest_settings import project_words, settings_in
from labrun.session.command_line.seeds import begin_run
from labrun.session.command_line.settings import get_settings, terminal_width
from labrun.session.hunts.checklist import ChecklistLine
from labrun.session.items.identities import TRIAL, WITHOUT_FIXTURE, Selection
from labrun.session.result_store import store_of
from labrun.solution.dismissals import dismissals_in
from labrun.solution.stateless_modules import may_keep_state
from labwatch.wording import listed

SECONDS_BETWEEN_LINES = 0.25  # of progress
ROWS_BELOW = 4  # of a report: the verdict, a note and the prompt
PREPARED_WORKERS = 2  # for the first scenarios and the first test
MIN_HEIGHT = 20  # rows of a report


class CheckSession:
    """Runs --check. Create it before pytest chooses its paths, and before xdist starts its workers."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._policy = read_policy()
        self._paths = list(config.args) if config.args_source is config.ArgsSource.ARGS else []
        self._selection = [*self._paths, *_words("-m", config.option.markexpr), *_words("-k", config.option.keyword)]
        self._cores = getattr(config.option, "numprocesses", None) or usable_cores()
        self._screen: CheckSummary | None = None
        self._is_disk_full = False
        self._workers = WorkerPool(prefers_real_threads=self._policy is not None and self._policy.mode == "real")
        config.add_cleanup(self._workers.close)
        with contextlib.suppress(OSError):  # the check says so when it needs a worker
            self._workers.prepare(min(self._cores, PREPARED_WORKERS))
        self._began = time.monotonic()
        self._shown_at = 0.0  # the time of the line of progress, while it is there
        config.option.dist, config.option.tx = "no", []

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        if session.testsfailed:
            raise session.Interrupted("--check has not begun, because a file of tests cannot be collected")
        if self._config.option.collectonly or not session.items:
            return None
        items = [item for item in session.items if TRIAL in item.stash]
        others = Selection.of(session.items).others
        if not items:
            raise pytest.UsageError(f"--check does not apply to a test that {WITHOUT_FIXTURE}: {listed(others)}")
        optional = [item for item in items if self._is_optional(item)]
        optional = [] if optional == items else optional
        ungraded = self._ungraded_parts(items)
        items = [item for item in items if item not in optional and item.stash[TRIAL].part not in ungraded]
        try:
            screen = self._check(SelectedTests(self._config, items, self._policy))
        except OSError as e:
            if e.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            self._is_disk_full = True
            return True
        screen.other_tests, screen.ungraded_parts = others, ungraded
        screen.optional_tests = [item.stash[TRIAL].test for item in optional]
        self._screen = screen
        return True

    def _is_optional(self, item: pytest.Item) -> bool:
        """Whether a test is optional, gives no points, and is not named on the command line."""
        test = item.stash[TRIAL].test
        return is_optional(test, lab_of_item(item), self._policy) and not is_named(self._config, test)

    def _ungraded_parts(self, items: Sequence[pytest.Item]) -> list[str]:
        """Without a selection, return the parts that follow the last graded one in its lab. No student needs them."""
        if self._selection or self._policy is None:
            return []
        graded = set(self._policy.parts.values())
        labs = {lab_of_item(item) for item in {item.path: item for item in items}.values()}
        names = [part.name for lab in (*LABS, *labs.difference(LABS)) for part in lab.parts]
        later = names[len(needed_parts(names, [name for name in names if name in graded])) :]
        graded_labs = [lab for lab in labs if any(map(lab.part, graded))]
        selected = {item.stash[TRIAL].part for item in items}
        return [name for name in later if name in selected and any(lab.part(name) for lab in graded_labs)]

    def _check(self, tests: SelectedTests) -> CheckSummary:
        config, s = self._config, get_settings(self._config)
        assert s.check is not None
        store, modules = store_of(config), tests.modules()
        store.compact()
        files = UsedFiles(tests, config.rootpath, store)
        interruptions = files.interruptions
        checks = checks_for(self._policy, may_share_state=any(map(may_keep_state, modules)))
        results = Results(store, files.subjects, tests.addresses, s.of_pytest, begin_run(store, s.seeds, ()))
        if get_option(config, "--seed") is None:
            results.load_passes(tests.parts, checks.values())
        plan = ItemMaker(tests.parts, checks, self._policy, s.seeds.first, self._cores)
        seconds = None if s.check == math.inf else s.check
        runner = Runner(
            plan, results, lambda job: self._start(job, tests.addresses), interruptions, seconds, files.take
        )
        is_verbose = config.get_verbosity() > 0
        height = FULL_HEIGHT if is_verbose else max(shutil.get_terminal_size().lines - ROWS_BELOW, MIN_HEIGHT)
        view = LiveView(runner, self._write, terminal_width(config), height, config.option.maxfail or 0)
        with interruptions.catching_signals(), contextlib.closing(self._workers):
            runner.run(lambda: self._goes_on(view))
        if not interruptions.has_file_changed():  # an edit may have come after the last trial
            files.note_outputs()
        view.finish()
        self._erase_progress()
        return CheckSummary(
            runner,
            view.listing,
            s.repeatable,
            self._selection,
            next_part=self._part_after(tests),
            has_stopped=view.is_full,
            unstarted_parts=[part.name for lab in unstarted_labs(config) for part in lab.parts],
            dismissals=dismissals_in(sorted(tests.modules())),
            is_verbose=is_verbose,
        )

    def _part_after(self, tests: SelectedTests) -> str:
        """Return the part that follows the selected ones in their lab, if the student has its tests and needs it."""
        last = next((part.name for part in reversed(tests.parts) if part.name), "")
        lab = tests.labs[last]
        labs = LABS if lab in LABS else [lab]
        contained = {part.name: each for each in labs for part in each.parts if (each.tests / part.file).exists()}
        graded = [name for name in contained if self._policy and name in self._policy.parts.values()]
        needed = needed_parts(list(contained), graded or list(contained))
        later = needed[needed.index(last) + 1 :] if last in needed else []
        return next((name for name in later if contained[name].number == lab.number), "")

    def _start(self, job: Job, addresses: Mapping[str, str]) -> RunningJob:
        config, s = self._config, get_settings(self._config)
        arguments = [*self._paths, "-q", "--tb=short", f"--rootdir={config.rootpath}", *_words("-c", config.inipath)]
        if job.check != HUNT:  # the job collects the same files, and then selects its trials
            arguments += [*_words("-m", config.option.markexpr), *_words("-k", config.option.keyword)]
        solutions = s.solutions.words()
        arguments += [f"{name}={value}" for name, value in zip(solutions[::2], solutions[1::2], strict=True)]
        arguments += settings_in(config, config.getini("addopts"))  # its other options could choose a way to run
        for setting in [*(config.option.override_ini or ()), "addopts="]:
            arguments += ["-o", setting]
        plugins = [word for name, word in pairwise([*arguments, *job.settings]) if name == "-p"]
        if any(Path(f"{plugin}.py").is_file() for plugin in plugins):  # which only `python -m pytest` finds by itself
            folders = [*config.getini("pythonpath"), config.invocation_params.dir]
            arguments += ["-o", f"pythonpath={shlex.join(map(str, folders))}"]
        if not hasattr(config, "cache"):
            arguments += ["-p", "no:cacheprovider"]
        return RunningJob(job, self._workers, arguments, addresses, project_words(config))

    # --- output ---

    @property
    def _reporter(self) -> pytest.TerminalReporter | None:
        reporter: pytest.TerminalReporter | None = self._config.pluginmanager.getplugin("terminalreporter")
        return reporter

    def _goes_on(self, view: LiveView) -> bool:
        """Show the news, and in a terminal keep a line of progress below them."""
        view.update()
        reporter, now = self._reporter, time.monotonic()
        if reporter and reporter.isatty and now > self._shown_at + SECONDS_BETWEEN_LINES:
            self._replace_line(f"checking for {now - self._began:.0f} s: {view.progress()}")
            self._shown_at = now
        return not view.is_full

    def _write(self, line: ChecklistLine) -> None:
        if reporter := self._reporter:
            self._erase_progress()
            markup = {line.colour: True} if line.colour else {}
            reporter.write(f"{colour_code(line.text, self._config)}\n", flush=True, **markup)

    def _erase_progress(self) -> None:
        if self._shown_at:
            self._replace_line("")
            self._shown_at = 0.0

    def _replace_line(self, line: str) -> None:
        reporter, width = self._reporter, terminal_width(self._config) - 1
        assert reporter is not None
        reporter.write(f"\r{line[:width].ljust(width)}\r", flush=True)  # old consoles of Windows know no escape codes

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._is_disk_full:
            session.exitstatus = pytest.ExitCode.INTERNAL_ERROR
            text = f"lab: the disk of {tempfile.gettempdir()} is full. Free some space, and check again"
            if terminal := self._reporter:
                pytest_internals.replace_last_line(terminal, lambda: self._write(ChecklistLine(text, "red")))
        screen = self._screen
        if screen is None:
            return
        session.exitstatus = session.exitstatus or screen.status  # an error of the check itself stays
        pytest_internals.add_to_junit(self._config, junit_reports(screen))
        if reporter := self._reporter:
            pytest_internals.replace_last_line(reporter, lambda: self._show(reporter, screen))

    def _show(self, reporter: pytest.TerminalReporter, screen: CheckSummary) -> None:
        signal = screen.runner.interruptions.signal_name
        title = f"lab: checked for {time.monotonic() - self._began:.0f} s{signal and f', until {signal}'}"
        reporter.write_sep("=", title, **{screen.colour: True})
        reporter.write_line("\n".join(screen.lines(terminal_width(self._config))))


def needed_parts(parts: Sequence[str], graded: Sequence[str]) -> Sequence[str]:
    """Return the parts that a student must write: a graded part builds on all parts before it."""
    return parts[: max(map(parts.index, graded), default=-1) + 1]


def _words(option: str, value: object) -> list[str]:
    return [option, str(value)] if value else []
