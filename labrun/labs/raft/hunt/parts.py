"""The plan of the hunt for each part of lab 2."""

from collections.abc import Sequence

from labrun.hunt.plan import Plan
from labrun.hunt.written import Subject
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


def _plan(subjects: Sequence[Subject], walks: RaftWalks) -> Plan:
    return Plan(subjects=subjects, walks=walks, walks_for_done=200, probe_followers=replication.followers_send_requests)


PLANS = {
    "2A": _plan([*elections.SUBJECTS, outages.WITHOUT_ENTRIES], RaftWalks()),
    "2B": _plan([*_UP_TO_2B, outages.WITH_ENTRIES, stalls.OF_LEADERS], RaftWalks(has_commands=True)),
    "2C": _plan([*_UP_TO_2C, outages.WITH_ENTRIES, stalls.OF_LEADERS], RaftWalks(has_commands=True, has_crashes=True)),
    "2D": _plan(
        [*_UP_TO_2C, *snapshots.SUBJECTS, outages.WITH_A_SNAPSHOT, *_SWEEPS_OF_2D],
        RaftWalks(has_commands=True, has_crashes=True, has_snapshots=True),
    ),
}
