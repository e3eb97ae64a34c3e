"""The plan of the hunt for each part of lab 2.

Parts 2A and 2B have no crashes, because their Rafts save no state. Generated scenarios have few commands, so that a
leader passes which decreases nextIndex by one entry at each heartbeat. After a long log, such a leader gets more time.

A part also has the fixed scenarios of the earlier parts, because new code can break the old.
"""

from __future__ import annotations

from labrun.hunt.plan import FixedScenario, Sweep
from labrun.labs.lab2.hunt import profile
from labrun.labs.lab2.hunt.boundaries import BOUNDARIES
from labrun.labs.lab2.hunt.fixed import (
    elections,
    outages,
    persistence,
    replication,
    snapshot_arrivals,
    snapshots,
    stalls,
)
from labrun.labs.lab2.hunt.patterns import forgotten_vote, pattern_of, patterns_of
from labrun.labs.lab2.hunt.plan import COMMANDS, CRASHES, FAULTS, RaftPlan
from labrun.labs.lab2.hunt.ungraded_patterns import DIFFERENT_SNAPSHOTS, LONG_LOGS

_HARM_OF = {"older term": pattern_of(forgotten_vote)}
_UP_TO_2B = replication.SCENARIOS + elections.SCENARIOS
_UP_TO_2C = persistence.SCENARIOS + _UP_TO_2B
_SWEEPS_OF_2D = [snapshot_arrivals.SWEEP, *stalls.OF_FOLLOWERS, *stalls.OF_LEADERS]


def _functions_of(sweeps: list[Sweep]) -> list[FixedScenario]:
    return [function for sweep in sweeps for function in sweep.functions]


PLANS = {
    plan.part: plan
    for plan in (
        RaftPlan(
            part="2A", kinds=FAULTS, fixed=[*elections.SCENARIOS, outages.long_outage], patterns=patterns_of("2A")
        ),
        RaftPlan(
            part="2B",
            kinds=FAULTS + COMMANDS,
            max_burst=4,
            max_commands=25,
            probe_steps=profile.WITH_A_COMMAND,
            fixed=[*_UP_TO_2B, outages.long_outage_with_entries, *_functions_of(stalls.OF_LEADERS)],
            sweeps=stalls.OF_LEADERS,
            patterns=patterns_of("2B"),
            ungraded=LONG_LOGS,
        ),
        RaftPlan(
            part="2C",
            kinds=FAULTS + COMMANDS + CRASHES,
            max_burst=4,
            max_commands=25,
            probe_steps=profile.WITH_A_COMMAND,
            fixed=[*_UP_TO_2C, outages.long_outage_with_entries, *_functions_of(stalls.OF_LEADERS)],
            sweeps=stalls.OF_LEADERS,
            patterns=patterns_of("2C"),
            ungraded=LONG_LOGS,
            harm_of=_HARM_OF,
        ),
        RaftPlan(
            part="2D",
            config={"snapshot": True},
            kinds=FAULTS + COMMANDS + CRASHES + ("slow_services",),
            max_burst=12,  # the services make a snapshot after every ten commands
            max_commands=45,
            probe_steps=profile.WITH_A_SNAPSHOT,
            fixed=[
                *snapshots.SCENARIOS,
                *_UP_TO_2C,
                outages.long_outage_with_a_snapshot,
                *_functions_of(_SWEEPS_OF_2D),
            ],
            sweeps=_SWEEPS_OF_2D,
            patterns=patterns_of("2D"),
            boundaries=BOUNDARIES,
            ungraded=DIFFERENT_SNAPSHOTS + LONG_LOGS,
            harm_of=_HARM_OF,
        ),
    )
}
