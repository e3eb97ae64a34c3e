"""The pytest plugin of --check. pytest selects the tests as usual, and the check runs in their place."""

from __future__ import annotations

import contextlib
import hashlib
import math
import shlex
import time
import zlib
from collections.abc import Iterable, Sequence
from itertools import pairwise
from pathlib import Path

import pytest

from labrpc.harness.wording import counted, joined, listed
from labrun.catalog import LABS, PARTS, lab_of_part
from labrun.catalog.description import Lab
from labrun.catalog.own import FILE_NAME, own_lab_around
from labrun.check import results as saved_results
from labrun.check.checks import HUNT, Part, checks_for, name_in_check
from labrun.check.course_python import syntax_errors_in_grading
from labrun.check.estimate import graded_tests
from labrun.check.interruptions import Interruptions
from labrun.check.jobs import Job, RunningJob
from labrun.check.junit import junit_reports
from labrun.check.results import Results
from labrun.check.runner import Runner
from labrun.check.screen import Screen
from labrun.check.workers import Workers
from labrun.command_line import pytest_internals
from labrun.command_line.chosen_solutions import own_lab
from labrun.command_line.collection import is_named, names_in_part
from labrun.command_line.handout import is_optional, read_policy
from labrun.command_line.options import MAX_CHECK, MAX_FIRST_ROUND, get_option
from labrun.command_line.pytest_settings import project_words, setting_words, settings_in
from labrun.command_line.seeds import known_failures
from labrun.command_line.settings import get_settings, terminal_width
from labrun.cores import usable_cores
from labrun.hunt.plan import hunts_of
from labrun.items.identities import TRIAL, WITHOUT_FIXTURE, Selection
from labrun.known_failures import StoredSolution, digest
from labrun.lab_files import HOME, MANIFEST
from labrun.layout.code_rows import colour_code
from labrun.solution.lab_of_tests import lab_of_test
from labrun.solution.needed_files import files_of_test
from labrun.solution.stateless_modules import may_keep_state
from labrun.trial_id import hunt_of
from labrun.trials.tools import tools_of
from labrun.version import lab_version, running_python

CODE = (".py", ".toml")  # the suffixes of files that are no data
CONFTEST = "conftest.py"
FILES_OF_TESTS = ("test_*.py", "*_test.py", CONFTEST, FILE_NAME)
SECONDS_BETWEEN_LINES = 0.25  # of progress


class CheckSession:
    """Runs --check. Create it before pytest chooses its paths, and before xdist starts its workers."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._policy = read_policy()
        self._paths = list(config.args) if config.args_source is config.ArgsSource.ARGS else []
        self._selection = [*self._paths, *_words("-m", config.option.markexpr), *_words("-k", config.option.keyword)]
        self._cores = getattr(config.option, "numprocesses", None) or usable_cores()
        self._addresses: dict[str, str] = {}  # of the selected tests, by their names
        self._screen: Screen | None = None
        self._workers = Workers(prefers_real_threads=self._policy is not None and self._policy.mode == "real")
        self._shown_at = 0.0  # the time of the last progress
        self._has_announced_delay = False
        config.option.dist, config.option.tx = "no", []
        if not self._selection and (HOME / MANIFEST).exists():
            config.option.markexpr = " or ".join(self._parts_of_handout())

    def _contained_parts(self) -> list[str]:
        """Return the parts whose tests the student has."""
        own = own_lab_around(self._config.rootpath)
        labs = [own] if own else LABS
        return [part.name for lab in labs for part in lab.parts if (lab.tests / part.file).exists()]

    def _parts_of_handout(self) -> list[str]:
        """Return the parts that are graded, or all parts that the handout contains."""
        contained = self._contained_parts()
        graded = set(self._policy.parts.values()) if self._policy else set()
        return [part for part in contained if part in graded] or contained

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
        optional = [item for item in items if self._is_unwanted(item)]
        if optional == items:
            optional = []
        self._check([item for item in items if item not in optional], others, optional)
        return True

    def _is_unwanted(self, item: pytest.Item) -> bool:
        """Whether a test is optional, gives no points, and is not named on the command line."""
        test = item.stash[TRIAL].test
        return is_optional(test, _lab_of(item), self._policy) and not is_named(self._config, test)

    def _check(self, items: Sequence[pytest.Item], other_tests: Sequence[str], optional: Sequence[pytest.Item]) -> None:
        """Run the check on the lab tests `items`, and save its results."""
        config, s = self._config, get_settings(self._config)
        assert s.check is not None
        parts, files = _parts_of(items), self._files(items)
        code = {file for file in files if file.suffix in CODE}
        interruptions = Interruptions(code)  # before the files are read
        self._addresses = {_name_of(item): item.stash[TRIAL].address for item in items}
        cache, key, store = getattr(config, "cache", None), self._cache_key(), known_failures(config)
        results = Results(self._version(code), s.seeds.first, addresses=self._addresses, data=_digests(files - code))
        starts_afresh = get_option(config, "--seed") is not None
        if not starts_afresh:
            results = saved_results.load(cache, key, results)
        modules = self._modules_of_solutions(items)
        checks = checks_for(parts, self._policy, may_share_state=any(map(may_keep_state, modules)))
        graded = graded_tests(self._policy) if self._policy else set()
        runner = Runner(
            parts,
            checks,
            results,
            graded,
            self._cores,
            self._start,
            self._progress,
            interruptions,
            store,
            self._stored_solutions(items, parts),
            uses_all_time=s.check != math.inf,
            settings=s.of_pytest,
            starts_afresh=starts_afresh,
        )
        next_part = self._part_after(parts, items)
        left_out = {item.stash[TRIAL].test: item.stash[TRIAL].part for item in optional}
        is_verbose = config.get_verbosity() > 0
        errors = syntax_errors_in_grading(modules)
        self._screen = Screen(
            runner, self._policy, s.repeatable, self._selection, next_part, other_tests, left_out, is_verbose, errors
        )
        began = time.monotonic()
        with interruptions.catching_signals(), contextlib.closing(self._workers):
            try:
                if runner.uses_all_time:
                    runner.run(s.check)
                else:
                    runner.run(MAX_CHECK, MAX_FIRST_ROUND)
            finally:  # a closed terminal raises an error
                results.runs, results.seconds = results.runs + 1, results.seconds + time.monotonic() - began
                results.note_outputs(_digests(self._files(items) - code))
                saved_results.save(cache, key, results)
        self._replace_line("")

    def _stored_solutions(self, items: Sequence[pytest.Item], parts: Sequence[Part]) -> dict[str, StoredSolution]:
        """Return the solution of each test and hunt."""
        labs = {_name_of(item): _lab_of(item) for item in items}
        labs |= {hunt_of(part.name): self._lab_of_part(part.name) for part in parts if part.has_hunt}
        solutions = get_settings(self._config).solutions
        by_lab = {lab: StoredSolution.of(solutions.of(lab), self._config.rootpath) for lab in set(labs.values())}
        return {test: by_lab[lab] for test, lab in labs.items()}

    def _lab_of_part(self, part: str) -> Lab:
        is_of_catalog = part in PARTS and not own_lab(self._config)
        return lab_of_part(part) if is_of_catalog else get_settings(self._config).lab

    def _cache_key(self) -> str:
        s = get_settings(self._config)
        return f"lab/check/{zlib.crc32(str(s.solutions.of(s.lab).main_files).encode()):08x}"

    def _files(self, items: Sequence[pytest.Item]) -> set[Path]:
        """Return the files on which the results depend, apart from the lab's: the solution and the tests."""
        solutions = get_settings(self._config).solutions
        labs = {_lab_of(item) for item in items}
        files = {file for lab in labs for solution in solutions.of(lab) for file in solution.files()}
        return files | _files_of_tests({item.path for item in items}, self._config.rootpath)

    def _modules_of_solutions(self, items: Sequence[pytest.Item]) -> set[Path]:
        solutions = get_settings(self._config).solutions
        labs = {_lab_of(item) for item in items}
        return {module for lab in labs for solution in solutions.of(lab) for module in solution.modules()}

    def _version(self, files: Iterable[Path]) -> str:
        """Return a digest of these files, the lab, Python, pytest's settings and the way of grading."""
        mode = self._policy.mode if self._policy else ""
        return digest(
            [lab_version(), running_python(), mode, setting_words(self._config), list(_digests(files).values())]
        )

    def _part_after(self, parts: Sequence[Part], items: Sequence[pytest.Item]) -> str:
        """Return the part that follows the selected ones in their lab, if the student has its tests and needs it."""
        last = next((part.name for part in reversed(parts) if part.name), "")
        lab = _lab_of(next(item for item in items if item.stash[TRIAL].part == last))
        records = [other for other in LABS if other.number == lab.number] or [lab]  # a lab may have one for each part
        names = [part.name for record in records for part in record.parts]
        later = names[names.index(last) + 1 :] if last in names else []
        needed = needed_parts(self._contained_parts(), self._parts_of_handout())
        return next((part for part in later if part in needed), "")

    def _start(self, job: Job) -> RunningJob:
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
        return RunningJob(job, self._workers, arguments, self._addresses, project_words(config))

    # --- output ---

    def _progress(self, seconds_left: float) -> None:
        """Keep one line up to date in a terminal. In a pipe or a file, print a line at first, and one about a delay."""
        reporter, now = self._config.pluginmanager.getplugin("terminalreporter"), time.monotonic()
        if reporter is None or self._screen is None:
            return
        runner = self._screen.runner
        minutes = counted(max(1, round(seconds_left / 60)), "minute")
        if reporter.isatty:
            if now > self._shown_at + SECONDS_BETWEEN_LINES:
                left = f"about {minutes}" if runner.is_prolonged else f"{seconds_left:.0f} s"
                self._replace_line(f"checking, {left} left: {self._screen.progress()}")
                self._shown_at = now
        elif not self._shown_at:
            reporter.write_line(f"checking {joined(part.title for part in runner.parts)} ...")
            reporter.flush()
            self._shown_at = now
        elif runner.is_prolonged and now > self._shown_at + MAX_CHECK and not self._has_announced_delay:
            reporter.write_line(f"nothing found so far; the remaining trials need about {minutes} ...")
            reporter.flush()
            self._has_announced_delay = True

    def _replace_line(self, line: str) -> None:
        reporter, width = self._config.pluginmanager.getplugin("terminalreporter"), terminal_width(self._config) - 1
        if reporter is not None and reporter.isatty:
            reporter.write(f"\r{line[:width].ljust(width)}", flush=True)  # old consoles of Windows know no escape codes

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        screen = self._screen
        if screen is None:
            return
        session.exitstatus = session.exitstatus or screen.status  # an error of the check itself stays
        pytest_internals.add_to_junit(self._config, junit_reports(screen))
        if reporter := self._config.pluginmanager.getplugin("terminalreporter"):
            pytest_internals.replace_last_line(reporter, lambda: self._show(reporter, screen))

    def _show(self, reporter: pytest.TerminalReporter, screen: Screen) -> None:
        width = terminal_width(self._config)
        if reports := screen.reports(width):
            reporter.write_line(colour_code("\n".join(reports), self._config))
        reporter.write_sep("=", screen.title, **{screen.colour: True})
        reporter.write_line("\n".join(screen.lines(width)))


def needed_parts(parts: Sequence[str], graded: Sequence[str]) -> Sequence[str]:
    """Return the parts that a student must write: a graded part builds on all parts before it."""
    return parts[: max(map(parts.index, graded), default=-1) + 1]


def _files_of_tests(selected: set[Path], root: Path) -> set[Path]:
    """Return the files of tests in the folders of the `selected` ones, with their settings, helpers and data."""
    files = set(selected)
    for folder in {file.parent for file in selected}:
        files.update(file for pattern in FILES_OF_TESTS for file in folder.glob(pattern))
        files.update(file for above in folder.parents if above.is_relative_to(root) for file in above.glob(CONFTEST))
    programs = [file for file in files if file.suffix == ".py" and file.is_file()]
    return files.union(*map(files_of_test, programs))


def _parts_of(items: Sequence[pytest.Item]) -> list[Part]:
    """Group lab tests by their parts, in the order of their labs. Tests without a part come last."""
    by_part: dict[str, list[pytest.Item]] = {}
    for item in items:
        by_part.setdefault(item.stash[TRIAL].part, []).append(item)
    labs = [*LABS, *(_lab_of(own[0]) for own in by_part.values())]
    order = dict.fromkeys([*(part.name for lab in labs for part in lab.parts), ""])
    return [_part(name, by_part[name]) for name in order if name in by_part]


def _part(name: str, items: Sequence[pytest.Item]) -> Part:
    lab = _lab_of(items[0])

    def as_written(item: pytest.Item) -> tuple[bool, bool, Path, int]:
        """The lab's tests come first, and saved scenarios last. pytest's order may differ, as with --ff."""
        return item.stash[TRIAL].is_scenario, item.path.parent != lab.tests, item.path, item.location[1] or 0

    tests = tuple(dict.fromkeys(map(_name_of, sorted(items, key=as_written))))
    described = lab.part(name)
    has_hunt = lab.has_hunts and described is not None
    rules = tools_of(lab).rules()
    of_lab = set(names_in_part(name)).difference(lab.optional_tests) if has_hunt else set()
    is_whole = of_lab <= set(tests) if has_hunt else bool(name) and not items[0].config.option.keyword
    broad_tests = described.broad_tests if described and is_whole else ()
    return Part(
        name,
        tests,
        scenarios=frozenset(_name_of(item) for item in items if item.stash[TRIAL].is_scenario),
        has_hunt=has_hunt,
        is_whole=is_whole,
        has_rules=rules is not None,
        joint_rules=rules.joint if rules else frozenset(),
        weight=described.weight if described else Part.weight,
        checklist=tuple(hunts_of(lab)[name].written) if has_hunt else (),
        broad_tests=broad_tests,
        spared=frozenset(of_lab.difference(broad_tests) if broad_tests else ()),
    )


def _name_of(item: pytest.Item) -> str:
    return name_in_check(item.stash[TRIAL])


def _digests(files: Iterable[Path]) -> dict[str, str]:
    digests = {}
    for file in sorted(files):
        with contextlib.suppress(OSError):  # the first trial reports it
            digests[str(file)] = hashlib.sha256(file.read_bytes()).hexdigest()
    return digests


def _lab_of(item: pytest.Item) -> Lab:
    trial = item.stash[TRIAL]
    return lab_of_test(item.path, trial.function, [trial.part])


def _words(option: str, value: object) -> list[str]:
    return [option, str(value)] if value else []
