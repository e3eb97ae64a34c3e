"""The written scenarios of part 2D. By default, services make snapshots at the indices 9, 19 and so on."""

from collections.abc import Callable

from labrun.hunt.written import Subject
from labrun.labs.raft.requirements import (
    APPLIES_ONCE,
    CHECKS_THE_LOG,
    KEEPS_ENTRIES,
    SAVES_ENTRIES,
    SNAPSHOT_HAS_ITS_TERM,
    UP_TO_DATE_LOG,
)
lazy from labrun.labs.raft.harness.config import Config

DISCARDING = Subject("2D", "discarding entries")
INSTALLING = Subject("2D", "installing snapshots")
OLD_TERMS = Subject("2D", "snapshots of older terms")
SUBJECTS = [DISCARDING, INSTALLING, OLD_TERMS]


@DISCARDING.scenario("paper, section 7")
def discards_entries_up_to_a_snapshot(make_config: Callable[..., Config]) -> None:
    """The services take snapshots while 60 long commands are committed."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        for _ in range(6):
            scenario.commit([leader, *followers], *["x" * 100] * 10)
        if not scenario.happens(lambda: cfg.LogSize() < 2000, 1):
            cfg.fail("Log size too large", f"a server has saved {cfg.LogSize()} bytes", kind="log too large")


@DISCARDING.scenario("assignment 2D, Losing the snapshot")
def resumes_from_its_saved_snapshot(make_config: Callable[..., Config]) -> None:
    """All servers restart after a snapshot, and again after the next command."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        scenario.commit([leader, *followers], *range(1, 12))
        scenario.confirm_snapshots(leader, *followers)
        for command in (12, 13):
            scenario.restart(leader, *followers)
            scenario.check_progress(command)


@DISCARDING.scenario(
    "assignment 2D, The last discarded entry",
    about=UP_TO_DATE_LOG + SNAPSHOT_HAS_ITS_TERM,
    cases=[("9",), ("9 and 9",), ("9 and 5",)],
)
def votes_by_the_last_discarded_entry(make_config: Callable[..., Config], indices: str) -> None:
    """A service calls Snapshot with {indices}, and its server restarts. A candidate lacks entry 9."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, candidate, voter = scenario.wait_for_leader()
        scenario.commit([leader, candidate, voter], *range(1, 9))
        cfg.crash1(candidate)
        scenario.commit([leader, voter], 9)
        scenario.confirm_snapshots(voter)
        for index in indices.split(" and ")[1:]:
            scenario.take_snapshot(voter, int(index))
        term = scenario.term(leader)
        cfg.crash1(leader)
        cfg.crash1(voter)
        scenario.restart(candidate)
        scenario.happens(lambda: scenario.term(candidate) > term + 1)  # not with PreVote

        cfg.delays.drop_requests([voter], [candidate])
        scenario.restart(voter)
        scenario.wait_for_replies([voter], candidate, 2)  # it may ignore the first request after its start
        cfg.delays.stop_holding()
        scenario.check_progress(10)


@DISCARDING.scenario("paper, section 7")
def leads_followers_that_have_snapshots(make_config: Callable[..., Config]) -> None:
    """A leader without a snapshot restarts, and leads again before it knows what its followers have committed."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.snapshot_at([leader], [])
        scenario.commit([leader, follower, other], *range(1, 13))
        scenario.confirm_snapshots(follower, other)
        scenario.restart(leader)
        scenario.elect(leader)
        scenario.wait_for_replies([follower, other], leader, 2)
        scenario.elect(follower)
        scenario.check_progress(13)


@DISCARDING.scenario("assignment 2D, Old requests")
def accepts_entries_that_it_has_discarded(make_config: Callable[..., Config]) -> None:
    """A leader repeats entries that its follower has discarded, and then needs this follower."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.snapshot_every([leader], 1000)
        cfg.delays.snapshot_every([follower], 3)
        scenario.commit([leader, follower, other], 1)
        cfg.delays.drop_replies([follower], [leader])
        scenario.commit([leader, follower], 2, 3, 4)
        scenario.confirm_snapshots(follower)
        cfg.crash1(other)
        cfg.delays.stop_holding()
        scenario.check_progress(5)


@DISCARDING.scenario("assignment 2D, Old requests", about=CHECKS_THE_LOG + SAVES_ENTRIES)
def stores_the_entries_that_follow_discarded_ones(make_config: Callable[..., Config]) -> None:
    """A request begins inside its follower's snapshot and ends with a new entry. Then the leader is cut off."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.snapshot_at([follower], [3])
        scenario.commit([leader, follower, other], 1)
        cfg.delays.drop_replies([follower], [leader])
        scenario.commit([leader, follower, other], 2, 3)
        scenario.confirm_snapshots(follower)
        cfg.crash1(other)
        scenario.start(leader, "apple")
        scenario.wait_until_received([follower], "apple")

        cfg.delays.stop_holding()
        cfg.delays.hold_replies([follower], [leader])
        scenario.wait_until_held([follower], [leader])
        cfg.delays.drop_requests([leader], [follower])
        scenario.deliver([follower])
        cfg.disconnect(leader)
        scenario.restart(other)
        scenario.check_progress("banana")


@DISCARDING.scenario("assignment 2D, Old requests")
def ignores_a_late_discarded_entry(make_config: Callable[..., Config]) -> None:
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
            scenario.confirm_snapshots(follower)
            scenario.deliver([leader])
        scenario.check_progress(2)


@DISCARDING.scenario("assignment 2D, Indices again")
def survives_replies_about_discarded_entries(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm_snapshots(leader)
        scenario.confirm_leader(leader)
        scenario.deliver([follower])
        scenario.check_progress(12)


@DISCARDING.scenario("assignment 2D, Indices again")
def survives_a_conflict_in_discarded_entries(make_config: Callable[..., Config]) -> None:
    """A follower's refusal of a conflicting entry arrives after the leader has discarded that entry."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        follower, *others = scenario.wait_for_leader()
        cfg.disconnect(follower)
        scenario.start(follower, "apple")
        old_leader, leader = scenario.wait_for_leader(others)
        scenario.commit([old_leader, leader], 1)
        scenario.elect(leader)
        cfg.delays.drop_requests([follower], others)
        cfg.delays.hold_replies([follower], [leader])
        cfg.connect(follower)
        scenario.wait_until_held([follower], [leader])
        scenario.commit([leader, old_leader], *range(2, 22))
        scenario.confirm_snapshots(leader)
        scenario.confirm_leader(leader)
        cfg.delays.stop_holding()
        scenario.deliver([follower])
        scenario.check_progress(22)


@INSTALLING.scenario("paper, Figure 13")
def sends_a_snapshot_to_a_lagging_follower(make_config: Callable[..., Config]) -> None:
    """A follower returns when the leader has discarded the entries that it lacks."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, other, follower = scenario.wait_for_leader()
        cfg.disconnect(follower)
        scenario.commit([leader, other], *range(1, 13))
        cfg.connect(follower)
        scenario.check_progress(13)
        scenario.confirm_installed(follower)


@INSTALLING.scenario("Figure 13, step 5", cases=[(2,), (0,)])
def passes_on_an_installed_snapshot(make_config: Callable[..., Config], restarts: int) -> None:
    """A server installs a snapshot, restarts {restarts} times, and must pass the snapshot on."""
    with make_config(5, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other, heir, last = scenario.wait_for_leader()
        cfg.crash1(heir)
        cfg.crash1(last)
        scenario.commit([leader, follower, other], *range(1, 10))
        scenario.restart(heir)
        scenario.wait_until_applied([heir], 9)
        scenario.confirm_installed(heir)
        for command in range(10, 10 + restarts):
            scenario.restart(heir)
            scenario.check_progress(command)
        scenario.elect(heir)
        scenario.restart(last)
        scenario.check_progress(12)
        scenario.confirm_installed(last)
        scenario.confirm_leader(heir)


@INSTALLING.scenario("Figure 13, step 6", about=KEEPS_ENTRIES)
def keeps_the_entries_after_a_snapshot(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm_snapshots(leader)
        scenario.deliver([follower])
        scenario.wait_until_applied([leader], 10)
        cfg.crash1(leader)
        cfg.delays.stop_holding()
        scenario.check_progress("cherry")


@INSTALLING.scenario("Figure 2, State: commitIndex", about=APPLIES_ONCE)
def never_lowers_its_commit_index(make_config: Callable[..., Config]) -> None:
    """A follower has applied entries. It then gets them again with an old LeaderCommit, and an older snapshot."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.drop_replies([follower], [leader])
        cfg.delays.hold_replies([other], [leader], containing="apple")
        scenario.start(leader, "apple", *range(1, 10), "cherry")  # none is committed, so there is no snapshot yet
        scenario.wait_until_received([other], "cherry")
        scenario.wait_until_held([other], [leader])
        cfg.delays.drop_requests([leader], [other])
        cfg.delays.hold_requests([leader], [follower], containing="banana")
        scenario.start(leader, "banana")  # it stays uncommitted
        scenario.wait_until_held([leader], [follower])
        cfg.delays.drop_requests([leader], [follower])
        cfg.delays.hold_requests([leader], [follower], "InstallSnapshot")
        scenario.deliver([other])
        scenario.wait_until_applied([leader], 11)
        cfg.sleep(0.15)  # the leader sends its snapshot

        cfg.delays.stop_holding()
        cfg.delays.drop_requests([leader], [other], containing="banana")
        cfg.delays.drop_replies([follower], [leader], containing="banana")
        scenario.wait_until_applied([follower], 11)
        cfg.delays.drop_requests([leader], [follower])
        cfg.delays.release([leader], "AppendEntries")
        scenario.deliver([leader])  # the snapshot
        scenario.heal()
        scenario.check_progress(13)


@INSTALLING.scenario("paper, section 7")
def follows_a_leader_that_repeats_a_snapshot(make_config: Callable[..., Config]) -> None:
    """A follower gets the same snapshot for 2 s, because its replies are lost."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        for fruit in ("apple", "banana", "cherry"):  # an election counts as needless only after steady requests
            leader, other, follower = scenario.wait_for_leader()
            cfg.crash1(follower)
            scenario.commit([leader, other], fruit, *range(2, 11))
            cfg.sleep(0.2)  # the requests with entries have failed
            cfg.delays.drop_replies([follower], [leader], containing=fruit)
            scenario.restart(follower)
            scenario.wait_until_received([follower], fruit)
            scenario.confirm_installed(follower)
            answers = scenario.watch_replies([follower], [leader])
            cfg.sleep(2)
            scenario.confirm("further requests reach the follower", answers)
            cfg.delays.stop_holding()


@INSTALLING.scenario("Figure 2, Leaders")
def counts_only_the_snapshot_that_it_sent(make_config: Callable[..., Config]) -> None:
    """The leader takes a newer snapshot while InstallSnapshot is under way, and then needs this follower."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, other, follower = scenario.wait_for_leader()
        cfg.crash1(follower)
        scenario.commit([leader, other], "apple", *range(2, 11))
        cfg.sleep(0.2)  # the requests with entries have failed
        cfg.delays.hold_replies([follower], [leader], containing="apple")
        scenario.restart(follower)
        scenario.wait_until_held([follower], [leader])
        cfg.delays.drop_requests([leader], [follower])
        scenario.commit([leader, other], *range(11, 21))
        scenario.confirm_installed(follower)
        scenario.confirm_leader(leader)
        scenario.deliver([follower])
        cfg.delays.stop_holding()
        cfg.disconnect(other)
        scenario.check_progress(21)


@INSTALLING.scenario(
    "assignment 2D, The last discarded entry",
    about=SNAPSHOT_HAS_ITS_TERM,
    cases=[(9, 9), (9, 0), (0, 9), (9, 5), (5, 10)],
)
def repairs_a_conflict_next_to_a_snapshot(make_config: Callable[..., Config], own: int, others: int) -> None:
    """A deposed leader's wrong entries begin at 10. Its snapshot ends at {own}, and the next leader's at {others}."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        first_leader, *followers = scenario.wait_for_leader()
        cfg.delays.snapshot_at([first_leader], [own] if own else [])
        cfg.delays.snapshot_at(followers, [others] if others else [])
        scenario.commit([first_leader, *followers], *range(1, 10))
        cfg.disconnect(first_leader)
        scenario.start(first_leader, 100, 101, 102)
        second_leader, third_leader = scenario.wait_for_leader(followers)
        scenario.commit([second_leader, third_leader], 200, 201)
        if own:
            scenario.confirm_snapshots(first_leader)
        if others:
            scenario.confirm_snapshots(*followers)
        scenario.elect(third_leader)
        cfg.connect(first_leader)
        scenario.check_progress(300)


@INSTALLING.scenario("assignment 2D, Losing the snapshot")
def saves_state_and_snapshot_in_one_step(make_config: Callable[..., Config]) -> None:
    """One server crashes at its first Save in Snapshot, and another one at its first Save in InstallSnapshot."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(other)
        cfg.delays.hold_service(follower, 9)
        scenario.commit([leader], *range(1, 10))
        scenario.wait_until("the follower's service has entry 9", lambda: cfg.delays.has_held)
        scenario.crash_after_save(follower)  # its service goes on after 0.8 s
        scenario.restart(follower)
        scenario.check_progress(10)

        scenario.restart(other)
        scenario.crash_after_save(other)
        scenario.restart(other)
        scenario.check_progress(11)
        scenario.confirm_snapshots(follower, other)


@INSTALLING.scenario("assignment 2D, Limits")
def lets_a_slow_service_catch_up(make_config: Callable[..., Config]) -> None:
    """Slow services fall about 300 commands behind, and must catch up."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        cfg.delays.snapshot_every([leader, *followers], 100)
        cfg.delays.slow_services([leader, *followers])
        for first in range(0, 320, 20):
            scenario.start(leader, *range(first, first + 20))
            cfg.sleep(0.02)
        cfg.sleep(0.5)
        scenario.confirm("the services are behind", lambda: cfg.maxIndex < 100)
        cfg.delays.slow_services([])
        scenario.check_progress()


@OLD_TERMS.scenario("Figure 2, All Servers")
def steps_down_when_a_snapshot_is_refused(make_config: Callable[..., Config]) -> None:
    """A leader learns of a newer term only from the replies to its snapshot."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(follower)
        scenario.commit([leader, other], "apple", *range(2, 10))
        scenario.confirm_snapshots(leader)
        cfg.sleep(0.2)  # the requests with entries have failed
        cfg.delays.hold_requests([leader], [follower], containing="apple")
        scenario.restart(follower)
        scenario.wait_until_held([leader], [follower])
        scenario.depose_by_reply(leader, follower, containing="apple")


@OLD_TERMS.scenario("Figure 13, step 1")
def stays_leader_despite_an_old_snapshot(make_config: Callable[..., Config]) -> None:
    """A snapshot of the previous leader reaches its successor."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        old_leader, leader, other = scenario.wait_for_leader()
        cfg.crash1(leader)
        scenario.commit([old_leader, other], "apple", *range(2, 11))
        cfg.sleep(0.2)  # the requests with entries have failed
        cfg.delays.hold_requests([old_leader], [leader], containing="apple")
        scenario.restart(leader)
        scenario.wait_until_held([old_leader], [leader])
        cfg.delays.stop_holding()
        scenario.elect(other)
        scenario.wait_until_applied([leader], 10)
        scenario.confirm_installed(leader)
        scenario.elect(leader)
        cfg.sleep(0.7)  # its followers answer steadily
        scenario.confirm_leader(leader)
        scenario.deliver([old_leader])
        cfg.GetState(leader)


@OLD_TERMS.scenario("assignment 2A, Late replies")
def ignores_an_old_reply_to_its_snapshot(make_config: Callable[..., Config]) -> None:
    """A follower refuses a snapshot of an older term, and the refusal arrives when its sender leads again."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(follower)
        scenario.commit([leader, other], "apple", *range(2, 11))
        scenario.confirm_snapshots(leader)
        cfg.sleep(0.2)  # the requests with entries have failed
        cfg.delays.drop_requests([leader, other], [follower])
        cfg.delays.hold_requests([leader], [follower], containing="apple")
        cfg.delays.drop_requests([follower], [leader, other])
        scenario.restart(follower)
        scenario.wait_until_held([leader], [follower])
        cfg.delays.drop_requests([leader], [follower])
        scenario.wait_for_term([follower], scenario.term(leader) + 1)

        cfg.delays.hold_replies([follower], [leader])
        scenario.deliver([leader])
        cfg.crash1(follower)  # so that its term stays low
        scenario.elect(other)
        scenario.elect(leader)
        scenario.deliver([follower])
        scenario.heal()
        scenario.check_progress(11)


@OLD_TERMS.scenario("Figure 2, Followers")
def times_out_despite_old_snapshots(make_config: Callable[..., Config]) -> None:
    """A candidate keeps getting a snapshot of an older term, because its own messages are lost."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, other, candidate = scenario.wait_for_leader()
        cfg.disconnect(candidate)
        scenario.commit([leader, other], "apple", *range(2, 11))
        scenario.confirm_snapshots(leader)
        for _ in range(5):  # these elections show how long its timeouts are
            scenario.wait_for_term([candidate], scenario.term(candidate) + 1)
        cfg.delays.drop_requests([candidate], [leader, other])
        cfg.delays.drop_replies([candidate], [leader])
        cfg.connect(candidate)
        term = scenario.term(candidate)
        scenario.wait_until("the candidate starts further elections", lambda: scenario.term(candidate) > term + 1, 12)
        scenario.wait_until_received([candidate], "apple")  # within the snapshot
