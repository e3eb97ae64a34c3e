"""Check that a variation has its effect on a Raft, and no other one, by measuring the Raft's times in a cluster."""

from __future__ import annotations

import ast
import itertools
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from labrun.record import message_of
from labrun.solution.solutions import Solutions
from labrun.trials.trial_run import LabTest
from labrun.trials.virtual_time import VirtualTimeRun
from labrun.trials.world_run import no_output
from labsim import World
from raft.config import Config

from .subject import SHIPPED, Subject

SERVERS = 3
IDLE_TIME, ALONE_TIME, POLL_TIME = 3.0, 20.0, 0.02  # s
# A Raft may notice a deadline only at its next tick, or rest between two RPCs.
MAX_HEARTBEAT_ERROR = 0.025  # s
MAX_TIMEOUT_ERROR = 0.3  # of the timeout


class CannotVary(Exception):
    """The tool cannot vary this Raft. The message says why."""


class Times(NamedTuple):
    """A Raft's measured times, in seconds."""

    heartbeat: float
    election_timeouts: list[float]


def check_variation(subject: Subject) -> None:
    """Raise CannotVary unless the subject's variation, if it has one, does to it what the variation's name says."""
    if subject.variation and (obstacle := _find_obstacle(subject)):
        raise CannotVary(f"cannot apply the variation {subject.variation.name} to {subject.solution.what}: {obstacle}")


def _find_obstacle(subject: Subject) -> str | None:
    variation, sources = subject.variation, subject.sources
    if SHIPPED not in sources and SHIPPED in subject.solution.modules():
        return "it imports the reference Raft, and the tool changes only a solution's own files"
    if variation.apply(sources) == {file: ast.unparse(ast.parse(source)) for file, source in sources.items()}:
        return f"its source has no {variation.needs}"
    times = []
    for when, raft in (("without", replace(subject, variation=None)), ("with", subject)):
        try:
            times.append(measure_times(raft))
        except Exception as e:
            return f"it fails {when} the variation: {message_of(e)}"
    before, after = times
    heartbeat = variation.heartbeat or before.heartbeat
    if abs(after.heartbeat - heartbeat) > MAX_HEARTBEAT_ERROR:
        return f"its heartbeats would be {after.heartbeat:.2f} s apart, instead of {heartbeat:.2f} s"
    if not (before.election_timeouts and after.election_timeouts):
        return None if variation.election_timeout is None else "a server that is alone does not start elections"
    shortest, longest = _span(variation.election_timeout or before.election_timeouts)
    low, high = _span(after.election_timeouts)
    is_inside = (1 - MAX_TIMEOUT_ERROR) * shortest <= low and high <= (1 + MAX_TIMEOUT_ERROR) * longest
    if not (is_inside and shortest <= mean(after.election_timeouts) <= longest):
        return f"its election timeouts would be {low:.1f} to {high:.1f} s, instead of {shortest:.1f} to {longest:.1f} s"
    return None


def _span(times: list[float] | tuple[float, float]) -> tuple[float, float]:
    return min(times), max(times)


def measure_times(subject: Subject) -> Times:
    """Count the RPCs of an idle cluster, then cut off all servers and time their new terms."""
    with subject.copy({}) as copy, no_output():
        trial = _TimingTrial(Solutions.of(copy.raft), Path(__file__), "TestTimes2A", 1, lambda line: None)
        trial.run()
    return trial.times


@dataclass(eq=False)
class _TimingTrial(VirtualTimeRun):
    times: Times = field(init=False)

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Config]], object]:
        return self._measure

    def _measure(self, make_config: Callable[..., Config]) -> None:
        with make_config(SERVERS) as cfg:
            cfg.checkOneLeader()
            rpcs = cfg.rpcTotal()
            cfg.sleep(IDLE_TIME)
            heartbeat = IDLE_TIME * (SERVERS - 1) / max(1, cfg.rpcTotal() - rpcs)
            for server in range(SERVERS):
                cfg.disconnect(server)
            began: list[dict[int, float]] = [{} for _ in range(SERVERS)]  # each server's terms, with their times
            for poll in range(round(ALONE_TIME / POLL_TIME)):
                for terms, raft in zip(began, cfg.rafts, strict=True):
                    terms.setdefault(raft.GetState()[0], poll * POLL_TIME)
                cfg.sleep(POLL_TIME)
        elections = (list(terms.values())[1:] for terms in began)
        self.times = Times(heartbeat, [b - a for times in elections for a, b in itertools.pairwise(times)])
