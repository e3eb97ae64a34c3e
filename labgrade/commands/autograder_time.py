"""Refuse a policy with which Gradescope's time limit could cost a correct solution points.

The estimate comes from a few trials of the course's solution. Gradescope's processor and the students' solutions have
other speeds, so it must leave a margin. A *round* is one trial of each test.
"""

import math
import statistics
import time
from bisect import bisect_right
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from labgrade.base.container import MAX_SECONDS, MIN_RESERVE, PROCESSORS, RESERVE, SIDE_BY_SIDE, Container
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.commands.verify import SOLUTION, assemble
from labgrade.results.hidden_reads import describe_hidden_reads
from labgrade.running.batch import open_batch
from labgrade.running.block_runner import JUDGE_START, BlockRunner
from labrpc.harness.wording import counted
from labrun.record import Record
from labrun.report.scoring import is_charged

MAX_TIMING_SECONDS = 60  # for timing the solution, unless its first round takes longer
VIRTUAL_ROUNDS = 2  # the first one includes the start of the servers' processes
MARGIN = 2  # there must be room for a solution that takes this many times as long


def check_fit(grading: Grading, tests: Mapping[str, str], container: Container) -> None:
    """Time the course's solution, and print how its trials fit. Raises GradingError if they do not, and OSError."""
    solution = "the course's solution" if grading.solutions else "the lab's reference solution"
    print(f"timing {solution}, which can take a few minutes", flush=True)
    records, scenarios = run_sample(container.fit(grading), tests, container.seconds_for_trials)
    if hidden_reads := describe_hidden_reads(records, grading):  # an autograder cannot ask the staff about a failure
        raise GradingError("\n".join([*hidden_reads, "No zip was written"]))
    print(*judge_fit(grading, tests, container, records, scenarios), sep="\n")


def run_sample(grading: Grading, tests: Mapping[str, str], seconds: float) -> tuple[list[Record], list[Record]]:
    """Run the course's solution for at most some seconds. Return the records of its first trials and its scenarios."""
    rounds = min(max(map(grading.trials_of, tests)), VIRTUAL_ROUNDS) if grading.virtual("trials") else 1
    # The staff trusts its own solution, and a machine that only makes the zip may have no sandbox.
    sample = replace(grading, trials=rounds, test_trials={}, sandbox="none")
    with scratch_folder() as copies, scratch_folder() as out:
        solution = assemble(sample, copies / SOLUTION, sample.pieces_of(tests))
        batch = open_batch(out, [solution], sample, tests)
        (graded,) = batch.graded
        began = time.monotonic()

        def is_over() -> bool:
            has_round = len(graded.tally["trials"].verdicts) == len(tests)
            return time.monotonic() - began > (MAX_TIMING_SECONDS if has_round else seconds)

        batch.run(BlockRunner(batch.processes), lambda: None, ["trials"], is_over)
        batch.graded_class.out_of_time = False  # only the further rounds have had a limit of their own
        batch.run(BlockRunner(batch.processes), lambda: None, ["scenarios"], lambda: time.monotonic() > began + seconds)
        if graded.trouble:
            raise GradingError(f"the solution cannot be timed: {graded.trouble}")
        records = graded.records()
        return list(records["trials"].values()), list(records["scenarios"].values())


def judge_fit(
    grading: Grading,
    tests: Collection[str],
    container: Container,
    records: Sequence[Record],
    scenarios: Sequence[Record] = (),
) -> list[str]:
    """Return lines that say how the trials fit, given the records of `run_sample`. Raises GradingError."""
    for record in (*records, *filter(is_charged, scenarios)):
        if not record.passed:
            raise GradingError(
                f"the solution fails {record.test} within Gradescope's limits: {record.message}\n"
                "Run `verify` with this policy. If the solution passes there, raise --seconds or --memory"
            )
    available = max(container.seconds_for_trials, 0)
    seconds_by_test = _seconds_in_container(grading, records)
    if len(seconds_by_test) < len(tests):
        raise _refusal(
            f"only {len(seconds_by_test)} of {len(tests)} tests have had a trial within {available:.0f} s",
            ["fewer parts in the policy", *_more_seconds(min(2 * container.seconds, MAX_SECONDS), container)],
        )

    seconds_for = partial(estimate_seconds, grading, records, scenarios)
    all_rounds = max(map(grading.trials_of, tests))
    estimate = (
        f"with {grading.describe_trials(tests)} of each test{' and the scenarios' if scenarios else ''}, the solution "
        f"needs about {seconds_for(all_rounds):.0f} s on half a CPU like this one; the time limit leaves "
        f"{available:.0f} s"
    )
    slower = f"a solution that takes {MARGIN} times as long"
    fitting_rounds = bisect_right(range(1, all_rounds + 1), available / MARGIN, key=seconds_for)
    required_rounds = all_rounds if grading.not_run == "fail" else 1  # a test without any trial earns nothing
    if fitting_rounds < required_rounds:
        changes = ["fewer parts in the policy"]
        if fitting_rounds:
            limit_of_single_tests = ", and no more in test_trials" if grading.test_trials else ""
            changes = [
                f"trials = {fitting_rounds} in the policy{limit_of_single_tests}",
                'not_run = "leave out" in the policy',
            ]
        needed = seconds_for(required_rounds) * MARGIN
        limit = max(needed / (1 - RESERVE), needed + MIN_RESERVE)
        missing = "all trials" if fitting_rounds else "one trial of each test"
        changes += _more_seconds(limit, container)
        raise _refusal(f"{estimate}, which is too little for {missing} of {slower}", changes)

    _check_longest_trial(grading, container, records)
    if fitting_rounds == all_rounds:
        return [estimate, f"the trials fit, even for {slower}"]
    advice = ". To run more, raise --seconds" if container.seconds < MAX_SECONDS else ""
    return [
        estimate,
        f"{slower} gets {counted(fitting_rounds, 'trial')} of each test. The others are left out, and cost no points"
        + advice,
    ]


def estimate_seconds(grading: Grading, records: Sequence[Record], scenarios: Sequence[Record], rounds: int) -> float:
    """Estimate the container's time for some rounds, and for the scenarios, which run after the first one."""
    seconds_by_test = _seconds_in_container(grading, records)
    of_tests = sum(seconds * min(rounds, grading.trials_of(test)) for test, seconds in seconds_by_test.items())
    return of_tests + sum(record.elapsed for record in scenarios) / PROCESSORS


def _check_longest_trial(grading: Grading, container: Container, records: Sequence[Record]) -> None:
    """Raise GradingError if the share of the time that a single trial gets leaves no margin."""
    limit = container.fit(grading).limit
    longest = max(records, key=lambda record: record.elapsed)
    if limit < min(grading.limit, longest.elapsed * MARGIN):
        raise _refusal(
            f"a trial of {longest.test} takes {longest.elapsed:.0f} s, and may take only {limit:g} s on Gradescope",
            _more_seconds(container.seconds * longest.elapsed * MARGIN / limit, container)
            or [f"a policy without {longest.test}"],
        )


def _more_seconds(seconds: float, container: Container) -> list[str]:
    """Advise a time limit of at least `seconds`, if Gradescope offers it and the container has less."""
    if not container.seconds < seconds <= MAX_SECONDS:
        return []
    return [f"--seconds {60 * math.ceil(seconds / 60)}, and the same time limit in Gradescope's settings"]


def _refusal(reason: str, changes: Sequence[str]) -> GradingError:
    lines = [
        f"a correct solution could lose points for lack of time: {reason}",
        "No zip was written. Rerun the command with one of these changes:",
        *(f"  {change}" for change in changes),
    ]
    return GradingError("\n".join(lines))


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
