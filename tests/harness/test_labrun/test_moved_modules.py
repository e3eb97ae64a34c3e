"""Tests of labrun.moved_modules: the modules of an earlier release import under their old paths."""

from __future__ import annotations

import importlib
import subprocess
import sys

import pytest

from conftest import QUICK_TEST, REPOSITORY, Lab
from labrun.moved_modules import MOVED_MODULES
from support.paths import copy_sources


def test_old_path_gives_the_module_itself_or_the_names_of_all_its_parts() -> None:
    for old, new in MOVED_MODULES.items():
        if isinstance(new, str):
            module = importlib.import_module(old)
            assert module is importlib.import_module(new)
            assert module.__spec__.name == new
    wire_protocol = importlib.import_module("labrun.isolated.wire_protocol")
    assert wire_protocol.Connection
    assert wire_protocol.Frame


@pytest.mark.parametrize("name", ["raft.leaks", "kvraft.history", "labsim.thread_dump", "labwatch.trial_index"])
def test_old_path_can_be_the_first_import_of_a_program(name: str) -> None:
    subprocess.run([sys.executable, "-c", f"import {name}"], cwd=REPOSITORY, check=True)


IN_THREADS = """
import faulthandler, os, sys, threading

faulthandler.dump_traceback_later(150, exit=True)  # a deadlock in an import cannot be interrupted
is_importing, others_have_begun = threading.Event(), threading.Barrier(len(sys.argv))

def hold_the_first_import(event, arguments):
    if event == "exec" and arguments[0].co_filename.replace(os.sep, "/").endswith(SLOW_FILE) and not is_importing.is_set():
        is_importing.set()
        others_have_begun.wait()
        threading.Event().wait(0.2)  # lets them reach the import's lock; the test passes with any duration

def run(statement, is_first):
    if not is_first:
        is_importing.wait()
        others_have_begun.wait()
    exec(statement, {})
    done.append(statement)

sys.modules.pop("tempfile", None)  # some .pth files import it
sys.addaudithook(hold_the_first_import)
done = []
threads = [threading.Thread(target=run, args=(x, n == 0)) for n, x in enumerate([sys.argv[1], *sys.argv[1:]])]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
sys.exit(len(done) != len(threads))
"""


@pytest.mark.parametrize(
    ("slow_file", "statements"),
    [
        ("leaks.py", ["from raft.leaks import LeakWarning"]),
        ("connection.py", ["from labrun.isolated.wire_protocol import Connection, Frame"]),
        ("/tempfile.py", ["import tempfile", "import raft.leaks", "import labsim.thread_dump"]),
    ],
    ids=["moved", "split", "while a dependency of labrun is imported"],
)
def test_threads_import_old_paths_at_once(slow_file: str, statements: list[str]) -> None:
    """One thread runs the first statement and pauses in the slow file. Then a thread for each statement begins."""
    program = f"import labsim, raft; SLOW_FILE = {slow_file!r}{IN_THREADS}"
    subprocess.run([sys.executable, "-c", program, *statements], cwd=REPOSITORY, check=True)


@pytest.mark.parametrize("name", ["raft.leaks", "labwatch.causes.lab2", "labrun.isolated.wire_protocol"])
def test_old_path_runs_as_a_program(name: str) -> None:
    done = subprocess.run([sys.executable, "-m", name], cwd=REPOSITORY, capture_output=True)
    assert (done.returncode, done.stderr) == (0, b"")


def test_old_path_runs_the_main_function_of_its_module() -> None:
    done = subprocess.run([sys.executable, "-m", "labrun.virtual_time"], cwd=REPOSITORY, capture_output=True, text=True)
    assert "main(sys.argv[1])" in done.stderr  # it has got no argument


WAYS = [[], ["--sim"], ["--isolate"], ["--sim", "--isolate"]]


@pytest.mark.slow
@pytest.mark.parametrize("how", WAYS, ids="".join)
def test_own_module_hides_a_moved_one_and_the_others_stay(lab: Lab, how: list[str]) -> None:
    lab.solution("PAUSE = 0.01", "raft/delays.py")
    imports = "from raft.delays import PAUSE\nfrom raft.leaks import LeakWarning\n"
    lab.solution((REPOSITORY / "raft/skeleton.py").read_text() + imports, "raft/raft.py")
    test = "from raft.thread_report import describe_hang\n" + QUICK_TEST
    lab.run_quick("-k", "Other", "--raft", "raft/raft.py", *how, source=test).assert_outcomes(passed=1)


SERVICE_TEST = """
import pytest

pytestmark = getattr(pytest.mark, "3A")

def TestStarts3A(make_config):
    with make_config(1) as cfg:
        cfg.makeClient(cfg.All())
"""


@pytest.mark.slow
@pytest.mark.parametrize("how", WAYS, ids="".join)
def test_service_of_a_handout_imports_its_own_common(lab: Lab, how: list[str]) -> None:
    service = copy_sources(REPOSITORY / "kvraft", lab.pytester.path / "ann/kvraft")
    for name, line in (("common.py", "OWN = True"), ("client.py", "from kvraft.common import OWN")):
        (service / name).write_text(f"{(service / name).read_text()}\n{line}\n")
    lab.run_quick("--service", "ann", *how, source=SERVICE_TEST).assert_outcomes(passed=1)
