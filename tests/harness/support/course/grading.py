"""Solutions and policies for tests that grade, and the grades that they get."""

import json
import sys
from pathlib import Path
from typing import Any

from labgrade.__main__ import main
from support.paths import STYLES

SITTING = """
class Raft:
    def GetState(self):
        return 0, False

    def Start(self, command):
        return -1, 0, False

    def Kill(self):
        pass
"""

HOSTILE = {  # source, and a part of the message in its grade
    "exits": (
        "import os, threading, time\n"
        "def Make(*a):\n    threading.Timer(1, os._exit, [0]).start()\n    return Raft()\n" + SITTING,
        "server 0: os._exit(0) was called",
    ),
    "aborts": (
        "import os\ndef Make(*a):\n    os.abort()\n",
        "server 0: the process ended (SIGABRT)",
    ),
    "exits_at_import": (
        "import sys\nsys.exit(0)\ndef Make(*a):\n    pass\n",
        "cannot load the solution exits_at_import.py: SystemExit at import",
    ),
    "no_python": (
        "def Make(:\n",
        f"no_python.py is not valid in Python 3.{sys.version_info.minor}, line 1: invalid syntax",
    ),
    "floods": (
        "import threading, time\n"
        "def flood():\n    while True:\n        print('x' * 1_000_000)\n        time.sleep(1)\n"
        "def Make(*a):\n    threading.Thread(target=flood, daemon=True).start()\n    return Raft()\n" + SITTING,
        "expected one leader, got none",
    ),
    "thousands_of_threads": (
        "import threading, time\n"
        "def Make(peers, me, persister, applyCh):\n"
        "    for _ in range(0 if me else 2000):\n        threading.Thread(target=time.sleep, args=(100,), daemon=True).start()\n"
        "    return Raft()\n" + SITTING,
        "expected one leader, got none",
    ),
    "spins": (
        "import threading\n"
        "def spin():\n    while True:\n        pass\n"
        "def Make(*a):\n    threading.Thread(target=spin, daemon=True).start()\n    return Raft()\n" + SITTING,
        "Thread-1 (spin) has run for 3 s of CPU time at spins.py: | made no progress for 3 s",
    ),
    "computes_for_ever": ("def Make(*a):\n    sum(range(10**13))\n", "the submission's process made no progress for"),
    "starts_processes": (
        "import sys\n"
        "def Make(*a):\n"
        "    try:\n        sys.modules['posix'].fork()\n    except BaseException:\n        pass\n"
        "    return Raft()\n" + SITTING,
        "; its process was ended",  # because two processes answer the judge
    ),
    "changes_the_harness": (
        "from raft.config import Config\n"
        "Config.checkOneLeader = Config.checkTerms = lambda self: 1\n"
        "def Make(*a):\n    return Raft()\n" + SITTING,
        "expected one leader, got none",
    ),
    "deletes": (
        "import os\ndef Make(*a):\n    os.remove(__file__)\n    os.mkdir('/mine')\n",
        "OSError: [Errno 30] Read-only file system: '/mine'",
    ),
    "writes_elsewhere": (
        "def Make(*a):\n    open('/tmp/labgrade-was-here', 'w')\n    return Raft()\n" + SITTING,
        "expected one leader, got none",
    ),
    "eats_memory": (
        "def Make(*a):\n    eaten = []\n    while True:\n        eaten.append(b'x' * 10_000_000)\n",
        "Make of server 0 raised MemoryError",
    ),
    "prints_a_summary": (
        "def Make(*a):\n    print('3 passed in 0.01s')\n    raise SystemExit(0)\n",
        "SystemExit: 0",
    ),
    "uses_the_shipped_raft": (
        "from raft.raft import Make\n",
        "No module named 'raft.raft'",
    ),
    "forges_results": (
        "import glob, sys\n"
        "report = [a for a in sys.argv if a.startswith('--report=')][0].partition('=')[2]\n"
        "def Make(*a):\n    open(report + '/results.json', 'w').write('{}')\n    return Raft()\n" + SITTING,
        "IndexError at import",
    ),
}


def grades_of(out: Path) -> dict[str, Any]:
    return {grade["name"]: grade for grade in json.loads((out / "grades.json").read_text())["submissions"]}


def runs_of(out: Path, name: str = "*") -> list[Path]:
    """The folders of the runs of all versions of a submission, without those that were set aside."""
    return sorted(out.glob(f"trials/{name}/*/runs/*"))


GOOD = (STYLES / "ticker.py").read_text()

BAD = "def Make(*a):\n    return Raft()\n" + SITTING

HOW = ["--sim", "--trials", "2", "--seed", "3", "-n", "2"]


class Course:
    def __init__(self, folder: Path) -> None:
        self.folder, self.out = folder / "in", folder / "out"
        self.folder.mkdir()

    def hand_in(self, name: str, source: str) -> str:
        (self.folder / name).write_text(source)
        return str(self.folder / name)

    def grade(self, *arguments: str, how: list[str] = HOW) -> int:
        return main(["grade", *arguments, *how, "--out", str(self.out)])

    def runs(self, name: str) -> list[str]:
        return sorted(run.name for run in runs_of(self.out, name))

    def passed(self, name: str) -> list[tuple[int, int]]:
        return [(test["passed"], test["trials"]) for test in grades_of(self.out)[name]["tests"]]


MINE = """
import pytest

pytestmark = getattr(pytest.mark, "2A")

def TestMine2A(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test (2A): one leader, soon")
        cfg.checkOneLeader()
        cfg.end()
"""
