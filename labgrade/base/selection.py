"""Find the tests that a grading runs: those of the lab and of the course that the policy's `parts` select."""

import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from labgrade.base.errors import GradingError
from labgrade.base.paths import additional_libraries
from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.base.syllabus import Syllabus
from labrun import HOME
from labrun.check.worker.exchange import CollectedTests, worker_arguments
from labrun.installation.description import Lab
from labrun.solution.lab_of_tests import notes_on_file, replaces_lab

MAX_OUTPUT = 1000  # characters of pytest's, in an error
EXCEPTION = re.compile(r"^(?:INTERNALERROR> )?(\w+Error: .*)", re.MULTILINE)  # the last line of a traceback


def pytest_arguments(g: Grading) -> list[str]:
    """Return pytest's arguments for the lab's tests and the course's own, without settings of the current folder."""
    root = g.syllabus.first.tests
    return [
        *map(str, files_of_lab(g)),
        *g.tests,
        f"--rootdir={root}",
        f"--confcutdir={root}",
        f"-c={os.devnull}",
        "-q",
        "-p",
        "no:cacheprovider",
        "-p",
        "no:hypothesispytest",  # hypothesis's plugin imports all of hypothesis
        "-m",
        g.parts,
        f"--seed={g.seed}",
    ]


def files_of_lab(g: Grading) -> list[Path]:
    """Return the labs' test files, with a later lab only if `parts` names one of its parts and nothing replaces it."""
    kept = [lab for lab in _later_labs(g) if not _replacing_file(g, lab)]
    left_out = {part.file for lab in g.syllabus.labs[1:] if lab not in kept for part in lab.parts}
    return [file for file in g.syllabus.test_files if file.name not in left_out]


def _later_labs(g: Grading) -> list[Lab]:
    return [lab for lab in g.syllabus.labs[1:] if any(part.name in g.parts for part in lab.parts)]


def _replacing_file(g: Grading, lab: Lab) -> Path | None:
    """Return the course's file that has the name of a later lab's tests, or that takes the name of its part."""
    lab_file_names = {part.file for part in lab.parts}
    for file in map(Path, g.tests):
        if file.name in lab_file_names:
            return file
        if file.is_file() and replaces_lab(file, lab):
            return file
    return None


def notes_on_tests(g: Grading) -> list[str]:
    """Return warnings about the course's tests that replace the lab's, or that get other servers than their part's."""
    notes = [note for file in map(Path, g.tests) if file.is_file() for note in notes_on_file(file)]
    for lab in _later_labs(g):
        if file := _replacing_file(g, lab):
            notes.append(f"this project's tests of {lab.name} are not graded, because {file.name} replaces them")
    return [f"WARNING: {note}" for note in notes]


def collect(g: Grading, wanted: Collection[str] = ()) -> dict[str, str]:
    """Return the part of each test that a grading runs, by the test's name and in pytest's order.

    A lab's optional test is among them only if the policy's `points` or `wanted` name it.

    Raises GradingError if there are none, if a selected test cannot be graded, if a file of the course's own has no
    selected test, or if the policy has points for a test that does not exist.
    """
    listing = _list_tests(g)
    if listing.obstacles:
        test, obstacle = next(iter(listing.obstacles.items()))
        raise GradingError(f"the test {test} cannot be graded, because it {obstacle}")
    tests = {trial.test: trial.part for trial in listing.tests}
    for test, part in listing.unmarked.items():
        if part in tests.values():
            raise GradingError(f'the test {test} would not be graded: add the marker @getattr(pytest.mark, "{part}")')
    twice = [test for test, times in Counter(trial.test for trial in listing.tests).items() if times > 1]
    if twice:
        raise GradingError(f"there are two tests called {twice[0]}: give their parameters different ids")
    files = {(g.syllabus.first.tests / trial.file).resolve() for trial in listing.tests}
    for file in map(Path, g.tests):
        if file.resolve() not in files:
            raise GradingError(f"{file} has no test of part {g.parts}: {_advice_on_parts(g.syllabus)}")
    others = set(g.syllabus.test_files) - set(files_of_lab(g))
    for key, by_test in (("points", g.points), ("test_trials", g.test_trials)):
        if unknown := by_test.keys() - {*tests, *listing.deselected} - _defined_in(others):
            raise GradingError(f"{key}: there is no test {min(unknown)} among {', '.join(tests)}")
    optional = {test for test, part in tests.items() if test in g.lab_of(test, part).optional_tests}
    left_out = optional.difference(g.points, wanted)
    return {test: part for test, part in tests.items() if test not in left_out}


def with_hidden_names(g: Grading) -> Grading:
    """Note which tests are hidden, so that they stay hidden even if their files are gone. Raises GradingError."""
    trials = _list_tests(g).tests if g.hidden_tests else []
    return replace(g, hidden=[trial.test for trial in trials if Path(trial.file).name in g.hidden_tests])


def _advice_on_parts(syllabus: Syllabus) -> str:
    first, *others = syllabus.parts
    suffix = "" if syllabus.own_lab else first
    advice = (
        f'it needs functions Test...{suffix}(make_config) and the line pytestmark = getattr(pytest.mark, "{first}")'
    )
    return f'{advice}. For another part, set `parts`, such as "{first} or {others[0]}"' if others else advice


def _list_tests(g: Grading) -> CollectedTests:
    """Let a worker collect the tests. Raises GradingError if it fails, or finds none."""
    command = [sys.executable, "-P", "-m", "pytest", *pytest_arguments(g), "--trials=1", "--collect-only"]
    lab, piece = g.syllabus.first, g.syllabus.piece
    command += [f"{piece.option}={lab.home / (piece.files[0].skeleton or lab.parts[0].file)}"]  # it is not executed
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST", "COV"))}
    environment["PYTHONPATH"] = os.pathsep.join(map(str, [HOME, *additional_libraries()]))
    try:
        with scratch_folder() as folder:
            command += worker_arguments(folder)
            done = subprocess.run(command, capture_output=True, text=True, env=environment)
            if done.returncode == pytest.ExitCode.OK:
                return CollectedTests.read(folder)
    except OSError as e:
        raise GradingError(f"the tests cannot be listed: {e}") from None
    output = (done.stderr or done.stdout)[-MAX_OUTPUT:].strip()
    if done.returncode == pytest.ExitCode.INTERRUPTED:
        raise GradingError(f"a test file cannot be collected:\n{output}")
    if done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED:
        raise GradingError(f"-m {g.parts!r} selects no tests: {output}")
    if done.returncode != pytest.ExitCode.USAGE_ERROR:  # pytest has crashed, as on a full disk
        errors = EXCEPTION.findall(done.stdout + done.stderr)
        output = errors[-1] if errors else f"pytest exited with status {done.returncode}. {output}".strip()
    raise GradingError(f"the tests cannot be listed: {output}")


def _defined_in(files: Iterable[Path]) -> set[str]:
    """Return the names of the test functions that these files define."""
    sources = (file.read_text(errors="replace") for file in files)
    return {name for source in sources for name in re.findall(r"^\s*def (\w+)\(", source, re.MULTILINE)}
