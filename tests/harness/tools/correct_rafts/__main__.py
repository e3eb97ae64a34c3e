"""Generate correct Rafts, run each one in every mode, and report the false alarms.

    python -m tests.harness.tools.correct_rafts --seeds 200 -n 4
    python -m tests.harness.tools.correct_rafts --with ticks pipelining --modes hunt --scenarios 50
    python -m tests.harness.tools.correct_rafts --modes hunt --part 2D --scenarios 1    # the written scenarios
    python -m tests.harness.tools.correct_rafts --first 17 --write FOLDER

The tool shrinks each false alarm to the design variations that cause it. The exit status is 1 if it finds any.
"""

import argparse
import functools
import shlex
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .generator import VARIATIONS, draw, is_available, named
from .modes import HUNTED_PARTS, MODES, USUAL_MODES, Run, shrink
from .variation import Variation, write_raft

SANDBOX_INTERVAL = 10  # seeds


def parse_arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--first", type=int, default=1, metavar="SEED", help="first seed (default: 1)")
    add("--seeds", type=int, default=10, metavar="N", help="the number of Rafts (default: 10)")
    add(
        "--with",
        dest="names",
        nargs="*",
        choices=VARIATIONS,
        metavar="NAME",
        help="use these variations instead of random ones",
    )
    add(
        "--modes",
        nargs="+",
        choices=MODES,
        help=f"modes to run (default: {', '.join(USUAL_MODES)}, plus sandbox for every tenth seed)",
    )
    add("--scenarios", type=int, default=Run.scenarios, metavar="N", help="walks per hunt (default: %(default)s)")
    add("--part", choices=sorted(set(HUNTED_PARTS)), default="", help="part of each hunt (default: chosen by the seed)")
    add("--no-shrink", action="store_true", help="do not shrink false alarms; list all of the Raft's variations")
    add("--python", default=sys.executable, help="interpreter that has another lab version installed")
    add("--write", type=Path, metavar="FOLDER", help="write the first Raft to this new folder, and exit")
    add("-n", type=int, default=1, help="the number of Rafts to run in parallel (default: 1)")
    options = parser.parse_args(argv)
    if options.write and options.write.exists():
        parser.error(f"--write: {options.write} exists; name a new folder")
    return options


def variations_for(options: argparse.Namespace, seed: int) -> list[Variation]:
    return draw(seed) if options.names is None else named(options.names)


def modes_for(options: argparse.Namespace, seed: int) -> Sequence[str]:
    if options.modes:
        return options.modes
    return USUAL_MODES if seed % SANDBOX_INTERVAL else (*USUAL_MODES, "sandbox")


def try_seed(options: argparse.Namespace, seed: int) -> bool:
    """Run a seed's Raft, print its faults, and return whether it has none."""
    variations = variations_for(options, seed)
    reports = []
    for mode in modes_for(options, seed):
        run = Run(mode, seed, options.scenarios, options.python, options.part)
        if faults := run.faults(variations):
            causes = variations if options.no_shrink else shrink(variations, run.faults)
            reports.append(describe(run, faults, causes))
    print("\n".join(reports) or f"passed  seed {seed}", flush=True)
    return not reports


def describe(run: Run, faults: Sequence[str], causes: Sequence[Variation]) -> str:
    """Return the faults of a run, with the commands that show them."""
    names = " ".join(variation.name for variation in causes)
    lines = [
        f"FAULT   seed {run.seed}, {run.mode}",
        *faults,
        f"python -m {__package__} --write FOLDER --with {names}",
        f"cd FOLDER && python -m {shlex.join(run.arguments)}",
    ]
    return "\n    ".join(lines)


def main(argv: Sequence[str] | None = None) -> int:
    options = parse_arguments(argv)
    if options.write:
        print(write_raft(options.write, variations_for(options, options.first)))
        return 0
    if missing := [variation.library for variation in VARIATIONS.values() if not is_available(variation)]:
        print(f"left out, because they are not installed: {', '.join(missing)}")
    seeds = range(options.first, options.first + options.seeds)
    with ThreadPoolExecutor(options.n) as pool:
        passed = sum(pool.map(functools.partial(try_seed, options), seeds))
    print(f"{passed} of {len(seeds)} Rafts passed without a finding")
    return 0 if passed == len(seeds) else 1


if __name__ == "__main__":
    sys.exit(main())
