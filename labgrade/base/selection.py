"""Find the tests that a grading runs: those of the lab and of the course that the policy's `parts` select."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.paths import additional_libraries, lab_tests
from labgrade.base.policy import Grading
from labrun import HOME, TESTS
from labrun.lab_files import RAFT_SKELETON
from labrun.parts import SERVICE_PARTS, SERVICE_TEST_FILES
from labrun.record import NodeId


def pytest_arguments(g: Grading) -> list[str]:
    """Return pytest's arguments for the lab's tests and the course's own, without settings of the current folder."""
    return [
        *map(str, files_of_lab(g)),
        *g.tests,
        *(f"--rootdir={TESTS}", f"--confcutdir={TESTS}", f"-c={os.devnull}", "-q"),
        *("-p", "no:cacheprovider", "-p", "no:hypothesispytest"),  # hypothesis's plugin imports all of hypothesis
        *("-m", g.parts, f"--seed={g.seed}"),
    ]


def files_of_lab(g: Grading) -> list[Path]:
    """Return the lab's test files, with lab 3 only if `parts` names 3A or 3B. So "not 2D" means 2A to 2C.

    A course's own test_3a.py or test_3b.py replaces the lab's lab 3.
    """
    is_named = any(part in g.parts for part in SERVICE_PARTS)
    is_replaced = any(Path(file).name in SERVICE_TEST_FILES for file in g.tests)
    return [file for file in lab_tests() if file.name not in SERVICE_TEST_FILES or (is_named and not is_replaced)]


def collect(g: Grading) -> list[str]:
    """Return the names of the tests that a grading runs, in pytest's order.

    Raises GradingError if there are none, if a test of the course's own would not be graded, or if the policy has
    points for a test that exists in no part.
    """
    command = [sys.executable, "-P", "-m", "pytest", *pytest_arguments(g), "--trials=1", "--collect-only"]
    command += [f"--raft={RAFT_SKELETON}"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST", "COV"))}
    environment["PYTHONPATH"] = os.pathsep.join(map(str, [HOME, *additional_libraries()]))
    done = subprocess.run(command, capture_output=True, text=True, env=environment)
    tests = [found.test for line in done.stdout.splitlines() if (found := NodeId.parse(line))]
    misnamed = re.search(r"^[^:\n]*::(test_\w+)", done.stdout, re.MULTILINE)
    if misnamed:
        raise GradingError(f"the test {misnamed[1]} would not be graded: give it a name such as TestMine2A")
    if done.returncode != 0 or not tests:
        raise GradingError(f"-m {g.parts!r} selects no tests: {(done.stderr or done.stdout)[-1000:].strip()}")
    twice = [test for test, times in Counter(tests).items() if times > 1]
    if twice:
        raise GradingError(f"there are two tests called {twice[0]}: give yours another name")
    own_files = list(map(Path, g.tests))
    for file in own_files:
        if _defined_in([file]).isdisjoint(tests):
            raise GradingError(
                f"{file} has no test of part {g.parts}: it needs functions Test...2A(make_config) and the line "
                'pytestmark = getattr(pytest.mark, "2A"). For another part, set `parts`, such as "2A or 2B"'
            )
    unknown = g.points.keys() - set(tests) - _defined_in([*lab_tests(), *own_files])
    if unknown:
        raise GradingError(f"points: there is no test {min(unknown)} among {', '.join(tests)}")
    return tests


def _defined_in(files: Iterable[Path]) -> set[str]:
    """Return the names of the lab tests that these files define."""
    sources = (file.read_text(errors="replace") for file in files)
    return {name for source in sources for name in re.findall(r"^\s*def (Test\w+)\(", source, re.MULTILINE)}
