"""The written scenarios of part 2C."""

from collections.abc import Callable

from labrun.hunt.written import Subject
from labrun.labs.raft.requirements import ONE_VOTE, OWN_TERM_COMMITS, RESTORES, SAVES_ENTRIES, SAVES_VOTES, TERM_RISES
lazy from labrun.labs.raft.harness.config import Config

SAVED_LOG = Subject("2C", "saving the log")
SAVED_VOTES = Subject("2C", "saving terms and votes")
RESTARTS = Subject("2C", "elections after restarts")
OLDER_TERMS = Subject("2C", "entries of older terms")
BACKTRACKING = Subject("2C", "backtracking")
SUBJECTS = [SAVED_LOG, SAVED_VOTES, RESTARTS, OLDER_TERMS, BACKTRACKING]


@SAVED_LOG.scenario("Figure 2, Persistent state", about=SAVES_ENTRIES + RESTORES)
def restores_its_term_and_its_log(make_config: Callable[..., Config]) -> None:
    """All servers restart after a command is committed."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        cfg.one("apple", 3, True)
        scenario.restart(0, 1, 2)
        scenario.check_progress("banana")


@SAVED_LOG.scenario("assignment 2C, A change that is not saved", about=SAVES_ENTRIES)
def saves_a_command_in_start(make_config: Callable[..., Config]) -> None:
    """A leader commits a command with only one follower, and restarts at once."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(other)
        scenario.commit([leader], "apple")
        cfg.crash1(follower)
        scenario.restart(leader, other)
        scenario.check_progress("banana")


@SAVED_LOG.scenario("Figure 2, Persistent state", about=SAVES_ENTRIES)
def saves_an_entry_that_replaces_another(make_config: Callable[..., Config]) -> None:
    """The servers that have committed an entry restart at once, and one has replaced a conflicting entry with it."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        cfg.disconnect(old_leader)
        scenario.start(old_leader, 1)
        new_leader, other = scenario.wait_for_leader(others)
        cfg.crash1(other)
        cfg.connect(old_leader)
        scenario.commit([new_leader], 2)
        cfg.crash1(new_leader)
        scenario.restart(old_leader, other)
        scenario.check_progress(3)
        scenario.heal()
        scenario.check_progress(4)


@SAVED_LOG.scenario("assignment 2C, Saving half of a change")
def saves_an_append_in_one_step(make_config: Callable[..., Config]) -> None:
    """A follower crashes at its first Save for an entry, and then meets a candidate that lacks this entry."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        scenario.commit([old_leader, *others], 1)
        cfg.disconnect(old_leader)
        scenario.start(old_leader, 2, 3)
        cfg.crash1(old_leader)
        leader, follower = scenario.wait_for_leader(others)
        scenario.wait_for_replies([follower], leader)
        cfg.delays.drop_requests([leader], [follower])
        scenario.start(leader, 4)
        cfg.sleep(0.01)
        cfg.delays.stop_holding()
        scenario.crash_after_save(follower)

        cfg.crash1(leader)
        cfg.delays.drop_requests([follower], [old_leader])  # so that the other server is the candidate
        scenario.restart(old_leader, follower)
        scenario.wait_for_replies([follower], old_leader, 2)  # it may ignore the first request after its start
        cfg.delays.stop_holding()
        scenario.check_progress(5)


@SAVED_VOTES.scenario("Figure 2, Persistent state", about=TERM_RISES + SAVES_VOTES)
def saves_a_term_without_a_vote(make_config: Callable[..., Config]) -> None:
    """Two servers restart when they have learned a term without voting: one from a reply, and one from a heartbeat."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        old_leader, follower, *others = scenario.wait_for_leader()
        cfg.partition([old_leader, follower], others)
        new_leader, *_ = scenario.wait_for_leader(others)
        cfg.delays.drop_requests([follower, *others], [old_leader])
        cfg.partition([old_leader, follower, *others], [])
        scenario.wait_for_term([old_leader, follower], scenario.term(new_leader))
        scenario.restart(old_leader, follower)
        cfg.GetState(old_leader)
        cfg.GetState(follower)


@SAVED_VOTES.scenario("Figure 2, Persistent state", about=ONE_VOTE + SAVES_VOTES + RESTORES)
def remembers_its_vote_after_a_restart(make_config: Callable[..., Config]) -> None:
    """A leader and its voter restart, and then a rival's request of the same term arrives."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        winner, voter, rival = 0, 1, 2  # a vote for server 0 must not be saved as no vote
        scenario.elect(voter)
        scenario.wait_for_replies([winner, rival], voter)
        cfg.delays.drop_requests([voter, winner], [rival])
        cfg.delays.drop_requests([voter], [winner])
        cfg.delays.hold_requests([rival], [voter, winner])
        scenario.wait_until("the winner leads", lambda: scenario.leads(winner))
        scenario.wait_for_term([rival], scenario.term(winner))
        scenario.wait_until_held([rival], [voter, winner], 2)
        scenario.restart(voter, winner)
        scenario.deliver([rival])
        scenario.happens(lambda: scenario.leads(rival), 0.15)
        scenario.heal()
        scenario.check_progress(1)


@SAVED_VOTES.scenario("assignment 2C, A change that is not saved", about=ONE_VOTE + SAVES_VOTES)
def saves_a_vote_in_a_known_term(make_config: Callable[..., Config]) -> None:
    """Two servers learn a term from a candidate that they refuse, vote for another one, and restart."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        leader, outdated, first, second, follower = scenario.wait_for_leader()
        voters, candidates = [leader, follower], [outdated, first, second]
        cfg.delays.drop_requests([leader], [outdated])
        cfg.delays.drop_requests([*candidates, follower], [*voters, *candidates])
        cfg.delays.hold_requests(candidates, voters)
        scenario.start(leader, "apple")
        scenario.wait_until_received([first, second, follower], "apple")
        cfg.delays.drop_requests([leader], candidates)

        asking: set[int] = set()

        def have_asked() -> bool:
            for candidate in candidates:
                if candidate not in asking and cfg.delays.count_held([candidate], voters) > 1:
                    asking.add(candidate)
                    cfg.delays.drop_requests([candidate], voters)  # those of later terms
            return len(asking) == len(candidates)

        scenario.wait_until("three candidates ask for a vote", have_asked)
        cfg.delays.release([outdated], in_order=True)  # no pause follows, in which the old leader might time out
        scenario.deliver([first])
        scenario.confirm("the second candidate wins", lambda: scenario.leads(first), 0.15)
        scenario.restart(*voters)
        scenario.deliver([second])
        scenario.happens(lambda: scenario.leads(second), 0.05)


@SAVED_VOTES.scenario("assignment 2C, Saving half of a change", about=ONE_VOTE)
def saves_a_new_term_in_one_step(make_config: Callable[..., Config]) -> None:
    """A voter crashes at its first Save for a new term, and then a rival's request of the old term arrives."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        voter, winner, rival = scenario.wait_for_leader()
        cfg.delays.drop_requests([voter, winner], [rival])
        cfg.delays.drop_requests([voter, rival], [winner])
        cfg.delays.hold_requests([rival], [voter])
        scenario.wait_until("the winner leads", lambda: scenario.leads(winner))
        scenario.wait_for_term([rival], scenario.term(winner))
        scenario.wait_until_held([rival], [voter])

        cfg.delays.stop_holding()
        cfg.delays.drop_requests([winner, rival], [winner, rival])
        scenario.crash_after_save(voter)
        scenario.restart(voter)
        scenario.deliver([rival])
        scenario.happens(lambda: scenario.leads(rival), 0.15)
        scenario.heal()
        scenario.check_progress(1)


@SAVED_VOTES.scenario("assignment 2C, Saving half of a change", about=ONE_VOTE)
def saves_its_candidacy_in_one_step(make_config: Callable[..., Config]) -> None:
    """A voter crashes at its first Save as a candidate, and then a rival's request of the old term arrives."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        voter, winner, rival = scenario.wait_for_leader()
        cfg.delays.drop_requests([voter, winner], [rival])
        cfg.delays.drop_requests([voter, rival], [winner])
        cfg.delays.hold_requests([rival], [voter])
        scenario.wait_until("the winner leads", lambda: scenario.leads(winner))
        scenario.wait_for_term([rival], scenario.term(winner))
        scenario.wait_until_held([rival], [voter])

        cfg.delays.drop_requests([winner], [voter])
        scenario.crash_after_save(voter)
        scenario.restart(voter)
        scenario.deliver([rival])
        scenario.happens(lambda: scenario.leads(rival), 0.15)
        scenario.heal()
        scenario.check_progress(1)


@RESTARTS.scenario("paper, section 5.2")
def waits_for_its_timeout_after_a_restart(make_config: Callable[..., Config]) -> None:
    """Followers restart while their leader is healthy."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        for _ in range(4):
            leader, *followers = scenario.wait_for_leader()
            scenario.wait_for_replies(followers, leader, 2)
            scenario.restart(followers[0])


@RESTARTS.scenario("paper, section 2", cases=[("the other",), ("also",)])
def makes_progress_with_a_bare_majority(make_config: Callable[..., Config], newer: str) -> None:
    """Only two servers run. One has the longer log, and {newer} the newer term."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first_leader, *others = scenario.wait_for_leader()
        scenario.commit([first_leader, *others], 1)
        cfg.disconnect(first_leader)
        scenario.start(first_leader, 2)
        cfg.crash1(first_leader)
        second_leader, follower = scenario.wait_for_leader(others)
        if newer == "also":
            scenario.commit([second_leader, follower], 3, 4)
        cfg.crash1(second_leader)
        scenario.restart(first_leader, follower)
        scenario.check_progress(5)


@OLDER_TERMS.scenario("paper, Figure 8", about=OWN_TERM_COMMITS)
def commits_no_older_entry_by_counting(make_config: Callable[..., Config]) -> None:
    """A majority has an entry of an older term, and a later leader replaces it, as in Figure 8."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first_leader, *others = scenario.wait_for_leader()
        cfg.disconnect(first_leader)
        scenario.start(first_leader, "apple")
        second_leader, follower = scenario.wait_for_leader(others)
        cfg.disconnect(second_leader)
        scenario.start(second_leader, "banana")

        scenario.restart(first_leader)
        scenario.wait_for_leader([first_leader, follower])
        scenario.wait_until_received([follower], "apple")
        scenario.wait_for_replies([follower], first_leader, 2)
        cfg.crash1(first_leader)
        scenario.restart(second_leader)
        scenario.check_progress("cherry")


@OLDER_TERMS.scenario("paper, Figure 8", about=OWN_TERM_COMMITS)
def counts_replicas_only_of_its_own_entry(make_config: Callable[..., Config]) -> None:
    """A majority gets an entry of an older term, while the leader's own entry reaches no follower."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first_leader, *others = scenario.wait_for_leader()
        cfg.disconnect(first_leader)
        scenario.start(first_leader, "apple")
        second_leader, follower = scenario.wait_for_leader(others)
        cfg.disconnect(second_leader)
        scenario.start(second_leader, "banana")

        cfg.delays.hold_replies([follower], [first_leader], containing="apple")
        scenario.restart(first_leader)
        scenario.wait_until_held([follower], [first_leader])
        cfg.delays.drop_requests([first_leader], [follower])
        scenario.start(first_leader, "cherry")
        scenario.deliver([follower])
        cfg.sleep(0.2)
        cfg.crash1(first_leader)
        scenario.restart(second_leader)
        scenario.check_progress("date")


@BACKTRACKING.scenario("assignment 2C, Old replies")
def keeps_its_progress_after_a_late_success(make_config: Callable[..., Config]) -> None:
    """A follower's success arrives after newer ones of the same term."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.crash1(other)
        cfg.delays.hold_replies([follower], [leader], containing="apple")
        scenario.start(leader, "apple")
        scenario.wait_until_held([follower], [leader])
        cfg.delays.stop_holding()
        scenario.commit([leader, follower], 2, 3)
        scenario.confirm_leader(leader)
        scenario.deliver([follower])
        scenario.check_progress(4)


@BACKTRACKING.scenario("assignment 2C, Old replies")
def keeps_its_progress_after_late_refusals(make_config: Callable[..., Config]) -> None:
    """A follower's refusals arrive after it has caught up in the same term."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, leader, follower = scenario.wait_for_leader()
        cfg.crash1(follower)
        scenario.commit([old_leader, leader], 1)
        scenario.elect(leader)
        cfg.delays.hold_replies([follower], [leader])
        scenario.restart(follower)
        scenario.wait_until_held([follower], [leader], 8)
        cfg.delays.stop_holding()
        scenario.commit([leader, follower], 2)
        scenario.confirm_leader(leader)
        scenario.deliver([follower])
        scenario.check_progress(3)


@BACKTRACKING.scenario("paper, end of section 5.3")
def backs_up_many_entries_at_once(make_config: Callable[..., Config]) -> None:
    """A follower has 60 wrong entries and lacks 60 more, and each reply takes up to 0.3 s."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        follower, *others = scenario.wait_for_leader()
        cfg.disconnect(follower)
        scenario.start(follower, *range(100, 160))
        cfg.crash1(follower)
        old_leader, leader = scenario.wait_for_leader(others)
        for first in range(200, 320, 10):
            scenario.commit([old_leader], *range(first, first + 10))
        scenario.elect(leader)

        cfg.delays.hold_replies([follower], [leader])
        scenario.restart(follower)
        scenario.start(leader, 1)
        began = cfg.seconds()
        while cfg.seconds() < began + 10:
            cfg.sleep(cfg.rng.uniform(0.1, 0.3))  # a fixed pause could keep step with the heartbeats
            if cfg.nCommitted(1)[0] == 3:
                return
            scenario.wait_until("the leader stays in office", lambda: scenario.leads(leader), 0)
            cfg.delays.release()
        cfg.fail(
            "the leader has not repaired a follower's log within 10 s",
            f"server {follower} has applied nothing",
            servers=[follower],
        )
