"""Compare the failure rates of the gallery's broken solutions under `--sim` and `--sim --isolate`.

    python -m tests.harness.tools.compare_modes [--real N] [NAME ...]

Each solution runs the test that catches it: 10 trials in each mode, and up to 80 if the rates differ. With `--real`,
solutions whose rates still differ also run on real threads, to show which mode is wrong. The exit status is 1 if any
rates differ.
"""

from __future__ import annotations

import argparse
import math
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from labgrade.commands import gallery
from labrun import HOME
from labrun.catalog import lab_of_part
from labrun.record import from_line
from labrun.report import RECORDS

SIM, ISOLATED, REAL = ("--sim",), ("--sim", "--isolate"), ()
ROUNDS = (10, 10, 20, 40)  # trials that each round adds
MAX_GAP = 0.2  # between two rates that count as equal

Failures = list[bool]  # for each trial, whether it failed


def run_trials(bug: gallery.Bug, mode: Sequence[str], first_seed: int, trials: int) -> Failures:
    """Run the test that catches a bug. Raises RuntimeError if pytest does not finish all trials."""
    option = lab_of_part(bug.part).subject.option
    test = f"tests/test_{bug.part.lower()}.py::{bug.test}"
    with tempfile.TemporaryDirectory() as folder:
        options = [option, str(bug.path), f"--seed={first_seed}", f"--trials={trials}", f"--report={folder}", *mode]
        done = subprocess.run([sys.executable, "-m", "pytest", test, *options], cwd=HOME, capture_output=True)
        file = Path(folder, RECORDS)
        failures = [not from_line(line).passed for line in file.read_bytes().splitlines()] if file.exists() else []
    if len(failures) != trials:
        raise RuntimeError(f"{bug.name}: pytest ran {len(failures)} of {trials} trials\n{done.stderr.decode()}")
    return failures


def gap(first: Failures, second: Failures) -> float:
    """The difference between the rates of equally many trials."""
    return abs(sum(first) - sum(second)) / len(first)


def differ(first: Failures, second: Failures) -> bool:
    """Whether the rates are far apart, and by more than 2.5 standard errors, which chance does once in 80 times."""
    rate = (sum(first) + sum(second)) / (2 * len(first))
    return gap(first, second) >= max(MAX_GAP, 2.5 * math.sqrt(2 * rate * (1 - rate) / len(first)))


def compare(run: Callable[[Sequence[str], int, int], Failures]) -> tuple[Failures, Failures]:
    """Run rounds of trials in both modes until their rates are close. `run` takes a mode, a seed and a number."""
    simulated: Failures = []
    isolated: Failures = []
    for trials in ROUNDS:
        seed = len(simulated) + 1
        simulated += run(SIM, seed, trials)
        isolated += run(ISOLATED, seed, trials)
        if gap(simulated, isolated) < MAX_GAP:
            break
    return simulated, isolated


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="the broken solutions to run (default: all)")
    parser.add_argument("--real", type=int, default=0, metavar="N", help="run N real-thread trials if the rates differ")
    args = parser.parse_args()
    bugs = [bug for bug in gallery.bugs() if bug.test and (bug.name in args.names or not args.names)]
    if unknown := set(args.names) - {bug.name for bug in bugs}:
        parser.error(f"the gallery has no {min(unknown)} that a test catches")

    def show(name: str, test: str, *cells: str) -> None:
        print(f"{name:52}{test:36}" + "".join(f"{cell:>12}" for cell in cells), flush=True)

    show("failed trials of", "test", "--sim", "--isolate", "real" if args.real else "")
    different = []
    for bug in bugs:
        results = list(compare(lambda *how, bug=bug: run_trials(bug, *how)))
        if differ(*results):
            different.append(bug.name)
            if args.real:
                results.append(run_trials(bug, REAL, 1, args.real))
        show(bug.name, bug.test, *(f"{sum(failures)} of {len(failures)}" for failures in results))
    print(f"\nthe rates differ for {', '.join(different)}" if different else "\nno rates differ")
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main())
