"""Say whether each built-in policy fits into Gradescope's default time limit. Run it on an otherwise idle machine.

    python -m tests.harness.tools.bench_policies [POLICY ...]

It makes the estimate of `labgrade gradescope` for the plain solutions, which are slower than the references. The margin
is the time limit divided by the time for all trials. The tool fails if a margin is below 1, or if that command would
refuse the policy.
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
from labgrade.commands.autograder_time import estimate_seconds, judge_fit, run_sample
from labrun.installation.cores import usable_cores
from support.paths import SOLUTIONS

from .correct_rafts import plain_raft

PLAIN_SOLUTIONS = {
    "raft": plain_raft.__file__,
    "service": str(SOLUTIONS / "unseen_mistakes/designs/plain_kv"),
    "shardctrler": str(SOLUTIONS / "plain_shards/shardctrler"),
    "shardkv": str(SOLUTIONS / "plain_shards/shardkv"),
}


def measure(name: str) -> tuple[bool, str]:
    """Return whether a policy fits, and its margin or the reason for its refusal."""
    grading = replace(policy.read(BUILT_IN_POLICIES[name]), solutions=PLAIN_SOLUTIONS)
    tests, container = collect(grading), Container()
    available = container.seconds_for_trials
    try:
        records, scenarios = run_sample(container.fit(grading), tests, available)
        judge_fit(grading, tests, container, records, scenarios)
    except GradingError as refusal:
        return False, str(refusal)
    needed = estimate_seconds(grading, records, scenarios, rounds=max(map(grading.trials_of, tests)))
    return (
        needed <= available,
        f"needs {needed:.0f} of {available:.0f} s on half a CPU; margin {available / needed:.1f}",
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", choices=BUILT_IN_POLICIES, metavar="POLICY", help="(default: all)")
    names = parser.parse_args().names or list(BUILT_IN_POLICIES)
    all_fit = True
    with ProcessPoolExecutor(usable_cores()) as pool:  # each measurement uses one core
        for name, (fits, details) in zip(names, pool.map(measure, names), strict=True):
            print(f"{name:4} {'fits' if fits else 'DOES NOT FIT'}: {details}", flush=True)
            all_fit = all_fit and fits
    return 0 if all_fit else 1


if __name__ == "__main__":
    sys.exit(main())
