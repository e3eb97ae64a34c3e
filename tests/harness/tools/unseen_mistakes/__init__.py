"""Mistakes in services that were written without sight of the hunts, and a tool that counts how many a hunt finds.

They are in tests/harness/staff/solutions/unseen_mistakes/:

    designs/NAME/               a correct solution. If it has a raft.py, the service runs on that Raft
    mistakes/NAME/mistake.diff  the design's name, a description, and the edit
    mistakes/NAME/proof.py      a scenario that fails with the edit, and passes without it

The designs and the mistakes are model-written. Each mistake passes the lab's tests with seed 1. The names
that begin with a or b are the first set, after which the walks were generalised; c and d are the second set, and e is
the third.
"""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).parents[2] / "staff/solutions/unseen_mistakes"


class Mistake(NamedTuple):
    """One folder of `mistakes`."""

    folder: Path

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def design(self) -> Path:
        first_line = (self.folder / "mistake.diff").read_text().partition("\n")[0]
        return self.folder.parent.parent / "designs" / first_line.removeprefix("Design: ")

    def write(self, parent: Path) -> Path:
        """Copy the design into a folder, make the mistake there, and return the copy."""
        solution = shutil.copytree(self.design, parent / "solution", ignore=shutil.ignore_patterns("__pycache__"))
        subprocess.run(["git", "apply", "-p1", self.folder / "mistake.diff"], cwd=solution, check=True)
        return solution


def mistakes_in(folder: Path = FOLDER) -> list[Mistake]:
    return [Mistake(diff.parent) for diff in sorted(folder.glob("mistakes/*/mistake.diff"))]


def options_for(solution: Path) -> list[str]:
    """Return pytest's options that select a solution, and the last part of its lab."""
    server = (solution / "server.py").read_text()
    if "def StartKVServer" in server:
        return ["--service", str(solution), "-m", "3B"]
    if "make_end" in server:
        return ["--shardkv", str(solution), "-m", "4B"]
    return ["--shardctrler", str(solution), "-m", "4A"]
