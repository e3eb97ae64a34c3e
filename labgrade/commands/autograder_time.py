"""Estimate whether a policy's trials fit into Gradescope's time limit, from a few trials of the course's solution.

Gradescope's processor and the students' solutions have other speeds, so the estimate only advises. A *round* is one
trial of each test.
"""

from __future__ import annotations

import math
import statistics
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from labgrade.base.container import MIN_RESERVE, PROCESSORS, RESERVE, SIDE_BY_SIDE, Container
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.commands.verify import SOLUTION, assemble
from labgrade.running.batch import open_batch
from labgrade.running.block_runner import JUDGE_START, Runner
from labgrade.store.grades_folder import GradesFolder
from labrpc.harness.wording import counted
from labrun.record import Record

MAX_SECONDS = 60  # for timing the solution
VIRTUAL_ROUNDS = 2  # the first one includes the start of the servers' processes
MARGIN = 2  # the advice leaves room for a solution that takes this many times as long


def report_fit(grading: Grading, tests: Mapping[str, str], container: Container) -> None:
    """Time the course's solution, and print whether the trials fit, and what to change if they do not."""
    solution = "the course's solution" if grading.solutions else "the lab's reference solution"
    print(f"timing {solution} for at most {MAX_SECONDS} s", flush=True)
    try:
        records = run_sample(container.fit(grading), tests)
    except (GradingError, OSError) as e:
        print(f"WARNING: cannot tell whether the trials fit: {e}")
    else:
        print(*describe_fit(grading, tests, container, records), sep="\n")


def run_sample(grading: Grading, tests: Mapping[str, str]) -> list[Record]:
    """Run the first trials of the course's solution, and return their records. Raises GradingError and OSError."""
    rounds = min(grading.all_trials, VIRTUAL_ROUNDS) if grading.virtual("trials") else 1
    # The staff trusts its own solution, and a machine that only makes the zip may have no sandbox.
    sample = replace(grading, trials=rounds, confirm=0, sandbox="none")
    with scratch_folder() as copies, scratch_folder() as out:
        solution = assemble(sample, copies / SOLUTION, sample.pieces_of(tests))
        batch = open_batch(GradesFolder(out), [solution], sample, tests=tests)
        batch.run(Runner(batch.processes), lambda: None, ["trials"], until=time.monotonic() + MAX_SECONDS)
        (graded,) = batch.graded
        if graded.trouble:
            raise GradingError(graded.trouble)
        return list(graded.records()["trials"].values())


def describe_fit(
    grading: Grading, tests: Collection[str], container: Container, records: Sequence[Record]
) -> list[str]:
    """Return the verdict on the time limit and the advice, given the records of `run_sample`."""
    for record in records:
        if not record.passed:
            return [
                f"WARNING: cannot tell whether the trials fit: the solution fails {record.test}: {record.message}",
                "run `verify` with this policy. If the solution passes there, raise --seconds or --memory",
            ]
    seconds_by_test = _seconds_in_container(grading, records)
    round_seconds = sum(seconds_by_test.values())
    needed = round_seconds * grading.all_trials
    available = max(container.seconds_for_trials, 0)
    is_complete = len(seconds_by_test) == len(tests)
    lines = [
        f"with {counted(grading.all_trials, 'trial')} of each test, it needs {'about' if is_complete else 'more than'} "
        f"{needed:.0f} s on half a CPU like this one; the time limit leaves {available:.0f} s"
    ]
    if not is_complete:
        lines.append(f"these figures cover only the {len(seconds_by_test)} of {len(tests)} tests that finished in time")
    if needed > available:
        lines.append("WARNING: the trials do not fit")
    elif not is_complete:
        return [*lines, "WARNING: cannot tell whether the trials fit: submit your solution on Gradescope to find out"]
    elif needed * MARGIN > available:
        lines.append(f"the trials fit, but not for a solution that takes {MARGIN} times as long")
    else:
        return [*lines, f"the trials fit, even for a solution that takes {MARGIN} times as long"]
    return [*lines, *_advice(grading, round_seconds * MARGIN, available)]


def _seconds_in_container(grading: Grading, records: Sequence[Record]) -> dict[str, float]:
    """Estimate how much of the container's time one trial takes, for each test that has a record."""
    durations: dict[str, list[float]] = {}
    for record in records:
        durations.setdefault(record.test, []).append(record.elapsed)
    if not grading.virtual("trials"):  # these trials mostly wait, but each one starts a judge
        start = JUDGE_START / PROCESSORS
        return {test: (start + statistics.mean(seconds)) / SIDE_BY_SIDE for test, seconds in durations.items()}
    # Only a first trial includes the start of the servers' processes.
    return {test: seconds[-1] / PROCESSORS for test, seconds in durations.items()}


def _advice(grading: Grading, round_seconds: float, available: float) -> list[str]:
    """Say what missing trials cost, and list the changes that make room for rounds of this duration."""
    rounds = int(available / round_seconds)
    if grading.not_run == "fail":
        cost = "trials that do not run count as failed, so a correct solution can lose points"
    elif rounds:
        return ["the policy leaves out trials that do not run, so they cost no points. To run more, raise --seconds"]
    else:
        cost = "a test without any trial gives no points"
    lines = [f"{cost}. Rerun the command with one of these changes:"]
    if rounds:
        lines.append(f"  trials = {rounds} in the policy{', without confirm' if grading.confirm else ''}")
        lines.append('  not_run = "leave out" in the policy')
    else:
        lines.append("  fewer parts in the policy")
    needed = round_seconds * grading.all_trials
    minutes = math.ceil(max(needed / (1 - RESERVE), needed + MIN_RESERVE) / 60)
    return [*lines, f"  --seconds {60 * minutes}, if you can set this time limit on Gradescope"]
