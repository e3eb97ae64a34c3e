"""A sweep of the states in which a leader's snapshot can find a follower.

InstallSnapshot must compare the snapshot's index with three indices of the follower, and the service may be anywhere
in its work. Each wrong comparison shows in only a few combinations, so the sweep runs them all.
"""

from collections.abc import Callable, Iterator, Sequence

from labrun.hunt.scenario import Arguments
from labrun.hunt.written import Learned, Subject
from labrun.labs.raft.harness.snapshot_arrival import SNAPSHOT
lazy from labrun.labs.raft.harness.config import Config

SUBJECT = Subject("2D", "arrivals of a snapshot")


SAME_TERM = "the leader's entries"
OTHER_TERM = "entries of an older term"
INSTALLED = "another snapshot"

# The leader's snapshot ends at index 10. A service cannot be busy with an entry that its own snapshot has, and it
# installs only a snapshot that goes beyond the committed entries.
ARRIVALS = [
    # what the follower has; its snapshot, commit index and last index; the states of its service
    (OTHER_TERM, 2, 5, 5, "idle busy behind installing"),
    (OTHER_TERM, 2, 5, 10, "idle busy behind installing"),
    (OTHER_TERM, 2, 5, 13, "idle busy behind installing"),
    (SAME_TERM, 2, 8, 10, "idle busy behind installing"),
    (SAME_TERM, 2, 8, 13, "idle busy behind installing"),
    (SAME_TERM, 2, 10, 10, "idle busy behind"),
    (SAME_TERM, 2, 10, 13, "idle busy behind"),
    (SAME_TERM, 2, 11, 13, "idle busy behind"),
    (SAME_TERM, 10, 10, 10, "idle"),
    (SAME_TERM, 10, 10, 13, "idle"),
    (SAME_TERM, 10, 13, 13, "idle busy behind"),
    (SAME_TERM, 11, 14, 14, "idle busy behind"),
    (INSTALLED, 9, 9, 9, "behind installing"),
    (INSTALLED, 10, 10, 10, "behind installing"),
    (INSTALLED, 12, 12, 12, "behind installing"),
]


def first_snapshot(make_config: Callable[..., Config]) -> Sequence[bool]:
    """A new leader sends its snapshot to the deposed leader."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario:
        with cfg.snapshot_arrival("entries of an older term", snapshot=2, committed=5, last=5) as arrival:
            arrival.deliver_snapshot()
        return [arrival.can_overtake]
    return []


def _cases_of(learned: Sequence[bool]) -> Iterator[Arguments]:
    (can_overtake,) = learned
    for has, own, committed, last, services in ARRIVALS:
        if has == INSTALLED and own > SNAPSHOT and not can_overtake:
            continue  # this leader's snapshots arrive in their order
        for service in services.split():
            yield has, own, committed, last, service


NO_SNAPSHOT = (
    "your leader sent no snapshot to a follower that lacked its last five entries; does Snapshot discard the whole log "
    "up to its index?"
)


@SUBJECT.scenario("paper, Figure 13", cases=Learned(first_snapshot, _cases_of, NO_SNAPSHOT))
def installs_a_snapshot_in_any_state(
    make_config: Callable[..., Config], has: str, own: int, committed: int, last: int, service: str
) -> None:
    """A snapshot up to index 10 reaches a follower with {has}.

    Its own snapshot ends at index {own}, its commit index is {committed}, its log ends at {last}, and the reader of its
    applyCh is {service}.
    """
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        with cfg.snapshot_arrival(has, own, committed, last, service) as arrival:
            arrival.deliver_earlier_request()
            arrival.wait_for_service()
            arrival.deliver_snapshot()
            arrival.deliver_late_entries()

        if service == "idle":  # the follower must lead with the log that the snapshot has left
            scenario.heal()
            scenario.check_progress()
            cfg.duties.check_leader(arrival.follower, "apple")
        else:  # a further entry is committed before the service goes on
            scenario.commit([arrival.leader], "apple")
            cfg.sleep(0.2)
            scenario.heal()
            scenario.check_progress()
        scenario.restart(arrival.follower)
        scenario.check_progress("banana")
