"""Tests of the warnings about code that works only while all servers share a process."""

import sys
from pathlib import Path

import pytest

from conftest import Lab
from labrun.solution import locate as solution
from labrun.solution.shared_state import shared

SOLUTION = """
from dataclasses import dataclass, make_dataclass
{top}

class Raft:
    def __init__(self, peers, me):
        self.peers, self.me = peers, me
        {init}
    def GetState(self):
        if self.me == 0:
            {ask}
        return 0, False
    def Hello(self, args, reply): pass
    def Start(self, command): return -1, 0, False
    def Kill(self): pass

def Make(peers, me, persister, applyCh):
    return Raft(peers, me)
"""
MAKES_CLASS = "make_dataclass('Args', [('Term', int, 0)])"
SENDS = "self.peers[1].Call('Raft.Hello', {0}(), {0}())"

# For each way to define a message class: the code, and whether graders refuse it.
CLASSES = {
    "for each call": ({"ask": f"Args = {MAKES_CLASS}; {SENDS.format('Args')}"}, True),
    "for each server": ({"init": f"self.Args = {MAKES_CLASS}", "ask": SENDS.format("self.Args")}, False),
    "only in the sender": ({"init": f"self.Args = me or {MAKES_CLASS}", "ask": SENDS.format("self.Args")}, True),
    "at import": ({"top": f"Renamed = {MAKES_CLASS}", "ask": SENDS.format("Renamed")}, False),
}


def write(lab: Lab, top: str = "", init: str = "pass", ask: str = "pass") -> None:
    lab.solution(SOLUTION.format(top=top, init=init, ask=ask))


@pytest.mark.slow
@pytest.mark.parametrize(("code", "refused"), CLASSES.values(), ids=CLASSES)
def test_warning_of_a_class_agrees_with_isolated_servers(lab: Lab, code: dict[str, str], refused: bool) -> None:
    write(lab, **code)
    result = lab.run_quick("--raft=raft.py", "--sim")
    result.assert_outcomes(passed=2, warnings=int(refused))
    assert ("graders will refuse this solution: labrpc: Raft.Hello" in result.stdout.str()) == refused
    if sys.platform != "win32":
        lab.run_quick("--raft=raft.py", "--sim", "--isolate", "-k", "TestQuick").assert_outcomes(
            passed=int(not refused), failed=int(refused)
        )


def test_passed_run_names_a_shared_variable_once(lab: Lab) -> None:
    write(lab, top="servers = {}", init="servers[me] = self", ask="servers[0].Start(1)")
    result = lab.run_quick("--raft=raft.py", "--sim", "--trials=2")
    result.assert_outcomes(passed=4, warnings=1)
    result.stdout.fnmatch_lines(
        ["*in grading each has its own: raft.py:3: the global servers, changed in Raft.__init__*"]
    )


def test_failure_names_a_shared_variable(lab: Lab) -> None:
    write(lab, top="terms = []", init="terms.append(me)", ask="return len(terms), False")
    result = lab.run_quick("--raft=raft.py", "--sim", "-k", "TestQuick")
    result.stdout.fnmatch_lines(["*- state that servers share *", "raft.py:3: the global terms, changed in *"])


USED = {
    "registry": "servers = {}\ndef f(me):\n    servers[me] = 1\n    return servers.get(0)",
    "numbers": "last = 0\ndef f():\n    global last\n    last += 1\n    return last",
    "class attribute": "class Raft:\n    log = []\n    def f(self): self.log.append(len(self.log))",
    "changed default": "def f(votes=[]):\n    votes.append(1)",
    "kept default": "class Raft:\n    def __init__(self, old=[]): self.log = old\n    def f(self): self.log.append(1)",
}
HARMLESS = {
    "counter": "sent = 0\ndef f():\n    global sent\n    sent += 1\n    print(sent)",
    "statistics": "calls = {}\ndef f(name):\n    calls[name] = calls.get(name, 0) + 1",
    "trace": "events = []\ndef f(event):\n    events.append(event)\n    if len(events) > 9:\n        DPrintf('%s', events)",
    "clock of a log": "t0 = 0\ndef debug(now):\n    global t0\n    t0 = t0 or now\n    age = now - t0",
    "empty default": "class Args:\n    def __init__(self, Entries=[]): self.Entries = Entries",
}


@pytest.mark.quick
@pytest.mark.parametrize("name", [*USED, *HARMLESS])
def test_only_variables_that_can_affect_a_server_are_used(tmp_path: Path, name: str) -> None:
    (tmp_path / "raft.py").write_text((USED | HARMLESS)[name])
    found = solution.find("raft.py", tmp_path)
    assert (len(shared(found)), len(shared(found, only_used=True))) == (1, int(name in USED))


@pytest.mark.quick
def test_variable_in_an_imported_module_is_found(tmp_path: Path) -> None:
    (tmp_path / "raft.py").write_text("import storage")
    (tmp_path / "storage.py").write_text(USED["registry"])
    (line,) = shared(solution.find("raft.py", tmp_path))
    assert line.startswith("storage.py:1: the global servers")


@pytest.mark.quick
@pytest.mark.parametrize(
    ("source", "is_named"),
    [
        ("random.seed(int(time.time()))", True),
        ("SEED = 1; generator = random.Random(SEED)", True),
        ("def Make(me): random.seed(42)", True),
        ("def Make(me): random.seed(time.time_ns() + me)", False),
        ("random.seed(); random.seed(None); random.seed(time.time())", False),
        ("random.seed(42)\ndef Make(me): random.seed(me)", False),
        ("random.seed(42); jitter = random.Random()", True),
        ("if DEBUG: random.seed(1)", False),
    ],
)
def test_seed_that_all_processes_share_is_named(tmp_path: Path, source: str, is_named: bool) -> None:
    (tmp_path / "raft.py").write_text(source)
    lines = shared(solution.find("raft.py", tmp_path), only_used=True)
    assert [line.partition(". ")[0] for line in lines] == ["raft.py:1: the random generator"] * is_named


SET_UP = """
import builtins, functools, logging
assert exit and quit
if not hasattr(logging, "is_set_up"):
    logging.is_set_up = True
    logging.setLogRecordFactory(functools.partial(logging.LogRecord))
    builtins.print = functools.partial(print, flush=True)
assert print.keywords and logging.getLogRecordFactory().func
"""


def test_solution_may_set_up_builtins_and_logging_once(lab: Lab) -> None:
    write(lab, top=SET_UP)
    lab.run_quick("--raft=raft.py").assert_outcomes(passed=2)
    if sys.platform != "win32":
        lab.run_quick("--raft=raft.py", "--sim", "--isolate").assert_outcomes(passed=2)
