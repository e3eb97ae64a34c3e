"""A warning about election timeouts that never vary.

Section 5.2: "Each candidate restarts its randomized election timeout at the start of an election". The time for which a
server hears nothing before an election is its timeout, rounded up to the ticks in which the server looks at the
clock. Random timeouts can give the same number of ticks by chance, so the warning needs many, and all must be equal.
"""

import itertools
import math
import statistics
from collections.abc import Sequence
from typing import NamedTuple

from labrun.labs.raft.rules.findings import Findings

MAX_SPREAD = 0.015  # s between equal timeouts: a short tick, and wake-up latencies
LONG_TICKS = (0.04, 0.05, 0.06, 0.075, 0.08, 0.1)  # s, as solutions choose them
MAX_LATENCY = 0.001  # s by which a tick is late on average
MIN_RANGE = 0.1  # s, of random timeouts. The paper's range has 0.15 s
MAX_CHANCE_OF_TICK = 0.75  # that a random timeout ends in the most likely tick
MAX_CHANCE = 1e-6  # that random timeouts look constant
LONG_SERIES = 50  # timeouts of a candidate. The chance that all end in the most likely tick is below MAX_CHANCE
# In s. The latencies of many ticks add up, and a deadline can fall on either side of a tick. The chance that a long
# series from a range of 50 ms stays within this spread is below MAX_CHANCE.
MAX_SPREAD_OF_SERIES = 0.035


class Timeouts(NamedTuple):
    """The times (s) that an instance has waited before its elections."""

    server: int
    as_follower: list[float]  # since its start or its last heartbeat
    as_candidate: list[float]  # since its last election


def check_timeouts(instances: Sequence[Timeouts], findings: Findings) -> None:
    """Check a whole trial.

    A follower that sleeps for a whole timeout notices silence late, so the candidates also count by themselves.
    """
    in_both_roles = [(i, i.as_candidate + i.as_follower) for i in instances]
    as_candidates = [(i, i.as_candidate) for i in instances]
    for measured in (in_both_roles, as_candidates):
        if _is_constant([(times, i.as_candidate) for i, times in measured if times]):
            instance, times = max(measured, key=lambda pair: len(pair[1]))
            text = (
                f"server {instance.server} started each election after a timeout of {min(times):.2f} s, and no "
                f"server's timeout varied in {sum(len(times) for _, times in measured)} elections; draw a new random "
                "timeout at each reset, not once in Make or in a default argument (section 5.2)"
            )
            findings.warn("constant election timeout", text)
            return
    for instance in instances:
        _check_series(instance, findings)


def _check_series(instance: Timeouts, findings: Findings) -> None:
    """A long series allows more jitter. Its warning has a kind of its own, so that policies keep their points."""
    times = instance.as_candidate
    if len(times) >= LONG_SERIES and max(times) - min(times) <= MAX_SPREAD_OF_SERIES < min(times):
        text = (
            f"all {len(times)} timeouts of server {instance.server} as a candidate took {min(times):.2f} to "
            f"{max(times):.2f} s; draw a new random timeout from a wide range at each reset, not once in Make or in a "
            "default argument (section 5.2)"
        )
        findings.warn("nearly constant timeout", text)


def _is_constant(groups: list[tuple[list[float], list[float]]]) -> bool:
    """Whether each instance has repeated one timeout too often for chance. A group has all, and those as candidate."""
    if not groups or not all(_are_equal(times) and times[0] > MAX_SPREAD for times, _ in groups):
        return False
    together, of_candidates = (list(itertools.chain(*lists)) for lists in zip(*groups, strict=True))
    if _are_equal(together):  # otherwise each server has drawn its own timeout, once
        groups = [(together, of_candidates)]
    return math.prod(_chance_to_repeat(between) ** (len(times) - 1) for times, between in groups) <= MAX_CHANCE


def _are_equal(times: Sequence[float]) -> bool:
    return max(times) - min(times) <= MAX_SPREAD


def _chance_to_repeat(between_elections: Sequence[float]) -> float:
    """The highest probability that two random timeouts look equal. The time between elections is a number of ticks."""
    if not between_elections:
        return MAX_CHANCE_OF_TICK
    usual = statistics.median(between_elections) + MAX_LATENCY
    ticks = [tick for tick in LONG_TICKS if usual % tick <= (usual // tick + 2) * MAX_LATENCY]
    return min(MAX_CHANCE_OF_TICK, max([2 * MAX_SPREAD, *ticks]) / MIN_RANGE)
