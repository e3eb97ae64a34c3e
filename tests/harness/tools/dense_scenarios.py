"""Look for false alarms in scenarios with frequent faults ("dense" scenarios) or stalled threads, or in walks.

    python -m tests.harness.tools.dense_scenarios

By default, the tool runs generated correct Rafts. The exit status is 1 if there is any failure or warning. For a
service, it runs walks instead, because a hunt does:

    python -m tests.harness.tools.dense_scenarios 3B FOLDER --scenarios 200 --fixed stalled_line_with_snapshots
"""

from __future__ import annotations

import argparse
import multiprocessing
import sys
import tempfile
from collections.abc import Collection
from functools import partial
from pathlib import Path

from labrun.command_line.options import Amount
from labrun.hunt.execute import Target
from labrun.hunt.search import Hunt
from labrun.trials.world_run import no_output

from .correct_rafts.generator import draw
from .correct_rafts.modes import HUNTED_PARTS
from .correct_rafts.variation import write_raft
from .traps.finding import target_for


def findings_of(
    target: Target, seed: int, scenarios: int, *, is_inspected: bool = False, fixed: Collection[str] = ()
) -> list[str]:
    """Return the first failure, the first warning of each kind, and the wrong steps that --inspect would list."""
    symptoms = []
    inspect = (lambda outcome, number: symptoms.extend(outcome.symptoms)) if is_inspected else None
    hunt = Hunt(target, seed, Amount(scenarios=max(1, scenarios)), inspect=inspect)
    with no_output():
        hunt.try_fixed([function for function in target.plan.fixed if function.__name__ in fixed])
        for number in range(1, scenarios + 1):
            (hunt.try_walk if target.plan.walks else hunt.try_dense)(number)
    steps = [
        symptom for symptom in symptoms if symptom.startswith(("proved", "warning")) or "internal error" in symptom
    ]
    return [*([hunt.found.outcome.message] if hunt.found else []), *hunt.warnings.values(), *steps]


def try_seed(options: argparse.Namespace, seed: int) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        solution = options.solution.resolve() if options.solution else write_raft(Path(folder, "raft"), draw(seed))
        part = options.part or HUNTED_PARTS[seed % len(HUNTED_PARTS)]
        target = target_for(part, solution)
        return findings_of(target, seed, options.scenarios, is_inspected=options.inspect, fixed=options.fixed)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", nargs="?", help="the part to run (default: a part of lab 2, chosen by the seed)")
    parser.add_argument("solution", nargs="?", type=Path, help="path to the solution, as for --raft or --service")
    parser.add_argument("--first", type=int, default=1, metavar="SEED", help="first seed (default: 1)")
    parser.add_argument("--seeds", type=int, default=1, metavar="N", help="number of seeds (default: 1)")
    parser.add_argument("--scenarios", type=int, default=20, metavar="N", help="scenarios per seed (default: 20)")
    parser.add_argument("--inspect", action="store_true", help="also look for wrong steps")
    parser.add_argument("--fixed", nargs="+", default=(), metavar="NAME", help="first run these fixed scenarios")
    parser.add_argument("-n", type=int, default=1, help="number of processes (default: 1)")
    options = parser.parse_args()
    seeds, passed = range(options.first, options.first + options.seeds), 0
    with multiprocessing.Pool(options.n, maxtasksperchild=1) as pool:
        for seed, findings in zip(seeds, pool.imap(partial(try_seed, options), seeds), strict=True):
            passed += not findings
            print(f"{'FAULT ' if findings else 'passed'}  seed {seed}", *findings, sep="\n    ", flush=True)
    print(f"{passed} of {len(seeds)} seeds passed without a finding")
    return passed < len(seeds)


if __name__ == "__main__":
    sys.exit(main())
