"""Tests of the tool that mutates the project's own code, with a project of one function."""

import ast
import shutil
from fnmatch import fnmatchcase

import pytest

from conftest import REPOSITORY, needs_fork
from support.code_changes import find_changes, functions
from support.paths import copy_sources
from tools.verdict_mutants import runs
from tools.verdict_mutants.__main__ import parse_arguments, summary, try_mutants
from tools.verdict_mutants.subjects import SUBJECTS, Code, Mutant, draw

pytestmark = pytest.mark.release

CODE = '''"""A module."""


def points(passed, share):
    if passed > 2:
        return 10 * share
    return 0


def is_late(days):
    return days > 0
'''

TESTS = """
import subprocess, sys
import pytest
from scoring import points

pytestmark = pytest.mark.quick

def test_low():
    assert points(1, 0.5) == 0

def test_high_in_another_process():
    subprocess.run([sys.executable, "-c", "import scoring; assert scoring.points(3, 0.5) == 5"], check=True)

def test_broken():
    assert points(2, 0.5) == "wrong"
"""

MUTANTS = [Mutant("scoring", "scoring.py", change) for change in find_changes(CODE, arithmetic=True)]


@pytest.mark.parametrize("code", [code for codes in SUBJECTS.values() for code in codes], ids=lambda code: code.file)
def test_each_pattern_names_a_function(code: Code) -> None:
    names = [name for name, _ in functions(ast.parse((REPOSITORY / code.file).read_text("utf-8")))]
    patterns = f"{code.only} {code.without}".split()
    assert [pattern for pattern in patterns if not any(fnmatchcase(name, pattern) for name in names)] == []


def test_seed_draws_the_same_mutants_after_others_have_gone() -> None:
    sample = draw(MUTANTS, 3, seed=1)
    assert draw(MUTANTS, 3, seed=2) != sample
    other = next(mutant for mutant in MUTANTS if mutant not in sample)
    assert draw([mutant for mutant in MUTANTS if mutant is not other], 3, seed=1) == sample


def test_tests_are_named_relative_to_the_project_so_that_the_copy_runs_its_own(tmp_path) -> None:
    assert parse_arguments(["--tests", str(REPOSITORY / "tests/harness/test_raft")]).tests == [
        "tests/harness/test_raft"
    ]
    with pytest.raises(SystemExit):
        parse_arguments(["--tests", str(tmp_path)])


@needs_fork
def test_mutant_meets_only_the_passing_tests_that_reach_it(tmp_path, monkeypatch) -> None:
    project = tmp_path / "project"
    harness = "tests/harness"
    for folder in ("tools/verdict_mutants", "support"):
        copy_sources(REPOSITORY / harness / folder, project / harness / folder)
    shutil.copy(REPOSITORY / harness / "tools/__init__.py", project / harness / "tools")
    (project / "scoring.py").write_text(CODE)
    (project / "test_scoring.py").write_text(TESTS)
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p no:hypothesispytest")
    copy, second_copy = (runs.ProjectCopy(project, tmp_path / name) for name in ("copy", "second"))

    reach = copy.measure_reach(["test_scoring.py"], MUTANTS, workers=1)
    catches = dict(zip(MUTANTS, try_mutants(MUTANTS, [copy, second_copy], reach), strict=True))

    assert reach.failed == ["test_scoring.py::test_broken"]
    assert {mutant.change.kind: catch.partition("::")[2] for mutant, catch in catches.items()} == {
        "never": "test_high_in_another_process",
        "always": "test_low",
        "passed > 2: >=": "",
        "without * share": "test_high_in_another_process",
        "days > 0: >=": "",
    }
    lines = list(summary(MUTANTS, [mutant for mutant, catch in catches.items() if not catch], reach))
    assert lines[0::2][:2] == [
        "scoring.py:5 survives (tests that reach it: 2)",
        "scoring.py:11 survives (tests that reach it: 0)",
    ]
    assert lines[-1].split() == ["all", "3", "of", "5", "caught"]
    assert (copy.folder / "scoring.py").read_text() == CODE
