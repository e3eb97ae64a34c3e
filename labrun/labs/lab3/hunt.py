"""The hunts of lab 3: Raft's faults while clients use the service, and then a check of their history."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random

from labrun.hunt.plan import Pattern
from labrun.hunt.steps import EVERY_ROLE, Step
from labrun.labs.lab2.hunt import patterns as raft
from labrun.labs.lab2.hunt.duties import servers_to_lead
from labrun.labs.lab2.hunt.habits import Habits
from labrun.labs.lab2.hunt.parts import PLANS as RAFT_PLANS
from labrun.labs.lab2.hunt.phrases import NEW_LEADER, beats
from labrun.labs.lab2.hunt.plan import CRASHES, FAULTS, RaftPlan
from labrun.labs.lab2.hunt.scenario import ScenarioRun
from labrun.solution.solutions import Solutions

CLIENTS = 3  # they use the service during the whole scenario


class ServiceRun(ScenarioRun):
    """One run of a scenario with clients."""

    def _first_lines(self) -> Iterator[str]:
        yield f"cfg.start_clients({CLIENTS})"

    def _last_check(self) -> Iterator[str]:
        if any(step.kind.startswith("hold") for step in self.steps):
            yield "cfg.ConnectAll()"  # the time limit for the clients' operations begins here
        yield "cfg.finish_clients()"

    def _last_duties(self) -> Iterator[str]:
        for server in servers_to_lead(self._view, self.scenario.servers):
            yield f'cfg.duties.check_leader({server}, "led by {server}")'
        yield "cfg.duties.check_clerks()"


@dataclass(frozen=True, kw_only=True, eq=False)
class ServicePlan(RaftPlan):
    """How to hunt in a part of lab 3."""

    run_class = ServiceRun
    inspects_every = 8  # the invariants are mostly about the Raft, and the clients make a recording long
    min_round = 40  # the long tests may leave --check no time for a second hunt

    of_raft: RaftPlan  # the plan of the part that has the same kinds of messages

    def probe(self, solutions: Solutions) -> Habits:
        """Probe the Raft alone, because the clients' commands would hide its heartbeats."""
        return self.of_raft.probe(Solutions.of(solutions.base))


def power_cut(rng: Random) -> Iterator[Step]:
    """All servers restart at once, so that a service has only what it has saved."""
    yield from (beats(rng.choice([2.5, 8])), Step("bounce", roles=EVERY_ROLE), NEW_LEADER, beats(3))


_NEW_LEADERS = (raft.OLD_LEADER, raft.NEXT_LEADER)
_LOSSES = (*[Pattern(power_cut, (3,))] * 2, raft.CONFLICTING_LOG, raft.MINORITY)

PLANS = {
    "3A": ServicePlan(
        part="3A",
        kinds=FAULTS + CRASHES,
        of_raft=RAFT_PLANS["2C"],
        patterns=(*_NEW_LEADERS, raft.LAGGING_FOLLOWER, *_LOSSES),
    ),
    "3B": ServicePlan(
        part="3B",
        config={"maxraftstate": 1000},
        kinds=FAULTS + CRASHES,
        of_raft=RAFT_PLANS["2D"],
        patterns=(*_NEW_LEADERS, *[raft.LAGGING_FOLLOWER] * 3, raft.TWO_SNAPSHOTS, *_LOSSES),
    ),
}
