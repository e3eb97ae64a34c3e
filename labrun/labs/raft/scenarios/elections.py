"""The written scenarios of part 2A."""

from collections.abc import Callable

from labrun.hunt.written import Subject
from labrun.labs.raft.requirements import MAJORITY_ELECTS, ONE_VOTE, REFUSES_OLD_TERMS, STEPS_DOWN, TERM_RISES
lazy from labrun.labs.raft.harness.config import Config

ELECTIONS = Subject("2A", "elections")
TERMS = Subject("2A", "terms")
VOTES = Subject("2A", "votes")
TIMER = Subject("2A", "election timer")
SUBJECTS = [ELECTIONS, TERMS, VOTES, TIMER]


@ELECTIONS.scenario("paper, section 5.2")
def elects_one_leader(make_config: Callable[..., Config]) -> None:
    """Three servers start, and nothing fails."""
    with make_config(3) as cfg:
        cfg.checkOneLeader()


@ELECTIONS.scenario("Figure 2, Leaders")
def sends_heartbeats_as_leader(make_config: Callable[..., Config]) -> None:
    """A leader is idle for 3 s."""
    with make_config(3) as cfg:
        cfg.duties.check_leader(cfg.checkOneLeader())
        cfg.sleep(3)


@ELECTIONS.scenario("Figure 2, Followers")
def replaces_a_disconnected_leader(make_config: Callable[..., Config]) -> None:
    """The leader is disconnected."""
    with make_config(3) as cfg:
        cfg.disconnect(cfg.checkOneLeader())
        cfg.checkOneLeader()


@ELECTIONS.scenario("Figure 2, Candidates", about=MAJORITY_ELECTS)
def elects_no_leader_without_a_majority(make_config: Callable[..., Config]) -> None:
    """Two of four servers are alone for several elections."""
    with make_config(4) as cfg, cfg.scenario as scenario:
        leader, follower, *pair = scenario.wait_for_leader()
        term = scenario.term(leader)
        cfg.partition([leader, follower], pair)
        scenario.wait_until(
            "the two hold six elections",
            lambda: any(map(scenario.leads, pair)) or min(map(scenario.term, pair)) >= term + 6,
            17.5,
        )
        scenario.elect_rival(max(pair, key=scenario.leads), [leader, follower])
        scenario.heal()
        scenario.check_progress()
        cfg.checkOneLeader()


@ELECTIONS.scenario("assignment 2A, Waiting for one peer", cases=[(3,), (4,)])
def wins_without_a_silent_peer(make_config: Callable[..., Config], servers: int) -> None:
    """All but one of {servers} servers need a second election while their Calls to that one take 7 s."""
    with make_config(servers) as cfg, cfg.scenario as scenario:
        silent, *others = scenario.wait_for_leader()
        cfg.delays.hold_requests(others, [silent])
        cfg.delays.drop_requests([silent, *others], others)
        for server in others:  # its first election fails, as after a split vote
            scenario.wait_until_held([server], [silent])
        cfg.sleep(0.01)
        cfg.delays.delay_requests(others, others, 0.001)  # they are no longer dropped
        if not scenario.happens(lambda: any(map(scenario.leads, others)), 5):
            cfg.fail("expected one leader, got none", f"servers {others} reach each other", kind="no election")


@ELECTIONS.scenario("paper, Figure 4")
def leads_again_after_stepping_down(make_config: Callable[..., Config]) -> None:
    """A leader steps down, and must lead again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.duties.check_leader(follower)
        cfg.duties.check_leader(leader)

        scenario.elect(follower)
        cfg.sleep(0.05)  # its requests for votes have left
        cfg.delays.drop_requests([leader, other], [follower])
        cfg.delays.hold_requests([follower], [leader, other])
        if not scenario.happens(lambda: cfg.delays.has_held or not scenario.leads(follower), 2):
            cfg.fail(
                f"server {follower} leads, but sends no heartbeats", "it has sent nothing for 2 s", servers=[follower]
            )


@TERMS.scenario("Figure 2, All Servers", about=STEPS_DOWN, cases=[("a heartbeat",), ("a reply",)])
def steps_down_for_a_newer_leader(make_config: Callable[..., Config], news: str) -> None:
    """A disconnected leader returns, and learns from {news} that it has a successor."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *others = scenario.wait_for_leader()
        cfg.disconnect(leader)
        successor, _ = scenario.wait_for_leader(others)
        if news == "a reply":
            cfg.delays.drop_requests(others, [leader])
            answers = scenario.watch_replies(others, [leader])
        else:
            cfg.delays.drop_requests([leader], others)
            answers = scenario.watch_replies([leader], others)
        cfg.connect(leader)
        scenario.happens(lambda: scenario.term(leader) >= scenario.term(successor), 1)
        scenario.confirm("the news reaches the old leader", answers, 1)
        cfg.delays.stop_holding()
        cfg.sleep(1)
        cfg.checkOneLeader()
        cfg.checkTerms()


@TERMS.scenario("Figure 2, All Servers", about=STEPS_DOWN)
def adopts_a_newer_term_from_a_reply(make_config: Callable[..., Config]) -> None:
    """A candidate and a leader learn of a newer term only from replies."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, candidate, ahead = scenario.wait_for_leader()
        cfg.delays.drop_requests([ahead], [leader, candidate])
        cfg.delays.drop_requests([leader], [ahead])
        scenario.wait_for_term([ahead], scenario.term(leader) + 3)
        cfg.delays.drop_requests([leader, candidate], [leader, candidate])
        scenario.wait_for_replies([ahead], candidate, 2)

        cfg.delays.stop_holding()
        cfg.delays.drop_requests([ahead, candidate], [leader])
        scenario.wait_for_term([leader], scenario.term(ahead))


@TERMS.scenario("Figure 2, AppendEntries, step 1", about=TERM_RISES + REFUSES_OLD_TERMS)
def stays_leader_despite_an_old_heartbeat(make_config: Callable[..., Config]) -> None:
    """A heartbeat of the previous leader reaches its successor."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, leader, _ = scenario.wait_for_leader()
        cfg.delays.hold_requests([old_leader], [leader])
        scenario.wait_until_held([old_leader], [leader])
        scenario.elect(leader)
        cfg.delays.stop_holding()
        cfg.sleep(0.7)  # its followers answer steadily
        scenario.confirm_leader(leader)
        scenario.deliver([old_leader])
        cfg.GetState(leader)


@VOTES.scenario("Figure 2, RequestVote", about=ONE_VOTE)
def votes_once_in_a_term(make_config: Callable[..., Config]) -> None:
    """A candidate's request arrives after server 0 has won the same term."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        winner, voter, rival = 0, 1, 2
        scenario.elect(voter)
        scenario.wait_for_replies([winner, rival], voter)
        cfg.delays.drop_requests([voter, winner], [rival])
        cfg.delays.drop_requests([voter], [winner])
        cfg.delays.hold_requests([rival], [voter, winner])
        scenario.wait_for_replies([voter], winner, 2)  # its vote, and a heartbeat
        scenario.wait_for_term([rival], scenario.term(winner))
        scenario.wait_until_held([rival], [voter, winner], 2)
        scenario.confirm_leader(winner)
        scenario.deliver([rival])
        scenario.happens(lambda: scenario.leads(rival), 0.15)
        scenario.heal()
        scenario.check_progress()
        cfg.checkOneLeader()


@VOTES.scenario("Figure 2, RequestVote, step 1", about=TERM_RISES + REFUSES_OLD_TERMS)
def refuses_a_candidate_of_an_older_term(make_config: Callable[..., Config]) -> None:
    """A candidate's request arrives when its receiver is in a newer term, in which it has not voted."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        voter, candidate, *others = scenario.wait_for_leader()
        cfg.delays.drop_requests([voter, *others], [candidate])
        cfg.delays.drop_requests([candidate], others)
        cfg.delays.hold_requests([candidate], [voter])
        scenario.wait_until_held([candidate], [voter])
        cfg.delays.drop_requests([candidate], [voter])
        term = scenario.term(candidate)

        cfg.delays.drop_requests([voter, *others], [voter, *others])
        scenario.wait_for_term(others[:1], term + 1)
        cfg.delays.delay_requests(others, others, 0.001)  # they are no longer dropped
        scenario.wait_for_leader(others)
        cfg.delays.delay_requests(others, [voter], 0.001)
        scenario.wait_for_term([voter], term + 1)
        scenario.deliver([candidate])


@VOTES.scenario("assignment 2A, Late replies", about=MAJORITY_ELECTS)
def ignores_votes_of_an_earlier_term(make_config: Callable[..., Config]) -> None:
    """A vote arrives when its candidate has started another election."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        voter, candidate, other = scenario.wait_for_leader()
        cfg.delays.drop_requests([voter, other], [candidate])
        cfg.delays.drop_requests([candidate], [other])
        cfg.delays.hold_replies([voter], [candidate], "RequestVote")
        scenario.wait_until_held([voter], [candidate])
        cfg.delays.drop_requests([candidate], [voter])
        leader, _ = scenario.wait_for_leader([voter, other])
        scenario.wait_for_term([candidate], scenario.term(leader) + 1)
        scenario.deliver([voter])
        scenario.elect_rival(candidate, [voter, other])


@VOTES.scenario("Figure 2, Candidates", about=MAJORITY_ELECTS)
def counts_votes_anew_in_each_election(make_config: Callable[..., Config]) -> None:
    """A candidate among five servers gets one vote in one election, and another vote in a later one."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        leader, candidate, first_voter, second_voter, other = scenario.wait_for_leader()
        majority = [leader, first_voter, other]
        cfg.delays.drop_requests([*majority, second_voter], [candidate])
        cfg.delays.drop_requests([candidate], [leader, second_voter, other])
        scenario.wait_for_replies([first_voter], candidate)
        cfg.delays.drop_requests([candidate], [first_voter])

        leader, *_ = scenario.wait_for_leader([*majority, second_voter])
        scenario.wait_until(
            "the candidate is two terms ahead",
            lambda: scenario.leads(candidate) or scenario.term(candidate) > scenario.term(leader) + 1,
            10,
        )
        if not scenario.leads(candidate):
            cfg.partition([candidate, second_voter], majority)
            cfg.delays.delay_requests([candidate], [second_voter], 0.001)  # they are no longer dropped
            scenario.wait_for_replies([second_voter], candidate)
        scenario.elect_rival(candidate, majority)


@TIMER.scenario("paper, section 5.2")
def draws_a_new_timeout_for_each_election(make_config: Callable[..., Config]) -> None:
    """A server is alone until its timeouts differ, or until equal ones cannot be chance."""
    with make_config(2) as cfg, cfg.scenario as scenario:
        leader, candidate = scenario.wait_for_leader()
        cfg.crash1(leader)
        cfg.delays.drop_requests([candidate], [leader])
        scenario.wait_for_term([candidate], scenario.term(candidate) + 1)
        timeouts = []
        for _ in range(52):
            began = cfg.seconds()
            scenario.wait_for_term([candidate], scenario.term(candidate) + 1)
            timeouts.append(cfg.seconds() - began)
            if max(timeouts) - min(timeouts) > 0.07:
                break


@TIMER.scenario("Figure 2, Followers")
def times_out_after_stepping_down(make_config: Callable[..., Config]) -> None:
    """A reply deposes a leader, which then hears nothing."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *others = scenario.wait_for_leader()
        cfg.disconnect(leader)
        scenario.wait_for_leader(others)
        cfg.sleep(2)  # any timer from before its election has expired
        cfg.delays.drop_requests(others, [leader])
        cfg.connect(leader)
        scenario.wait_until("the old leader steps down", lambda: not scenario.leads(leader))
        cfg.sleep(0.2)  # its last heartbeats have left
        cfg.duties.check_timeouts()


@TIMER.scenario("Figure 2, Followers")
def times_out_despite_an_old_leader(make_config: Callable[..., Config]) -> None:
    """A candidate keeps getting heartbeats of an older term, because its own messages are lost."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, candidate = scenario.wait_for_leader()
        cfg.disconnect(candidate)
        for _ in range(5):  # these elections show how long its timeouts are
            scenario.wait_for_term([candidate], scenario.term(candidate) + 1)
        cfg.delays.drop_requests([candidate], [leader, follower])
        cfg.delays.drop_replies([candidate], [leader])
        answers = scenario.watch_replies([candidate], [leader])
        cfg.connect(candidate)
        term = scenario.term(candidate)
        scenario.wait_until("the candidate starts further elections", lambda: scenario.term(candidate) > term + 1, 12)
        scenario.confirm("old heartbeats reach the candidate", answers)
