"""Mistakes that were written without sight of the hunts, and a tool that counts how many a hunt finds.

They are in tests/harness/staff/solutions/unseen_mistakes/:

    designs/NAME/               a correct Raft or service. If a service has a raft.py, it runs on that Raft
    designs/NAME/raft.diff      makes the raft.py from another design's Raft
    mistakes/NAME/mistake.diff  the design's path in designs/, perhaps the part, a description, and the edit
    mistakes/NAME/proof.py      a scenario that fails with the edit, and passes without it

The designs and the mistakes are model-written. The names that begin with a to e are mistakes in services that pass the
lab's tests with seed 1; the walks were developed with them. Those with f are in Rafts, and those with g in services.
These 24 are the set `blind` of `bench_check`, which gives the README's figure.
"""

import re
from pathlib import Path
from typing import NamedTuple

from labrun.installation.labs import lab_of_part
from support.changes import solution_in, write_patched
from support.paths import copy_sources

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

    def _header(self, key: str) -> str:
        found = re.search(rf"^{key}: (.+)", (self.folder / "mistake.diff").read_text(), re.MULTILINE)
        return found[1] if found else ""

    def write_correct(self, folder: Path) -> Path:
        """Write the design into a new folder, and return the path for its lab's option."""
        copy_sources(self.design, folder)
        for diff in self.design.glob("*.diff"):
            write_patched(diff, folder)
        return solution_in(folder)

    def write(self, parent: Path) -> Path:
        """Copy the design into a folder, make the mistake there, and return the path for its lab's option."""
        self.write_correct(parent / "solution")
        return write_patched(self.folder / "mistake.diff", parent / "solution")

    def options_for(self, solution: Path) -> list[str]:
        """Return pytest's options that select a solution and the part."""
        return [lab_of_part(self.part).subject.option, str(solution), "-m", self.part]


def mistakes_in(folder: Path = FOLDER) -> list[Mistake]:
    return [Mistake(diff.parent) for diff in sorted(folder.glob("mistakes/*/mistake.diff"))]


def _last_part_of(service: Path) -> str:
    server = (service / "server.py").read_text()
    if "def StartKVServer" in server:
        return "3B"
    return "4B" if "make_end" in server else "4A"
