"""The plan of the hunt for each part of lab 3."""

from labrun.hunt.plan import Plan
from labrun.labs.service.hunt.walks import LIMITS, ServiceWalks
from labrun.labs.service.scenarios import operations, snapshots, stalls

PLANS = {
    "3A": Plan(
        subjects=[*operations.SUBJECTS, stalls.WITHOUT_SNAPSHOTS],
        walks=ServiceWalks(),
        walks_for_done=400,
        is_of_service=True,
    ),
    "3B": Plan(
        subjects=[*operations.SUBJECTS, *snapshots.SUBJECTS, stalls.WITH_SNAPSHOTS],
        walks=ServiceWalks(limits=LIMITS),
        walks_for_done=450,
        is_of_service=True,
    ),
}
