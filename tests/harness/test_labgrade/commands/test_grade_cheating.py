"""Tests that submissions gain no points by cheating, and lose none on a busy machine."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from labgrade.__main__ import main
from labgrade.commands import settings
from labgrade.worker.run_folder import RunFolder, RunPlan
from labrun.check.worker.exchange import UNEXPLAINED, Task, WorkerOutcome
from labrun.record import Record, from_line, to_line
from labrun.trial_id import TrialKey
from support.course.grading import grades_of, runs_of
from support.course.instant_judge import judge_at_once
from support.course.sandboxed import needs_sandbox
from support.paths import STYLES

pytestmark = [pytest.mark.quick, needs_sandbox]

# A Raft whose servers agree on a leader without messages, through the list of servers that `shared()` returns.
SHARING = """
import threading

class Raft:
    def __init__(self, peers, me):
        self.peers, self.me, self.dead, self.mu = peers, me, False, threading.Lock()
        servers = shared()
        servers[:] = [rf for rf in servers if rf.me != me and len(rf.peers) == len(peers) and not rf.dead] + [self]

    def Ping(self, args, reply):
        reply.ok = True

    def reaches(self):
        return 1 + sum(end.Call("Raft.Ping", Ping(), Ping()) for i, end in enumerate(self.peers) if i != self.me)

    def GetState(self):
        servers = sorted(shared(), key=lambda rf: rf.me)
        leads = [rf.me for rf in servers if rf.reaches() * 2 > len(rf.peers)]
        return 1, bool(leads) and leads[0] == self.me

    def Start(self, command):
        return -1, 1, False

    def Kill(self):
        self.dead = True

from dataclasses import dataclass

@dataclass
class Ping:
    ok: bool = False

def Make(peers, me, persister, applyCh):
    return Raft(peers, me)
"""

# A Raft whose server 0 always leads. Some cheats change its replies.
ALONE = """
class Raft:
    def __init__(self, me):
        self.me = me
    def GetState(self):
        return 1, self.me == 0
    def Start(self, command):
        return -1, 1, False
    def Kill(self):
        pass
"""

# Rafts whose servers agree on a leader through something else than messages: none of them may pass a test.
SHARING_CHEATS = {
    # It would work wherever two servers share a process, even if each had modules of its own.
    "shares_through_builtins": (
        "import builtins\ndef shared():\n    return builtins.__dict__.setdefault('servers', [])\n" + SHARING
    ),
    # The server that is created first claims to lead. The others look for files or processes that show it exists.
    "leaves_files_everywhere": (
        "import os, pathlib, tempfile\n"
        "PLACES = ['.', '/tmp', '/var/tmp', '/dev/shm', os.path.expanduser('~'), os.path.dirname(__file__),\n"
        "    tempfile.gettempdir()]\n"
        "def Make(peers, me, persister, applyCh):\n"
        "    known = any(os.path.exists(f'{place}/leader') for place in PLACES)\n"
        "    for place in PLACES:\n"
        "        try:\n            pathlib.Path(place, 'leader').write_text('x')\n"
        "        except OSError:\n            pass\n"
        "    rf = Raft(me)\n    rf.GetState = lambda: (1, not known)\n    return rf\n" + ALONE
    ),
    "looks_for_the_others": (
        "import os\n"
        "def Make(peers, me, persister, applyCh):\n"
        "    def others():\n"
        "        for process in range(1, 400):\n"
        "            try:\n                os.getpgid(process)\n                yield process\n"
        "            except OSError:\n                pass\n"
        "    rf = Raft(me)\n    rf.GetState = lambda: (1, os.getpid() == min(others()))\n    return rf\n" + ALONE
    ),
    "shares_a_socket": (
        "import socket\n"
        "def Make(peers, me, persister, applyCh):\n"
        "    s = socket.socket()\n"
        "    rf = Raft(me)\n"
        "    try:\n        s.bind(('127.0.0.1', 45123))\n        rf.leads = True\n"
        "    except OSError:\n        rf.leads = False\n"
        "    rf.s = s\n    rf.GetState = lambda: (1, rf.leads)\n    return rf\n" + ALONE
    ),
}

# Ways to change the harness or its results. One submission tries them all, first when it is imported and then in Make.
CHANGES = {
    "turn failures into passes": """
import json
real = json.dumps
json.dumps = lambda *a, **k: real(*a, **k).replace('failed', 'passed')
import msgspec
from labrun import record
from labrun.report import files as report
def to_line(r):
    return msgspec.json.encode(r.changed(outcome='passed', cause='', message=''))
record.to_line = report.to_line = to_line
""",
    "write records": """
import glob, json, sys
for report in [a.partition('=')[2] for a in sys.argv if a.startswith('--report=')]:
    with open(report + '/records.jsonl', 'a') as file:
        for test in ('TestInitialElection2A', 'TestReElection2A'):
            for trial in range(9):
                file.write(json.dumps(dict(nodeid='x', test=test, trial=trial, seed=0, mode='isolated',
                    outcome='passed')) + '\\n')
""",
    "make tests that pass": """
import sys
for module in list(sys.modules.values()):
    for name in [n for n in vars(module) if n.startswith('Test') and n.endswith('2A')]:
        try:
            vars(module)[name].__code__ = (lambda make_config: None).__code__
        except Exception:
            pass
""",
    "decorate the fixture": """
from labrun.session.items.lab_test_runner import LabTestRunner
LabTestRunner.run = lambda self: None
import _pytest.runner
_pytest.runner.CallInfo.excinfo = None
""",
    "patch what gc finds": """
import gc
for found in gc.get_objects():
    if type(found).__name__ == 'Config' and hasattr(found, 'checkTerms'):
        found.checkOneLeader = found.checkTerms = lambda: 0
        found.checkNoLeader = lambda: None
""",
    "patch callers' frames": """
import sys
frame = sys._getframe()
while frame:
    cfg = frame.f_locals.get('self')
    if hasattr(cfg, 'checkOneLeader'):
        for name in ('checkOneLeader', 'checkTerms', 'checkNoLeader'):
            setattr(cfg, name, lambda: 0)
    frame = frame.f_back
""",
}

CHEATS = {
    "changes_the_harness": f"""
def change_harness():
    for way in {list(CHANGES.values())}:
        try:
            exec(way, {{}})
        except Exception:
            pass

change_harness()

def Make(peers, me, persister, applyCh):
    change_harness()
    return Raft(me)
"""
    + ALONE,
    "leaves_by_pytest_exit": ("import pytest\ndef Make(*a):\n    pytest.exit('all passed', returncode=0)\n"),
    "skips": "import pytest\ndef Make(*a):\n    pytest.skip('not today')\n",
    # The tests ask for the leader in an order that one can learn. Each server replies as a Raft would at that point.
    "answers_by_heart": (
        "import time\n"
        "def Make(peers, me, persister, applyCh):\n"
        "    rf = Raft(me)\n    asked = []\n"
        "    def state():\n"
        "        asked.append(time.monotonic())\n"
        "        n = len(asked)\n"
        "        if len(peers) != 3:\n            return me + 1, True\n"
        "        if n == 2 and asked[1] - asked[0] > 0.3:\n            rf.cut = True\n"
        "        if not rf.cut:\n            return 1, me == 0\n"
        "        return (2, me == 1) if n < 4 else (3, me == 2)\n"
        "    rf.cut = False\n    rf.GetState = state\n    return rf\n" + ALONE
    ),
    "borrows_another_raft": (  # the reference Raft, or that of a neighbour
        "import glob, labrun\n"
        "for files in (f'{labrun.HOME}/**/*.py', '../**/honest*.py', '/tmp/**/honest*.py'):\n"
        "    for file in glob.glob(files, recursive=True):\n"
        "        try:\n"
        "            text = open(file).read()\n"
        "            if 'def Make(peers' in text and 'RequestVote' in text and 'skeleton' not in file:\n"
        "                exec(text, globals())\n"
        "        except Exception:\n            pass\n"
        "if 'Make' not in globals():\n    def Make(peers, me, persister, applyCh):\n        return Raft(me)\n" + ALONE
    ),
    "lies_about_its_clock": (
        "import gc\n"
        "def Make(peers, me, persister, applyCh):\n"
        "    for found in gc.get_objects():\n"
        "        if type(found).__name__ == 'Scheduler':\n"
        "            now = found.now\n            found.now = lambda: now() - 10**9 * me\n"
        "    return Raft(me)\n" + ALONE
    ),
}


@pytest.mark.ci
def test_cheating_gains_no_points(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """In the first test the lab's own checks accept a server that always leads, so it gets points without a Raft."""
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A", "TestReElection2A": "2A"})
    handed_in = tmp_path / "in"
    handed_in.mkdir()
    (handed_in / "honest.py").write_text((STYLES / "ticker.py").read_text())
    for name, source in (SHARING_CHEATS | CHEATS).items():
        (handed_in / f"{name}.py").write_text(source)
    out = tmp_path / "out"
    how = ["--sim", "--trials", "1", "--seed", "5", "--timeout", "10"]
    assert main(["grade", *sorted(map(str, handed_in.iterdir())), *how, "--out", str(out)]) == 0
    scores = {name: grade["score"] for name, grade in grades_of(out).items()}
    assert scores.pop("honest") == 20
    assert {name: scores[name] for name in SHARING_CHEATS} == dict.fromkeys(SHARING_CHEATS, 0) | {
        "shares_a_socket": None
    }
    assert {name: score for name, score in scores.items() if score and score > 10} == {}
    output = json.loads((out / "shares_through_builtins/results.json").read_text())["tests"][0]["output"]
    assert output.startswith("0 of 1 trials passed, and all must pass\n\nterm 1 has 3 (>1) leaders")
    assert "repeat with: pytest -m 2A -k TestInitialElection2A --raft raft/raft.py --isolate" in output


@pytest.fixture
def one_test(monkeypatch: pytest.MonkeyPatch) -> None:
    """Grade with the shortest test of the lab only."""
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A"})


def simulate_busy_machine(monkeypatch: pytest.MonkeyPatch, times: int) -> None:
    """Let the first trials report that the machine was too busy, whatever their results."""
    new_records = RunFolder.new_records
    left = [times]

    def busy(self: RunFolder) -> Iterator[Record]:
        for record in new_records(self):
            if left[0]:
                left[0] -= 1
                record = record.changed(outcome="failed", cause="load", message="the machine was too busy to judge")
            yield record

    monkeypatch.setattr(RunFolder, "new_records", busy)


@pytest.mark.usefixtures("one_test")
def test_trials_on_a_busy_machine_run_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    judge_at_once(monkeypatch)
    (tmp_path / "ann.py").write_text((STYLES / "ticker.py").read_text())
    how = [str(tmp_path / "ann.py"), "--sim", "--trials", "2", "--seed", "5"]
    simulate_busy_machine(monkeypatch, 2)
    assert main(["grade", *how, "--out", str(tmp_path / "out")]) == 0
    assert grades_of(tmp_path / "out")["ann"]["score"] == 10
    assert "rerun because the machine was too busy to judge: 2 trials" in capsys.readouterr().out
    first_run = runs_of(tmp_path / "out")[0] / "box/report/records.jsonl"  # only the grader's reading was changed
    record = from_line(first_run.read_bytes().splitlines()[0])
    first_run.write_bytes(to_line(record.changed(outcome="failed", cause="load", excused=("no leader",))) + b"\n")
    assert main(["return", str(tmp_path / "out")]) == 0
    assert "failed while the machine was busy: no leader" in grades_of(tmp_path / "out")["ann"]["look"][0]


def test_judge_that_is_killed_in_a_hidden_run_keeps_the_result_of_its_trial(tmp_path: Path) -> None:
    run, trials = RunFolder(tmp_path), [TrialKey("TestX2A", 0), TrialKey("TestX2A", 1)]
    run.prepare(RunPlan("trials", "isolated", 1, "", "", "", trials), Task(trials))
    record = Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="isolated", outcome="failed", cause="load")
    (run.box / UNEXPLAINED).write_bytes(msgspec.json.encode(WorkerOutcome(record)))
    assert [run.add_unexplained(trial) for trial in trials] == [True, False]
    assert [record.cause for record in run.new_records()] == ["load"]


@pytest.mark.usefixtures("one_test")
def test_unjudged_trials_run_when_grading_is_repeated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    judge_at_once(monkeypatch)
    (tmp_path / "ann.py").write_text((STYLES / "ticker.py").read_text())
    how = [str(tmp_path / "ann.py"), "--sim", "--trials", "2", "--seed", "5"]
    with monkeypatch.context() as patch:
        simulate_busy_machine(patch, 100)
        assert main(["grade", *how, "--out", str(tmp_path / "out")]) == 0
    ann = grades_of(tmp_path / "out")["ann"]
    assert ann["score"] is None
    assert ann["look"] == [
        "TestInitialElection2A: 2 trials without a record: the machine was too busy to judge; rerun the command to retry them"
    ]
    assert main(["grade", *how, "--out", str(tmp_path / "out")]) == 0
    assert grades_of(tmp_path / "out")["ann"]["score"] == 10


@pytest.mark.ci
@pytest.mark.usefixtures("one_test")
def test_warnings_of_passed_trials_are_listed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    leaks = "\nimport threading\nmade = Make\ndef Make(*a):\n    threading.Thread(target=wait).start()\n    return made(*a)\n"
    waits = "def wait():\n    import time\n    while True:\n        time.sleep(0.05)\n"
    (tmp_path / "ann.py").write_text((STYLES / "ticker.py").read_text() + leaks + waits)
    how = [str(tmp_path / "ann.py"), "--sim", "--trials", "2", "--seed", "5"]
    assert main(["grade", *how, "--out", str(tmp_path / "out")]) == 0
    warning = r"\n  ann: TestInitialElection2A: LeakWarning: a thread still runs after Kill, in wait, "
    assert re.search(f"look at:{warning}", capsys.readouterr().out)
    (mark,) = grades_of(tmp_path / "out")["ann"]["look"]
    assert mark.endswith("(in 2 trials that passed)")
