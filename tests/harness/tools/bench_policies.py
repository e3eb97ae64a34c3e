"""Say whether each built-in policy fits into Gradescope's default time limit. Run it on an otherwise idle machine.

    python -m tests.harness.tools.bench_policies [POLICY ...]

It makes the estimate of `labgrade gradescope` for the plain solutions, which are slower than the references. It fails
if that command would refuse a policy, because a solution that is twice as slow would lose points for lack of time.
"""

import argparse
import sys
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace

from labgrade.base import policy
from labgrade.base.container import Container
from labgrade.base.errors import GradingError
from labgrade.base.paths import BUILT_IN_POLICIES
from labgrade.base.selection import collect
from labgrade.commands.autograder_time import judge_fit, run_sample
from labrun.installation.cores import usable_cores
from support.paths import SOLUTIONS

from .correct_rafts import plain_raft

PLAIN_SOLUTIONS = {
    "raft": plain_raft.__file__,
    "service": str(SOLUTIONS / "unseen_mistakes/designs/plain_kv"),
    "shardctrler": str(SOLUTIONS / "plain_shards/shardctrler"),
    "shardkv": str(SOLUTIONS / "plain_shards/shardkv"),
}


def measure(name: str) -> tuple[bool, list[str]]:
    """Return whether a policy fits, and the lines that say so."""
    grading = replace(policy.read(BUILT_IN_POLICIES[name]), solutions=PLAIN_SOLUTIONS)
    tests, container = collect(grading), Container()
    try:
        records, scenarios = run_sample(container.fit(grading), tests, container.seconds_for_trials)
        return True, judge_fit(grading, tests, container, records, scenarios)
    except GradingError as refusal:
        return False, str(refusal).splitlines()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", choices=BUILT_IN_POLICIES, metavar="POLICY", help="(default: all)")
    names = parser.parse_args().names or list(BUILT_IN_POLICIES)
    all_fit = True
    with ProcessPoolExecutor(usable_cores()) as pool:  # each measurement uses one core
        for name, (fits, lines) in zip(names, pool.map(measure, names), strict=True):
            print(f"{name} {'fits' if fits else 'DOES NOT FIT'}", *lines, sep="\n    ", flush=True)
            all_fit = all_fit and fits
    return 0 if all_fit else 1


if __name__ == "__main__":
    sys.exit(main())
