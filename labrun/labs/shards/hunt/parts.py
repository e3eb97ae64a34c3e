"""The plan of the hunt for each part of lab 4. Both also have written scenarios of lab 3."""

from labrun.hunt.plan import Plan
from labrun.labs.service.hunt.walks import LIMITS, ServiceWalks
from labrun.labs.service.scenarios import operations, snapshots, stalls
from labrun.labs.shards.hunt.walks import ControllerSteps, ShardSteps
from labrun.labs.shards.scenarios import controller, shards, transfer_messages

_OF_4B = [*operations.SUBJECTS, *snapshots.SUBJECTS, *shards.SUBJECTS]

PLANS = {
    "4A": Plan(
        subjects=[controller.CONFIGURATIONS, *operations.SUBJECTS, stalls.WITHOUT_SNAPSHOTS],
        walks=ServiceWalks(ControllerSteps),
        walks_for_done=150,
        is_of_service=True,
    ),
    "4B": Plan(
        subjects=[*_OF_4B, transfer_messages.SUBJECT, stalls.WITH_SNAPSHOTS],
        walks=ServiceWalks(ShardSteps, limits=(-1, *LIMITS)),
        walks_for_done=80,
        is_of_service=True,
    ),
}
