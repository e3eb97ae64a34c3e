"""Plant one trap, and look for it. A pool's processes cannot import these names from a package's `__main__`."""

import tempfile
from pathlib import Path
from typing import NamedTuple

from labrun.session.command_line.collection import names_in_part

from . import lab2, lab2_independent, lab3, lab4, reports
from .known_misses import KNOWN_MISSES

PLANTED = {planted.name: planted for lab in (lab2, lab2_independent, lab3, lab4) for planted in lab.PLANTED}
HARMLESS = [harmless for lab in (lab2, lab2_independent, lab3, lab4) for harmless in lab.HARMLESS]


class Measured(NamedTuple):
    """The result for one design of a mistake."""

    name: str
    design: str
    missed_seeds: list[int]
    first_finding: str  # the test or the scenario
    screen: str  # of the first finding
    fault: str  # of the screen; "" if it leads to the mistake

    @property
    def is_acceptable(self) -> bool:
        is_known_miss = self.name in KNOWN_MISSES and "internal error" not in self.fault
        return not self.missed_seeds and (not self.fault or is_known_miss)

    def __str__(self) -> str:
        case = f"{PLANTED[self.name].part} {self.name}, {self.design}"
        if self.missed_seeds:
            return f"MISSED      {case}: with the seeds {self.missed_seeds}"
        if self.fault:
            return f"{'known miss ' if self.is_acceptable else 'UNEXPLAINED'} {case}: the screen {self.fault}"
        return f"explained   {case}: {self.first_finding}"


def measure(case: tuple[str, str], seeds: range, among: str | None = None, python: str | None = None) -> Measured:
    """Look for a design of a mistake with each seed, and read the screen of the first finding."""
    name, design = case
    planted = PLANTED[name]
    missed_seeds = []
    first_finding = screen = ""
    with tempfile.TemporaryDirectory() as folder:
        solution = planted.designs[design](Path(folder))
        finders = (
            {"tests": names_in_part(planted.part), "scenarios": [""]}[among] if among else planted.found_by.split()
        )
        for seed in seeds:
            for finder in finders:
                seen = reports.run_finder(planted.part, solution, finder, seed, python)
                if seen.has_found:
                    break
            else:
                missed_seeds.append(seed)
                continue
            if not screen:
                first_finding, screen = finder, seen.screen
        fault = reports.fault_of(screen, planted, design, solution)
    return Measured(name, design, missed_seeds, first_finding, screen, fault)
