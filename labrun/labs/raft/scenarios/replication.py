"""The written scenarios of part 2B."""

from collections.abc import Callable

from labrun.hunt.written import Subject
from labrun.labs.raft.requirements import (
    APPLIES_ONCE,
    CHECKS_THE_LOG,
    FOLLOWS_THE_COMMIT,
    KEEPS_ENTRIES,
    MAJORITY_COMMITS,
    OWN_TERM_COMMITS,
    REFUSES_OLD_TERMS,
    UP_TO_DATE_LOG,
)
lazy from labrun.labs.raft.harness.config import Config

REPLICATION = Subject("2B", "replication")
REPAIRS = Subject("2B", "repairing logs")
UP_TO_DATE = Subject("2B", "up-to-date logs")
COMMITS = Subject("2B", "commits")
LATE_MESSAGES = Subject("2B", "late messages")
SLOW_SERVICES = Subject("2B", "slow services")
SUBJECTS = [REPLICATION, REPAIRS, UP_TO_DATE, COMMITS, LATE_MESSAGES, SLOW_SERVICES]


def followers_send_requests(make_config: Callable[..., Config]) -> bool:
    """Nothing fails, so a follower has no reason for an election. Return whether its leader gets requests anyway."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        term = scenario.term(leader)
        cfg.sleep(0.2)  # the requests of a rival candidate have arrived
        answers = scenario.watch_replies([leader], followers)
        if not scenario.happens(answers, 0.3):
            scenario.start(leader, 1)  # a follower may acknowledge only entries
        return scenario.happens(answers, 0.3) and cfg.GetState(leader) == (term, True)
    return False


@REPLICATION.scenario("paper, section 5.3")
def applies_a_command_at_the_leader(make_config: Callable[..., Config]) -> None:
    """The leader gets one command, and nothing fails."""
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        cfg.one("apple", 1, False)


@REPLICATION.scenario("Figure 2, AppendEntries, step 5", about=APPLIES_ONCE)
def applies_commands_at_each_follower(make_config: Callable[..., Config]) -> None:
    """The leader gets three commands, one after another."""
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        for command in ("apple", "banana", "cherry"):
            cfg.one(command, 3, False)


@REPLICATION.scenario("assignment 2B, Lost messages", cases=[(0,), (40,)])
def repeats_entries_after_lost_replies(make_config: Callable[..., Config], seconds: int) -> None:
    """A follower's replies are lost for six requests, and then for {seconds} s with a new entry. Its leader stays."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        term = scenario.term(leader)
        scenario.commit([leader, follower, other], 1)
        cfg.delays.drop_replies([follower], [leader])  # it still hears its leader, and so starts no election
        scenario.wait_for_replies([follower], leader, 6)
        if seconds:
            scenario.commit([leader, other], 2)
            cfg.sleep(seconds)
            scenario.commit([leader, other], 3)
        scenario.heal()
        scenario.confirm("the leader stays in office", lambda: cfg.GetState(leader) == (term, True))
        scenario.check_progress(4)


@REPLICATION.scenario("assignment 2B, Waiting for the next command")
def applies_without_a_further_command(make_config: Callable[..., Config]) -> None:
    """The first messages about a command are lost, and no further command comes."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        cfg.delays.drop_replies(followers, [leader])
        scenario.start(leader, "apple")
        scenario.wait_until_received(followers, "apple")
        cfg.delays.stop_holding()
        scenario.check_progress()

        cfg.delays.hold_requests([leader], followers, containing="banana")
        scenario.start(leader, "banana")
        scenario.wait_until_held([leader], followers, 2)
        scenario.heal()
        scenario.check_progress()


@REPLICATION.scenario("Figure 2, State of leaders")
def commits_again_after_stepping_down(make_config: Callable[..., Config]) -> None:
    """A leader steps down, and must commit as a leader again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        scenario.commit([leader, follower, other], 1)
        cfg.duties.check_leader(follower, 2)
        cfg.duties.check_leader(leader, 3)


@REPLICATION.scenario("Figure 2, Leaders")
def commits_while_commands_keep_arriving(make_config: Callable[..., Config]) -> None:
    """Commands keep arriving, so the leader's log has grown whenever a reply arrives."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        cfg.delays.hold_requests([leader], followers)
        cfg.delays.hold_replies(followers, [leader])
        index = scenario.start(leader, 0)
        for command in range(1, 200):
            cfg.sleep(0.01)
            if cfg.nCommitted(index)[0]:
                return
            scenario.start(leader, command)
            cfg.delays.release()
        cfg.fail(
            "an accepted command was not applied within 2 s",
            f"server {leader} gave it index {index}, and still leads",
            servers=[leader],
        )


@REPAIRS.scenario("Figure 2, Leaders")
def backs_up_for_a_follower_that_is_behind(make_config: Callable[..., Config]) -> None:
    """A follower misses three entries, and returns to a new leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, successor, follower = scenario.wait_for_leader()
        cfg.disconnect(follower)
        scenario.commit([leader, successor], 1, 2, 3)
        scenario.elect(successor)
        cfg.delays.drop_requests([follower], [leader, successor])  # so that it cannot win an election
        cfg.connect(follower)
        scenario.check_progress(4)


@REPAIRS.scenario("Figure 2, AppendEntries, step 3", about=CHECKS_THE_LOG)
def replaces_conflicting_entries(make_config: Callable[..., Config]) -> None:
    """A deposed leader returns with entries that no other server has."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        cfg.disconnect(old_leader)
        scenario.start(old_leader, 1, 2)
        new_leader, follower = scenario.wait_for_leader(others)
        scenario.commit([new_leader, follower], 3)
        cfg.delays.drop_requests([old_leader], others)  # so that it cannot win an election
        cfg.connect(old_leader)
        scenario.check_progress(4)


@REPAIRS.scenario("assignment 2B, Heartbeats as a special case", about=CHECKS_THE_LOG + FOLLOWS_THE_COMMIT)
def backs_up_after_a_refused_heartbeat(make_config: Callable[..., Config]) -> None:
    """A new leader gets no command, and only its heartbeats meet a conflicting log."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first_leader, *others = scenario.wait_for_leader()
        scenario.commit([first_leader, *others], 1)
        cfg.disconnect(first_leader)
        scenario.start(first_leader, 2, 3)
        second_leader, third_leader = scenario.wait_for_leader(others)
        scenario.commit([second_leader, third_leader], 4, 5)
        scenario.elect(third_leader)
        cfg.delays.drop_requests([first_leader], others)  # so that it cannot win an election
        cfg.connect(first_leader)
        scenario.check_progress()


@UP_TO_DATE.scenario("paper, section 5.4.1", about=UP_TO_DATE_LOG)
def refuses_a_candidate_with_a_shorter_log(make_config: Callable[..., Config]) -> None:
    """A candidate lacks only the last committed entry."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, candidate, follower = scenario.wait_for_leader()
        scenario.commit([leader, candidate, follower], 1)
        cfg.disconnect(candidate)
        scenario.happens(lambda: scenario.term(candidate) > scenario.term(leader) + 2)  # not with PreVote
        scenario.commit([leader], 2)
        cfg.disconnect(leader)  # the follower may not know that the entry is committed
        cfg.delays.drop_requests([follower], [candidate])
        cfg.connect(candidate)
        scenario.wait_for_replies([follower], candidate, 2)  # it may ignore one, having just heard its leader
        cfg.delays.stop_holding()
        scenario.check_progress(3)


@UP_TO_DATE.scenario("paper, section 5.4.1", about=UP_TO_DATE_LOG)
def refuses_a_longer_but_older_log(make_config: Callable[..., Config]) -> None:
    """A candidate has the longer log, and its voter the newer one."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        candidate, *others = scenario.wait_for_leader()
        cfg.disconnect(candidate)
        scenario.start(candidate, 1, 2, 3)
        leader, voter = scenario.wait_for_leader(others)
        cfg.delays.drop_requests(others, [candidate])
        cfg.connect(candidate)
        scenario.wait_until("the old leader steps down", lambda: not scenario.leads(candidate))
        cfg.disconnect(candidate)
        scenario.happens(lambda: scenario.term(candidate) > scenario.term(leader) + 2)  # not with PreVote
        scenario.commit([leader], 4)

        cfg.disconnect(leader)  # the voter may not know that the entry is committed
        cfg.connect(candidate)
        scenario.wait_for_replies([voter], candidate, 2)  # it may ignore one, having just heard its leader
        cfg.delays.stop_holding()
        scenario.check_progress(5)


@UP_TO_DATE.scenario("Figure 2, State: votedFor", about=UP_TO_DATE_LOG)
def rechecks_its_earlier_candidate(make_config: Callable[..., Config]) -> None:
    """A voter learns later terms without a vote. Then its last candidate asks again, and lacks a committed entry."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        everyone = voter, candidate, leader = scenario.wait_for_leader()
        scenario.commit(everyone, 1)
        cfg.delays.hold_requests([voter], [candidate])
        scenario.wait_until_held([voter], [candidate])  # the reply to this heartbeat will bring the last term
        cfg.delays.drop_requests([voter, leader], everyone)
        cfg.delays.drop_requests([candidate], [voter], "AppendEntries")  # no heartbeat overtakes the request for a vote
        answers = scenario.watch_replies([voter], [candidate])
        scenario.wait_until("the candidate leads", lambda: scenario.leads(candidate) and answers())
        cfg.delays.delay_requests([candidate], [voter], 0.001)  # they are no longer dropped
        scenario.wait_for_replies([voter, leader], candidate)

        cfg.delays.stop_holding()
        cfg.delays.drop_requests([leader], [voter])
        cfg.delays.drop_requests([voter], [candidate])
        cfg.delays.drop_requests([voter, candidate], [leader])
        scenario.wait_until("the third server leads", lambda: scenario.leads(leader))
        cfg.delays.stop_holding()
        cfg.delays.drop_requests([voter, leader], [candidate])
        cfg.delays.drop_requests([candidate], [leader])
        cfg.delays.hold_requests([candidate], [voter])
        scenario.commit([leader], 2)

        scenario.wait_for_term([candidate], scenario.term(leader) + 1)
        scenario.wait_until_held([candidate], [voter])
        cfg.disconnect(leader)
        scenario.deliver([voter])
        scenario.deliver([candidate])
        cfg.delays.stop_holding()
        scenario.check_progress(3)


@UP_TO_DATE.scenario("Figure 2, Followers")
def times_out_despite_refused_candidates(make_config: Callable[..., Config]) -> None:
    """Six candidates of one term ask a server with a newer log, each before that server's timeout can end."""
    with make_config(7) as cfg, cfg.scenario as scenario:
        voter, *candidates = scenario.wait_for_leader()
        first_term = scenario.term(voter) + 1
        cfg.delays.drop_requests([voter, *candidates], candidates)
        cfg.delays.hold_requests(candidates, [voter])
        scenario.start(voter, 1)
        scenario.wait_until("an election begins", lambda: max(map(scenario.term, candidates)) >= first_term)

        term = first_term + 3
        asked_after: dict[int, float] = {}  # by candidate: the seconds until its request of this term was held
        began = cfg.seconds()
        while len(asked_after) < 6 and cfg.seconds() < began + 10:
            for candidate in candidates:
                if candidate in asked_after or not cfg.delays.count_held([candidate], [voter]):
                    continue
                if scenario.term(candidate) < term:
                    cfg.delays.lose([candidate])
                else:
                    cfg.delays.drop_requests([candidate], [voter])
                    asked_after[candidate] = cfg.seconds() - began
            cfg.sleep(0.01)
        scenario.wait_until("all ask in a newer term", lambda: len(asked_after) == 6 and scenario.term(voter) < term, 0)

        short_timeout = min(asked_after.values()) / 3
        for candidate in asked_after:
            scenario.deliver([candidate])
            if scenario.happens(lambda: scenario.term(voter) > term, 0.65 * short_timeout):
                break
        scenario.wait_for_term([voter], term + 1)
        cfg.sleep(0.01)  # until its requests have left


@COMMITS.scenario("assignment 2B, A log that grows during a Call", about=MAJORITY_COMMITS, cases=[(3,), (4,)])
def counts_only_the_entries_that_it_sent(make_config: Callable[..., Config], servers: int) -> None:
    """The leader's log grows during a Call, and the new entry reaches no majority of {servers} servers."""
    with make_config(servers) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        too_few = followers[: servers // 2 - 1]  # with the leader, they are one short of a majority
        cfg.delays.hold_replies(followers, [leader], containing="apple")
        index = scenario.start(leader, "apple")
        scenario.wait_until_received(followers, "apple")
        scenario.happens(lambda: cfg.delays.count_held(followers, [leader]) > 3, 0.15)  # it may send the entry again
        cfg.delays.drop_requests([leader], followers[len(too_few) :])
        scenario.start(leader, "banana")
        scenario.deliver(followers)
        scenario.wait_until_applied([leader], index)
        for follower in too_few:
            scenario.wait_until_received([follower], "banana")
            cfg.delays.release([follower])  # its reply is held only if the request has repeated the earlier entry
            cfg.sleep(0.005)

        cfg.disconnect(leader)
        scenario.check_progress("cherry")


@COMMITS.scenario("Figure 2, AppendEntries, step 5", about=FOLLOWS_THE_COMMIT)
def commits_only_entries_that_match(make_config: Callable[..., Config]) -> None:
    """A deposed leader learns the commit index while its log continues with wrong entries."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        scenario.commit([old_leader, *others], 1)
        cfg.disconnect(old_leader)
        scenario.start(old_leader, *range(100, 112))
        new_leader, follower = scenario.wait_for_leader(others)
        scenario.commit([new_leader, follower], *range(200, 211), "apple")

        cfg.delays.drop_requests([new_leader], [old_leader], containing="apple")  # shorter requests arrive
        answers = scenario.watch_replies([old_leader], others)
        cfg.connect(old_leader)
        scenario.happens(lambda: cfg.nCommitted(2)[0] == 3, 0.5)
        scenario.confirm("a request reaches the old leader", answers, 1)
        scenario.heal()
        scenario.check_progress()


@COMMITS.scenario("assignment 2B, Committing too much")
def commits_no_wrong_entry_after_a_long_log(make_config: Callable[..., Config]) -> None:
    """A deposed leader returns with a wrong entry that follows 260 entries of the same term."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first_leader, *others = scenario.wait_for_leader()
        for first in range(0, 260, 20):
            scenario.commit([first_leader], *range(first, first + 20))
        scenario.wait_until_applied(others, 260)
        cfg.disconnect(first_leader)
        scenario.start(first_leader, "apple")
        second_leader, third_leader = scenario.wait_for_leader(others)
        scenario.commit([second_leader, third_leader], "banana", "cherry")
        scenario.elect(third_leader)  # it begins after the conflict, so it has to back up

        cfg.delays.delay_replies([first_leader], [third_leader], 0.05)  # time to apply after each request
        cfg.connect(first_leader)
        scenario.check_progress()


@COMMITS.scenario("paper, Figure 8", about=OWN_TERM_COMMITS)
def replaces_uncommitted_entries_of_a_majority(make_config: Callable[..., Config]) -> None:
    """A leader brings entries of its earlier term to a majority, loses them, and is then offered a command."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        first_leader, *others = scenario.wait_for_leader()
        cfg.disconnect(first_leader)
        scenario.start(first_leader, "apple", 2, 3, "pear")
        second_leader, *followers = scenario.wait_for_leader(others)
        cfg.disconnect(second_leader)
        scenario.start(second_leader, "banana")

        cfg.connect(first_leader)
        scenario.wait_until("the first leader steps down", lambda: not scenario.leads(first_leader))
        scenario.elect(first_leader)
        scenario.wait_until_received(followers, "pear")
        scenario.happens(lambda: cfg.nCommitted(4)[0], 0.3)  # only a leader that counts their replicas commits them
        cfg.disconnect(first_leader)
        cfg.delays.drop_requests(followers, others)
        cfg.connect(second_leader)
        scenario.wait_until("the second leader steps down", lambda: not scenario.leads(second_leader))
        scenario.elect(second_leader)
        scenario.heal()
        scenario.check_progress("cherry")
        cfg.walk.submit(first_leader, 1)


@LATE_MESSAGES.scenario("Figure 2, AppendEntries, step 3", about=KEEPS_ENTRIES)
def keeps_entries_after_a_late_heartbeat(make_config: Callable[..., Config]) -> None:
    """A heartbeat arrives after a newer entry is committed."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        scenario.commit([leader, follower, other], 1)
        cfg.disconnect(other)
        cfg.delays.hold_requests([leader], [follower])
        scenario.wait_until_held([leader], [follower])
        cfg.delays.stop_holding()
        scenario.commit([leader], 2)

        cfg.delays.drop_requests([leader], [follower])
        scenario.deliver([leader])
        cfg.disconnect(leader)
        cfg.connect(other)
        scenario.check_progress(3)


@LATE_MESSAGES.scenario("Figure 2, AppendEntries, step 3", about=KEEPS_ENTRIES, cases=[("after",), ("before",)])
def keeps_entries_after_a_late_request(make_config: Callable[..., Config], when: str) -> None:
    """A request with one entry arrives when the next entry is committed, {when} the follower learns of that."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.disconnect(other)
        cfg.delays.hold_requests([leader], [follower], containing="apple")
        scenario.start(leader, "apple")
        scenario.wait_until_held([leader], [follower])
        cfg.delays.stop_holding()
        if when == "after":
            scenario.commit([leader, follower], "banana")
        else:
            cfg.delays.hold_replies([follower], [leader], containing="banana")
            scenario.start(leader, "banana")
            scenario.wait_until_received([follower], "banana")

        cfg.delays.drop_requests([leader], [follower])
        if when == "before":
            scenario.deliver([follower])
        scenario.deliver([leader])
        cfg.disconnect(leader)
        cfg.connect(other)
        scenario.check_progress("cherry")


@LATE_MESSAGES.scenario("Figure 2, AppendEntries, step 1", about=REFUSES_OLD_TERMS)
def refuses_entries_of_an_older_term(make_config: Callable[..., Config]) -> None:
    """A deposed leader's entry reaches a follower that has acknowledged another entry at this index."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        cfg.delays.drop_requests([old_leader], others)
        cfg.delays.drop_requests(others, [old_leader])
        scenario.start(old_leader, "apple")
        new_leader, follower = scenario.wait_for_leader(others)
        scenario.commit([new_leader], "banana")
        cfg.disconnect(new_leader)

        cfg.delays.delay_requests([old_leader], [follower], 0.001)  # they are no longer dropped
        scenario.wait_for_replies([follower], old_leader)
        cfg.delays.stop_holding()
        scenario.check_progress("cherry")


@LATE_MESSAGES.scenario("Figure 2, All Servers")
def steps_down_when_entries_are_refused(make_config: Callable[..., Config]) -> None:
    """A leader learns of a newer term only from the replies to its entries."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, _ = scenario.wait_for_leader()
        cfg.delays.hold_requests([leader], [follower], containing="apple")
        scenario.start(leader, "apple")
        scenario.wait_until_held([leader], [follower])
        scenario.depose_by_reply(leader, follower, containing="apple")


@LATE_MESSAGES.scenario("assignment 2A, Late replies", about=MAJORITY_COMMITS, cases=[("after",), ("before",)])
def ignores_a_success_of_an_earlier_term(make_config: Callable[..., Config], when: str) -> None:
    """A leader's entries are replaced, and it leads again. A success for them arrives {when} that."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        leader, slow, *others = scenario.wait_for_leader()
        cfg.partition([leader, slow], others)
        cfg.delays.hold_replies([slow], [leader], containing="apple")
        scenario.start(leader, 1, "apple")
        scenario.wait_until_held([slow], [leader])
        cfg.delays.drop_replies([slow], [leader], containing="apple")
        if when == "before":
            scenario.deliver([slow])
        interim_leader, follower, last = scenario.wait_for_leader(others)
        cfg.partition([leader, slow, *others], [])
        scenario.commit([interim_leader, leader, slow, follower, last], 2)

        scenario.elect(leader)
        cfg.delays.drop_requests([leader], [slow, interim_leader, last])
        scenario.start(leader, "banana")
        scenario.wait_until_received([follower], "banana")
        if when == "after":
            scenario.wait_until_held([slow], [leader])
            scenario.confirm_leader(leader)
            scenario.deliver([slow])
        scenario.wait_for_replies([follower], leader)
        cfg.disconnect(leader)
        cfg.disconnect(follower)
        scenario.check_progress(3)


@SLOW_SERVICES.scenario("assignment 2B, Waiting for the next command")
def applies_entries_committed_during_a_put(make_config: Callable[..., Config]) -> None:
    """The last entries are committed while `put` waits for the service."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        cfg.delays.hold_service(leader, 1)
        cfg.delays.drop_requests([leader], followers)  # so that three entries are committed at once
        scenario.start(leader, 1, 2, "apple")
        cfg.sleep(0.01)
        cfg.delays.stop_holding()
        scenario.wait_until_received(followers, "apple")
        scenario.wait_until("the service has its first entry", lambda: cfg.delays.has_held)
        scenario.start(leader, 4, "banana")
        scenario.wait_until_received(followers, "banana")
        cfg.sleep(0.02)
        cfg.delays.release()
        scenario.check_progress()


@SLOW_SERVICES.scenario("assignment 2B, Applying")
def applies_in_order_after_a_long_pause(make_config: Callable[..., Config]) -> None:
    """The services pause while 140 commands are committed one by one."""
    with make_config(2) as cfg, cfg.scenario as scenario:
        leader, follower = scenario.wait_for_leader()
        cfg.delays.hold_service(leader, 1)
        cfg.delays.hold_service(follower, 1)
        for command in range(140):
            scenario.start(leader, command)
            cfg.sleep(0.005)
        scenario.confirm("both services pause", lambda: all(map(cfg.delays.holds_service, [leader, follower])))
        scenario.check_progress()
