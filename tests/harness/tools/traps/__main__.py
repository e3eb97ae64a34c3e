"""Check that the lab finds and explains the traps: the harmful mistakes that the assignments warn about.

    python -m tests.harness.tools.traps [PART or NAME ...]

The tool plants each trap in one or more correct solutions ("designs"), and runs only the test or written scenario that
should find it, with the command that a student would use. It then checks that the final screen of the first finding
points to the trap (see reports.py).

The exit status is 1 if any seed misses a trap. It is also 1 if a report does not point to its trap, unless
known_misses.py lists that trap.
"""

import argparse
import multiprocessing
import sys
from collections import Counter
from functools import partial
from pathlib import Path

from .measuring import HARMLESS, PLANTED, Measured, measure


def print_totals(results: list[Measured]) -> None:
    """Print a line for lab 2, lab 3, and each part of lab 4."""
    solutions, found, explained = Counter(), Counter(), Counter()
    for result in results:
        part = PLANTED[result.name].part
        subject = f"part {part}" if part.startswith("4") else f"lab {part[0]}"
        solutions[subject] += 1
        found[subject] += not result.missed_seeds
        explained[subject] += not result.fault
    for subject, count in solutions.items():
        print(
            f"{subject}: {count} broken solutions, {found[subject]} found with each seed, {explained[subject]} explained"
        )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("selected", nargs="*", metavar="PART or NAME", help="the traps to plant (default: all)")
    parser.add_argument("--seed", type=int, default=1, help="first seed (default: 1)")
    parser.add_argument("--seeds", type=int, default=3, help="number of seeds (default: 3)")
    parser.add_argument(
        "--among",
        choices=["tests", "scenarios"],
        help="run all of the part's tests or scenarios until one finds the mistake",
    )
    parser.add_argument("--designs", type=int, help="number of designs per mistake (default: all)")
    parser.add_argument("--python", help="run the lab version installed for this interpreter")
    parser.add_argument("--screens", type=Path, metavar="FOLDER", help="save the screens in FOLDER")
    parser.add_argument("--write", type=Path, metavar="FOLDER", help="write the broken solutions to FOLDER, and exit")
    parser.add_argument("-n", type=int, default=2, help="number of processes (default: 2)")
    options = parser.parse_args()
    selected = [p for p in PLANTED.values() if not options.selected or {p.part, p.name} & set(options.selected)]
    cases = [(planted.name, design) for planted in selected for design in list(planted.designs)[: options.designs]]
    if options.write:
        for name, design in cases:
            (options.write / name / design).mkdir(parents=True)
            print(PLANTED[name].part, PLANTED[name].designs[design](options.write / name / design))
        return 0

    results = []
    seeds = range(options.seed, options.seed + options.seeds)
    with multiprocessing.Pool(options.n, maxtasksperchild=20) as pool:
        for result in pool.imap(partial(measure, seeds=seeds, among=options.among, python=options.python), cases):
            results.append(result)
            print(result, flush=True)
            if options.screens:
                options.screens.mkdir(exist_ok=True)
                (options.screens / f"{result.name}.{result.design}.txt").write_text(result.screen, "utf-8")
    for harmless in () if options.selected else HARMLESS:
        print(f"not planted: {harmless.part} {harmless.trap}: {harmless.reason}")
    print_totals(results)
    return not all(result.is_acceptable for result in results)


if __name__ == "__main__":
    sys.exit(main())
