"""Tests of which modules a run imports, and that it works without those of POSIX."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY

pytestmark = pytest.mark.platform

HIDDEN = ("_posixshmem", "fcntl", "grp", "nis", "pwd", "readline", "resource", "spwd", "syslog", "termios", "tty")
"""Modules that only POSIX systems have, and that Python itself does not need."""

HIDE = f"""
import sys, time, os

for name in {HIDDEN!r}:
    sys.modules[name] = None
for name in ("clock_gettime", "clock_gettime_ns", "pthread_getcpuclockid"):
    vars(time).pop(name, None)
for name in ("fork", "forkpty", "getuid", "geteuid", "killpg", "register_at_fork", "setsid", "sched_getaffinity"):
    vars(os).pop(name, None)
import pytest
sys.exit(pytest.main(sys.argv[1:]))
"""


def run(program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    environment = os.environ | {"PYTHONPATH": str(REPOSITORY), "PYTEST_ADDOPTS": "-p no:hypothesispytest"}
    return subprocess.run(
        [sys.executable, "-c", program, *arguments],
        cwd=REPOSITORY,
        env=environment,
        capture_output=True,
        text=True,
        timeout=100,
    )


@pytest.mark.release
def test_virtual_run_works_without_posix_modules() -> None:
    """This imitates Windows. `--isolate` and grading need POSIX, and say so."""
    done = run(HIDE, "-m", "2A", "--sim", "-q", "-p", "no:cacheprovider", "-p", "no:faulthandler", "tests/test_2a.py")
    assert done.stdout.count("... Passed --") + done.stdout.count("expected one leader") >= 3, done.stdout + done.stderr


IMPORTED = """
import sys, pytest
pytest.main(["-m", "2A", "-q", "-p", "no:cacheprovider", "--collect-only", *sys.argv[1:]])
print(*sys.modules)
"""


@pytest.mark.slow
@pytest.mark.parametrize("how", [[], ["--sim"]], ids=["real", "sim"])
def test_run_imports_only_needed_modules(how: list[str]) -> None:
    modules = set(run(IMPORTED, *how).stdout.rpartition("\n")[0].rpartition("\n")[2].split())
    assert "labrun.plugin" in modules
    assert not modules & {
        "labsim.race.detector",
        "labsim.race.instrument",
        "labrun.run.isolated.judge",
        "labgrade",
        "subprocess32",
    }
    assert not [name for name in modules if name.startswith("test_lab")]  # nor the tests of the harness


def test_other_projects_do_not_import_the_lab(tmp_path: Path) -> None:
    (tmp_path / "test_other.py").write_text("def test_other(): pass\n")
    modules = set(run(IMPORTED, str(tmp_path)).stdout.rpartition("\n")[0].rpartition("\n")[2].split())
    assert "labrun.plugin" in modules
    assert not modules & {"labgob", "labrpc", "labsim", "labwatch", "labrun.report.files", "raft.config"}


def test_lab_replaces_a_module_raft_in_a_folder_of_its_tree() -> None:
    program = """
import sys, types
from labrun import HOME
from labrun.solution import package_names
sys.modules["raft"] = types.ModuleType("raft")
sys.modules["raft"].__file__ = str(HOME / "submission" / "raft.py")
package_names.claim()
import raft.config
"""
    assert run(program).returncode == 0


def test_lab_can_be_imported_by_a_path_with_dots() -> None:
    """Scripts often add such a path: `sys.path.insert(0, os.path.join(os.path.dirname(__file__), ".."))`."""
    program = f"import sys; sys.path.insert(0, {str(REPOSITORY / 'tests' / '..')!r}); from labrun import solution"
    done = subprocess.run([sys.executable, "-I", "-c", program], capture_output=True, text=True)
    assert not done.stderr


def test_check_starts_beside_a_solution_with_the_name_of_a_package(tmp_path: Path) -> None:
    """`python -m` searches the current folder first."""
    (tmp_path / "raft.py").write_text("def Make(*args): pass\n")
    command = [sys.executable, "-m", "pytest", "-m", "2A", "--raft", "raft.py", "--check", "--markers"]
    subprocess.run(command, cwd=tmp_path, check=True)
