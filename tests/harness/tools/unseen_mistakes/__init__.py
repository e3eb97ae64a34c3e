"""Mistakes that were written without sight of the hunts, and a tool that counts how many a hunt finds.

They are in tests/harness/staff/solutions/unseen_mistakes/:

    designs/NAME/               a correct Raft or service. If a service has a raft.py, it runs on that Raft
    mistakes/NAME/mistake.diff  the design's name, perhaps the part, a description, and the edit
    mistakes/NAME/proof.py      a scenario that fails with the edit, and passes without it

The designs and the mistakes are model-written. The names that begin with a to e are mistakes in services that pass the
lab's tests with seed 1; the walks were developed with them. Those with f are in Rafts, and those with g in services.
These 24 are the set `blind` of `bench_check`, which gives the README's figure.
"""

import re
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

from labrun.installation.labs import lab_of_part

BLIND = ("f", "g")
FOLDER = Path(__file__).parents[2] / "staff/solutions/unseen_mistakes"


class Mistake(NamedTuple):
    """One folder of `mistakes`."""

    folder: Path

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def design(self) -> Path:
        return self.folder.parent.parent / "designs" / self._header("Design")

    @property
    def part(self) -> str:
        """The part that the header names, or else the last part of the design's lab."""
        return self._header("Part") or _last_part_of(self.design)

    @property
    def correct(self) -> Path:
        """The design, as the path for its lab's option."""
        return _solution_in(self.design)

    def _header(self, key: str) -> str:
        found = re.search(rf"^{key}: (.+)", (self.folder / "mistake.diff").read_text(), re.MULTILINE)
        return found[1] if found else ""

    def write(self, parent: Path) -> Path:
        """Copy the design into a folder, make the mistake there, and return the path for its lab's option."""
        solution = shutil.copytree(self.design, parent / "solution", ignore=shutil.ignore_patterns("__pycache__"))
        subprocess.run(["git", "apply", "-p1", self.folder / "mistake.diff"], cwd=solution, check=True)
        return _solution_in(solution)

    def options_for(self, solution: Path) -> list[str]:
        """Return pytest's options that select a solution and the part."""
        return [lab_of_part(self.part).subject.option, str(solution), "-m", self.part]


def mistakes_in(folder: Path = FOLDER) -> list[Mistake]:
    return [Mistake(diff.parent) for diff in sorted(folder.glob("mistakes/*/mistake.diff"))]


def _solution_in(folder: Path) -> Path:
    return folder if (folder / "server.py").exists() else folder / "raft.py"


def _last_part_of(service: Path) -> str:
    server = (service / "server.py").read_text()
    if "def StartKVServer" in server:
        return "3B"
    return "4B" if "make_end" in server else "4A"
