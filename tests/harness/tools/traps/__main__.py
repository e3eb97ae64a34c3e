"""See whether the lab finds each planted trap.

    python -m tests.harness.tools.traps [PART or NAME ...]

Each design of a mistake runs only the test or fixed scenario that should find it. Exits with 1 after a miss.
"""

from __future__ import annotations

import argparse
import multiprocessing
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from . import finding, lab2, lab3, lab4

PLANTED = {planted.name: planted for lab in (lab2, lab3, lab4) for planted in lab.PLANTED}
HARMLESS = [harmless for lab in (lab2, lab3, lab4) for harmless in lab.HARMLESS]


def measure(case: tuple[str, str], seeds: range, among: str | None = None) -> tuple[bool, str]:
    """Return whether each seed finds a design of a mistake, and a line about the first findings."""
    name, design = case
    planted = PLANTED[name]
    began = time.process_time()
    found = {}
    with tempfile.TemporaryDirectory() as folder:
        target = finding.target_for(planted.part, planted.designs[design](Path(folder)))
        choices = {"tests": finding.tests_of(planted.part), "scenarios": finding.scenarios_of(target)}
        for seed in seeds:
            for finder in choices[among] if among else planted.found_by.split():
                if text := finding.run(target, finder, seed).finding:
                    found[seed] = f"{finder}: {' '.join(text.split())[:70]}"
                    break
    is_found = len(found) == len(seeds)
    figures = f"{len(found)} of {len(seeds)} in {time.process_time() - began:.1f} s"
    first = next(iter(found.values()), "")
    return is_found, f"{'found ' if is_found else 'MISSED'} {planted.part} {name}, {design}: {figures}; {first}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("selected", nargs="*", metavar="PART or NAME")
    parser.add_argument("--seed", type=int, default=1, help="the first one (default: 1)")
    parser.add_argument("--seeds", type=int, default=3, help="how many (default: 3)")
    parser.add_argument(
        "--among", choices=["tests", "scenarios"], help="try all of the part's, up to the first finding"
    )
    parser.add_argument("--write", type=Path, metavar="FOLDER", help="only write the broken solutions")
    parser.add_argument("-n", type=int, default=2, help="processes (default: 2)")
    options = parser.parse_args()
    selected = [p for p in PLANTED.values() if not options.selected or {p.part, p.name} & set(options.selected)]
    cases = [(planted.name, design) for planted in selected for design in planted.designs]
    if options.write:
        for name, design in cases:
            (options.write / name / design).mkdir(parents=True)
            print(PLANTED[name].part, PLANTED[name].designs[design](options.write / name / design))
        return 0
    found = 0
    seeds = range(options.seed, options.seed + options.seeds)
    with multiprocessing.Pool(options.n, maxtasksperchild=20) as pool:
        for is_found, line in pool.imap(partial(measure, seeds=seeds, among=options.among), cases):
            found += is_found
            print(line, flush=True)
    for harmless in () if options.selected else HARMLESS:
        print(f"not planted: {harmless.part} {harmless.trap}: {harmless.reason}")
    print(f"{found} of {len(cases)} solutions with {len(selected)} mistakes are found with each seed")
    return found < len(cases)


if __name__ == "__main__":
    sys.exit(main())
