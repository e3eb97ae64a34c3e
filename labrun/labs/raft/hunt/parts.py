"""The plan of the hunt for each part of lab 2."""

from __future__ import annotations

from labrun.hunt.plan import Plan
from labrun.labs.raft.hunt.walks import RaftWalks
from labrun.labs.raft.scenarios import (
    elections,
    outages,
    persistence,
    replication,
    snapshot_arrivals,
    snapshots,
    stalls,
)

_UP_TO_2B = [*elections.SUBJECTS, *replication.SUBJECTS]
_UP_TO_2C = [*_UP_TO_2B, *persistence.SUBJECTS]
_SWEEPS_OF_2D = [snapshot_arrivals.SUBJECT, stalls.OF_LEADERS, stalls.OF_FOLLOWERS]

PLANS = {
    "2A": Plan(subjects=[*elections.SUBJECTS, outages.WITHOUT_ENTRIES], walks=RaftWalks(), walks_for_done=200),
    "2B": Plan(
        subjects=[*_UP_TO_2B, outages.WITH_ENTRIES, stalls.OF_LEADERS],
        walks=RaftWalks(has_commands=True),
        walks_for_done=200,
    ),
    "2C": Plan(
        subjects=[*_UP_TO_2C, outages.WITH_ENTRIES, stalls.OF_LEADERS],
        walks=RaftWalks(has_commands=True, has_crashes=True),
        walks_for_done=200,
    ),
    "2D": Plan(
        subjects=[*_UP_TO_2C, *snapshots.SUBJECTS, outages.WITH_A_SNAPSHOT, *_SWEEPS_OF_2D],
        walks=RaftWalks(has_commands=True, has_crashes=True, has_snapshots=True),
        walks_for_done=200,
    ),
}
