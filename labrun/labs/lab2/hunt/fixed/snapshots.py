"""Fixed scenarios for the traps of part 2D. By default, services make snapshots at the indices 9, 19 and so on."""

from collections.abc import Callable

from labrun.hunt.fixed import with_arguments
from labrun.hunt.plan import FixedScenario
from raft.config import Config


def late_discarded_entry(make_config: Callable[..., Config]) -> None:
    """A request arrives after its follower has discarded the request's entry."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        for _ in range(2):
            scenario.commit([leader, follower, other], 1)
            cfg.delays.hold_requests([leader], [follower], containing="apple")
            scenario.start(leader, "apple")
            scenario.wait_until_held([leader], [follower])
            cfg.delays.stop_holding()
            scenario.commit([leader, follower, other], *range(100, 111))
            scenario.deliver([leader])
        cfg.one(2, 3, True)


def snapshot_of_a_prefix(make_config: Callable[..., Config]) -> None:
    """A snapshot reaches a follower that has acknowledged later entries."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.hold_replies([follower, other], [leader])
        scenario.start(leader, *range(1, 9), "apple")
        scenario.wait_until_received([follower, other], "apple")
        cfg.delays.drop_requests([leader], [other])
        cfg.delays.drop_requests([other], [leader, follower])
        scenario.start(leader, "banana")
        scenario.wait_until_received([follower], "banana")

        cfg.delays.drop_requests([leader], [follower], "AppendEntries")
        scenario.deliver([other])  # the leader commits nine entries, and makes its snapshot
        scenario.wait_for_replies([follower], leader)
        scenario.deliver([follower])
        scenario.wait_until_applied([leader], 10)
        cfg.crash1(leader)
        cfg.delays.stop_holding()
        cfg.one("cherry", 2, True)


def conflict_after_snapshot(make_config: Callable[..., Config], *, own: int = 9, others: int = 9) -> None:
    """A deposed leader's wrong entries begin right after its snapshot, and a later leader must back up to there."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        first_leader, *followers = scenario.wait_for_leader()
        cfg.delays.snapshot_at([first_leader], [own] if own else [])
        cfg.delays.snapshot_at(followers, [others] if others else [])
        scenario.commit([first_leader, *followers], *range(1, 10))
        cfg.disconnect(first_leader)
        scenario.start(first_leader, 100, 101, 102)
        second_leader, third_leader = scenario.wait_for_leader(followers)
        scenario.commit([second_leader, third_leader], 200, 201)
        scenario.elect(third_leader)
        cfg.connect(first_leader)
        cfg.one(300, 3, True)


def election_after_snapshot(make_config: Callable[..., Config]) -> None:
    """A server restarts with only a snapshot, and a candidate lacks the snapshot's last entry."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, candidate, voter = scenario.wait_for_leader()
        scenario.commit([leader, candidate, voter], *range(1, 9))
        cfg.crash1(candidate)
        scenario.commit([leader, voter], 9)
        term = scenario.term(leader)
        cfg.crash1(leader)
        cfg.crash1(voter)
        scenario.restart(candidate)
        scenario.happens(lambda: scenario.term(candidate) > term + 1)  # not with PreVote

        cfg.delays.drop_requests([voter], [candidate])
        scenario.restart(voter)
        scenario.wait_for_replies([voter], candidate)
        cfg.delays.stop_holding()
        cfg.one(10, 2, True)


def passed_on_snapshot(make_config: Callable[..., Config]) -> None:
    """A server installs a snapshot, restarts twice, and must pass the snapshot on."""
    with make_config(5, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other, heir, last = scenario.wait_for_leader()
        cfg.crash1(heir)
        cfg.crash1(last)
        scenario.commit([leader, follower, other], *range(1, 10))
        scenario.restart(heir)
        scenario.wait_until_applied([heir], 9)
        for command in (10, 11):
            scenario.restart(heir)
            cfg.one(command, 4, True)
        scenario.elect(heir)
        scenario.restart(last)
        cfg.one(12, 5, True)


def follower_with_newer_snapshot(make_config: Callable[..., Config]) -> None:
    """A leader repeats entries that its follower has discarded, and then needs this follower."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.snapshot_every([leader], 1000)
        cfg.delays.snapshot_every([follower], 3)
        scenario.commit([leader, follower, other], 1)
        cfg.delays.drop_replies([follower], [leader])
        scenario.commit([leader, follower], 2, 3, 4)
        cfg.crash1(other)
        cfg.delays.stop_holding()
        cfg.one(5, 2, True)


def crash_in_a_snapshot(make_config: Callable[..., Config]) -> None:
    """One server crashes at its first Save in Snapshot, and another one at its first Save in InstallSnapshot."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(other)
        cfg.delays.hold_service(follower, 9)
        scenario.commit([leader], *range(1, 10))
        scenario.wait_until("the follower's service has entry 9", lambda: cfg.delays.has_held)
        scenario.crash_after_save(follower)  # its service goes on after 0.8 s
        scenario.restart(follower)
        cfg.one(10, 2, True)

        scenario.restart(other)
        scenario.crash_after_save(other)
        scenario.restart(other)
        cfg.one(11, 3, True)


def newer_term_for_a_snapshot(make_config: Callable[..., Config]) -> None:
    """A leader learns of a newer term only from the replies to its snapshot."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(follower)
        scenario.commit([leader, other], "apple", *range(2, 10))
        cfg.sleep(0.2)  # the requests with entries have failed
        cfg.delays.hold_requests([leader], [follower], containing="apple")
        scenario.restart(follower)
        scenario.wait_until_held([leader], [follower])
        scenario.depose_by_reply(leader, follower, containing="apple")


def late_replies_after_a_snapshot(make_config: Callable[..., Config]) -> None:
    """A follower's success and refusal arrive after the leader has discarded their entries."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        old_leader, leader, follower = scenario.wait_for_leader()
        cfg.crash1(follower)
        scenario.commit([old_leader, leader], "apple")
        scenario.elect(leader)
        cfg.delays.hold_replies([follower], [leader])
        scenario.restart(follower)
        scenario.wait_until_held([follower], [leader])
        cfg.delays.stop_holding()
        cfg.delays.hold_replies([follower], [leader], containing="apple")
        scenario.wait_until_received([follower], "apple")
        cfg.delays.stop_holding()
        scenario.commit([leader, follower], *range(2, 12))
        scenario.deliver([follower])
        cfg.one(12, 3, True)


def backlog(make_config: Callable[..., Config]) -> None:
    """Slow services fall about 300 commands behind, and must catch up."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        cfg.delays.snapshot_every([leader, *followers], 100)
        cfg.delays.slow_services([leader, *followers])
        for first in range(0, 320, 20):
            scenario.start(leader, *range(first, first + 20))
            cfg.sleep(0.02)
        cfg.sleep(0.5)
        cfg.delays.slow_services([])
        cfg.duties.check_applied()


def leader_without_a_snapshot(make_config: Callable[..., Config]) -> None:
    """A leader without a snapshot restarts, and leads again before it knows what its followers have committed."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.snapshot_at([leader], [])
        scenario.commit([leader, follower, other], *range(1, 13))
        scenario.restart(leader)
        scenario.elect(leader)
        scenario.wait_for_replies([follower, other], leader, 2)
        scenario.elect(follower)
        cfg.one(13, 3, True)


def _conflict_with(own: int, others: int, snapshots: str) -> FixedScenario:
    situation = f"A deposed leader's wrong entries begin at index 10, and {snapshots}."
    return with_arguments(conflict_after_snapshot, situation, own=own, others=others)


SCENARIOS = [
    late_discarded_entry,
    snapshot_of_a_prefix,
    conflict_after_snapshot,
    _conflict_with(9, 0, "only this server has a snapshot, up to index 9"),
    _conflict_with(0, 9, "only the other servers have a snapshot, up to index 9"),
    _conflict_with(9, 5, "its snapshot ends at index 9, but the next leader's at 5"),
    _conflict_with(5, 10, "its snapshot ends at index 5, but the next leader's at 10"),
    leader_without_a_snapshot,
    election_after_snapshot,
    passed_on_snapshot,
    follower_with_newer_snapshot,
    crash_in_a_snapshot,
    newer_term_for_a_snapshot,
    late_replies_after_a_snapshot,
    backlog,
]
