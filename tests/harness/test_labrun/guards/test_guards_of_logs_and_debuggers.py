"""Tests of what students leave in their Raft: log files, logging libraries and calls of the debugger."""

import logging
import sys

import pytest

from conftest import ISOLATE
from labrun.guards.debugger_calls import debugger_replaced
from labrun.run.hiding import no_output
from labrun.solution.libraries import own_libraries
from labsim import World
from support.changes import INHERITED, changed

pytestmark = pytest.mark.platform

FAILS = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestFails2A(make_config):
    with make_config(1) as cfg:
        cfg.rafts[0].GetState()
        cfg.fail("expected one leader, got none")
"""

LIBRARY = """
import atexit

files = []
atexit.register(lambda: [file.close() for file in files])

def add(path):
    files.append(open(path, "a", buffering=1))

def info(line):
    for file in files:
        print(line, file=file)
"""


def get_state(statement):
    return f"    def GetState(self):\n        {statement}\n        return 0, False\n"


@pytest.fixture
def libraries(tmp_path, monkeypatch):
    """A folder of importable libraries, with one that keeps its log files as loguru does."""
    (tmp_path / "tinylog.py").write_text(LIBRARY)
    monkeypatch.syspath_prepend(tmp_path)
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--trials=2", "--sim-check", ISOLATE])
def test_repetition_of_a_failure_writes_no_log(lab, how):
    top = "import logging\nlogging.basicConfig(filename='raft.log', level='INFO')"
    lab.solution(changed(INHERITED, methods=get_state("logging.info('asked')"), top=top))
    result = lab.run_quick("--sim", "--raft=raft.py", "--trials=2", how, source=FAILS)
    result.assert_outcomes(failed=2)
    assert (lab.pytester.path / "raft.log").read_text().count("asked") == 2
    assert "ended differently" not in result.stdout.str()


@pytest.mark.quick
def test_hidden_run_logs_nothing_to_pytest(tmp_path, caplog):
    program = tmp_path / "program.py"
    program.write_text("import logging\nlogging.error('again')")
    with no_output(), World("hidden", fresh=[]) as world:
        world.load("program", program)
    logging.error("afterwards")
    assert caplog.messages == ["afterwards"]


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--trials=3"], ids=["virtual", "real"])
def test_library_with_state_writes_each_line_once(lab, libraries, how):
    top = f"sys.path.append({str(libraries)!r})\nimport tinylog\ntinylog.add('raft.log')"
    lab.solution(changed(INHERITED, methods=get_state("tinylog.info('asked')"), top=top))
    lab.run_quick("--raft=raft.py", "--trials=3", how, source=FAILS).assert_outcomes(failed=3)
    assert (lab.pytester.path / "raft.log").read_text() == "asked\n" * 3


@pytest.mark.quick
def test_only_libraries_with_state_and_their_users_are_forgotten(libraries, monkeypatch):
    (libraries / "course_log.py").write_text("import tinylog")
    (libraries / "stateless.py").write_text("")
    with own_libraries(lambda path: False):
        tinylog = __import__("course_log").tinylog
        __import__("stateless")
        tinylog.add(libraries / "raft.log")
    assert sys.modules.pop("stateless")
    assert sys.modules.keys().isdisjoint({"tinylog", "course_log"})
    assert tinylog.files[0].closed


@pytest.mark.quick
@pytest.mark.parametrize(
    ("statement", "name"),
    [
        ("breakpoint()", "breakpoint()"),
        ("import pdb; pdb.set_trace()", "pdb.set_trace()"),
        ("from pdb import set_trace; set_trace(header='here')", "pdb.set_trace()"),
        ("import pdb; pdb.Pdb().set_trace()", "set_trace()"),
        ("pytest.set_trace()", "pytest.set_trace()"),
        ("import pdb\ntry: 1 / 0\nexcept Exception: pdb.post_mortem()", "pdb.post_mortem()"),
        ("import code; code.interact()", "code.interact()"),
    ],
)
def test_each_way_into_a_debugger_is_named_with_its_line(statement, name):
    calls = []
    with debugger_replaced(lambda call, frame: calls.append((call, frame.f_code.co_filename, frame.f_lineno))):
        exec(compile(statement, "raft.py", "exec"), {"pytest": pytest})
    ((call, *place),) = calls
    assert call.endswith(name)
    assert place == ["raft.py", len(statement.splitlines())]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "message"),
    [
        pytest.param(
            ["--sim", "--isolate"],
            "*pdb.set_trace() was called: * without --isolate; *in GetState, *raft.py:10*",
            marks=ISOLATE.marks,
        ),
        (["--sim", "-n1"], "*pdb.set_trace() at raft.py, line 10: the debugger needs a run without -n*"),
        (["--check=300"], "*pdb.set_trace() at raft.py, line 10: *without*"),
    ],
    ids=["isolated", "xdist", "check"],
)
def test_set_trace_fails_the_test_where_no_terminal_can_answer(lab, options, message):
    lab.solution(changed(INHERITED, methods=get_state("import pdb; pdb.set_trace()")))
    lab.run_quick("--raft=raft.py", "-m2A", *options, source=FAILS).stdout.fnmatch_lines([message])


@pytest.mark.quick
def test_hidden_run_does_not_stop_in_the_debugger():
    with no_output():
        exec("import pdb; pdb.set_trace(); pdb.Pdb().set_trace(); breakpoint()")
        assert not hasattr(getattr(sys.gettrace(), "__self__", None), "set_trace")


SWALLOWS = """
import threading, time

class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.pause = 0.01
        threading.Thread(target=self.ticker).start()

    def ticker(self):
        while True:
            try:
                time.sleep(self.pause)
            except:
                print("swallowed")

    def GetState(self):
        return 1, False

    def Start(self, command):
        return -1, 1, False

Make = Raft
"""


@pytest.mark.parametrize("how", ["--sim", "--race", "--trials=1"], ids=["virtual", "race", "real"])
def test_bare_except_gets_one_warning_with_its_line(lab, how):
    lab.solution(SWALLOWS)
    result = lab.run_quick("--raft=raft.py", "-kTestQuick", "-s", how)
    result.assert_outcomes(passed=1)
    shown = result.stdout.str()
    assert shown.count("raft.py:13: SwallowedExitWarning") == 1
    assert 0 < shown.count("swallowed") <= 3 * 3


def test_bare_except_fails_the_test_if_warnings_are_errors(lab):
    lab.solution(SWALLOWS)
    result = lab.run_quick("--raft=raft.py", "-kTestQuick", "--sim", "-Werror:a handler swallows")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*raft.py:13. Write `except Exception:`*"])
