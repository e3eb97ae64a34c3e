"""The pytest plugin of --check. pytest selects the tests as usual, and the check runs in their place."""

from __future__ import annotations

import contextlib
import hashlib
import os
import shutil
import time
import zlib
from collections.abc import Callable, Sequence

import pytest

from labrun.check import results as saved_results
from labrun.check.checks import REAL, Part, checks_for
from labrun.check.estimate import graded_tests, read_policy
from labrun.check.jobs import Job, Process
from labrun.check.results import Results
from labrun.check.runner import Runner
from labrun.check.screen import Screen
from labrun.command_line import pytest_internals
from labrun.command_line.collection import names_in_part
from labrun.command_line.options import get_option
from labrun.command_line.settings import FIXTURE, get_settings, terminal_width
from labrun.lab_files import HOME, MANIFEST
from labrun.labs import lab_of_test
from labrun.parts import ALL_PARTS, PARTS, part_of
from labrun.solution.locate import Solution
from labrun.version import lab_version

SECONDS_BETWEEN_LINES = 0.25  # of progress
ROWS_AROUND = 3  # the title, an empty line above it, and the prompt


class CheckSession:
    """Runs --check. Create it before pytest chooses its paths, and before xdist starts its workers."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._policy = read_policy()
        self._paths = list(config.args) if config.args_source is config.ArgsSource.ARGS else []
        self._selection = [*self._paths, *_words("-m", config.option.markexpr), *_words("-k", config.option.keyword)]
        self._cores = getattr(config.option, "numprocesses", None) or _count_cores()
        self._screen: Screen | None = None
        self._shown: tuple[Part | None, float] = None, 0.0  # the part and the time of the last progress
        config.option.dist, config.option.tx = "no", []
        if not self._selection and (HOME / MANIFEST).exists():
            config.option.markexpr = " or ".join(self._parts_of_handout())

    def _parts_of_handout(self) -> list[str]:
        """Return the parts that are graded, or all parts that the handout contains."""
        contained = [part for part in ALL_PARTS if names_in_part(part)]
        graded = set(map(part_of, self._policy.points)) if self._policy else set()
        return [part for part in contained if part in graded] or contained

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        config, s = self._config, get_settings(self._config)
        items = [item for item in session.items if FIXTURE in getattr(item, "fixturenames", ())]
        if session.testsfailed or config.option.collectonly or not items:
            return None
        assert s.check is not None
        parts = _parts_of(items)
        cache, key = getattr(config, "cache", None), self._cache_key()
        fresh = Results(self._version(items), s.seeds.first)
        results = saved_results.load(cache, key, fresh, start_again=get_option(config, "--seed") is not None)
        graded = graded_tests(self._policy) if self._policy else set()
        runner = Runner(parts, checks_for(self._policy), results, graded, self._cores, self._start, self._progress)
        self._screen = Screen(runner, self._policy, s.repeatable, self._selection, self._part_after(parts))
        began = time.monotonic()
        try:
            runner.run(s.check)
        except KeyboardInterrupt:
            self._screen.is_interrupted = True
        self._replace_line("")
        results.runs, results.seconds = results.runs + 1, results.seconds + time.monotonic() - began
        saved_results.save(cache, key, results)
        return True

    def _cache_key(self) -> str:
        s = get_settings(self._config)
        files = [solution.file for solution in s.solutions.of(s.lab)]
        return f"lab/check/{zlib.crc32(str(files).encode()):08x}"

    def _version(self, items: Sequence[pytest.Item]) -> str:
        """Return a digest of everything on which the results depend: the lab, the solution and the tests."""
        files = {file for solution in self._solutions_of(items) for file in solution.likely_files()}
        files |= {file for folder in {item.path.parent for item in items} for file in folder.glob("test_*.py")}
        digest = hashlib.sha256(f"{lab_version()} {self._policy and self._policy.mode}".encode())
        for file in sorted(files):
            with contextlib.suppress(OSError):  # the first trial reports it
                digest.update(hashlib.sha256(file.read_bytes()).digest())
        return digest.hexdigest()

    def _solutions_of(self, items: Sequence[pytest.Item]) -> set[Solution]:
        labs = {lab_of_test(item.path, _name(item), [_marked_part(item)]) for item in items}
        return {solution for lab in labs for solution in get_settings(self._config).solutions.of(lab)}

    def _part_after(self, parts: Sequence[Part]) -> str:
        """Return the part of lab 2 that follows the selected ones, if the student has its tests and needs it."""
        last = max(part.name for part in parts)
        wanted = self._parts_of_handout()
        return next((part for part in PARTS if last and part > last and part in wanted), "")

    def _start(self, job: Job) -> Process:
        config, s = self._config, get_settings(self._config)
        arguments = [*self._paths, "-q", "--tb=short", f"--rootdir={config.rootpath}", *_words("-c", config.inipath)]
        arguments += [f"{name}={value}" for name, value in zip(s.repeatable[::2], s.repeatable[1::2], strict=True)]
        for setting in [*(config.option.override_ini or ()), "addopts="]:
            arguments += ["-o", setting]
        if not hasattr(config, "cache"):
            arguments += ["-p", "no:cacheprovider"]
        has_real_threads = self._policy is not None and self._policy.mode == "real"
        return Process(job, arguments, can_wait=has_real_threads and job.check.name != REAL.name)

    # --- output ---

    def _progress(self, part: Part, seconds_left: float) -> None:
        """Keep one line up to date in a terminal. In a pipe or a file, print a line for each part."""
        reporter, now = self._config.pluginmanager.getplugin("terminalreporter"), time.monotonic()
        if reporter is None or self._screen is None:
            return
        shown_part, shown_at = self._shown
        if not reporter.isatty and part != shown_part:
            reporter.write_line(f"checking {part.title} ...")
            reporter.flush()
        elif reporter.isatty and now > shown_at + SECONDS_BETWEEN_LINES:
            self._replace_line(f"checking {self._screen.progress(part)}; {seconds_left:.0f} s left")
        else:
            return
        self._shown = part, now

    def _replace_line(self, line: str) -> None:
        reporter, width = self._config.pluginmanager.getplugin("terminalreporter"), terminal_width(self._config) - 1
        if reporter is not None and reporter.isatty:
            reporter.write(f"\r{line[:width].ljust(width)}", flush=True)  # old consoles of Windows know no escape codes

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        screen = self._screen
        if screen is None:
            return
        if screen.finding:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        elif screen.is_interrupted:
            session.exitstatus = pytest.ExitCode.INTERRUPTED
        elif screen.runner.errors:
            session.exitstatus = pytest.ExitCode.INTERNAL_ERROR
        if reporter := self._config.pluginmanager.getplugin("terminalreporter"):
            pytest_internals.replace_last_line(reporter, lambda: self._show(reporter, screen))

    def _show(self, reporter: pytest.TerminalReporter, screen: Screen) -> None:
        reporter.write_sep("=", screen.title, **{"red" if screen.finding else "green": True})
        height = shutil.get_terminal_size().lines - ROWS_AROUND
        for line in screen.lines(terminal_width(self._config), height):
            reporter.write_line(line)


def _parts_of(items: Sequence[pytest.Item]) -> list[Part]:
    """Group lab tests by their parts, in the lab's order. Only a part with all of the lab's tests is hunted."""
    parts = []
    for name in [*ALL_PARTS, ""]:
        own = [item for item in items if _marked_part(item) == name]
        tests = tuple(dict.fromkeys(map(_name, own)))
        scenarios = frozenset(_name(item) for item in own if item.get_closest_marker("hunt"))
        if tests:
            of_lab = set(names_in_part(name)) if name else set()
            parts.append(Part(name, tests, scenarios, is_hunted=bool(of_lab) and of_lab <= set(tests)))
    return parts


def _marked_part(item: pytest.Item) -> str:
    return next((marker.name for marker in item.iter_markers() if marker.name in ALL_PARTS), "")


def _name(item: pytest.Item) -> str:
    return getattr(item, "originalname", item.name)


def _words(option: str, value: object) -> list[str]:
    return [option, str(value)] if value else []


def _count_cores() -> int:
    allowed: Callable[[int], set[int]] | None = getattr(os, "sched_getaffinity", None)  # only Linux has it
    return len(allowed(0)) if allowed else os.cpu_count() or 1
