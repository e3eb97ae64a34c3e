"""Fixed scenarios for the traps of part 2A."""

from collections.abc import Callable

from labrun.hunt.fixed import with_arguments
from raft.config import Config


def no_majority(make_config: Callable[..., Config]) -> None:
    """Two of four servers are alone for several elections."""
    with make_config(4) as cfg, cfg.scenario as scenario:
        leader, follower, *pair = scenario.wait_for_leader()
        term = scenario.term(leader)
        cfg.partition([leader, follower], pair)
        scenario.wait_for_term(pair, term + 6)
        scenario.heal()
        cfg.checkOneLeader()


def lonely_candidate(make_config: Callable[..., Config]) -> None:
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


def late_votes(make_config: Callable[..., Config]) -> None:
    """A vote arrives when its candidate has started another election."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        voter, candidate, other = scenario.wait_for_leader()
        term = scenario.term(voter)
        cfg.disconnect(other)
        cfg.delays.drop_requests([voter], [candidate])
        cfg.delays.hold_replies([voter], [candidate], "RequestVote")
        scenario.wait_until_held([voter], [candidate])
        cfg.delays.drop_requests([candidate], [voter])
        scenario.wait_for_term([candidate], term + 2)
        scenario.deliver([voter])
        scenario.wait_for_term([candidate], term + 3)


def late_rival(make_config: Callable[..., Config]) -> None:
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
        scenario.deliver([rival])
        scenario.heal()
        cfg.checkOneLeader()


def newer_term_in_replies(make_config: Callable[..., Config]) -> None:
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


def deposed_by_a_reply(make_config: Callable[..., Config]) -> None:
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


def persistent_old_leader(make_config: Callable[..., Config]) -> None:
    """A candidate keeps getting heartbeats of an older term, because its own messages are lost."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, candidate = scenario.wait_for_leader()
        cfg.disconnect(candidate)
        for _ in range(5):  # these elections show how long its timeouts are
            scenario.wait_for_term([candidate], scenario.term(candidate) + 1)
        cfg.delays.drop_requests([candidate], [leader, follower])
        cfg.delays.drop_replies([candidate], [leader])
        cfg.connect(candidate)
        term = scenario.term(candidate)
        scenario.wait_until("the candidate starts further elections", lambda: scenario.term(candidate) > term + 1, 12)


def silent_peer(make_config: Callable[..., Config], *, servers: int = 3) -> None:
    """Two servers need a second election while their Calls to the third take 7 s."""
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


def leads_again(make_config: Callable[..., Config]) -> None:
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


SCENARIOS = [
    no_majority,
    lonely_candidate,
    late_votes,
    late_rival,
    newer_term_in_replies,
    deposed_by_a_reply,
    persistent_old_leader,
    silent_peer,
    with_arguments(
        silent_peer, "Three servers need a second election while their Calls to the fourth take 7 s.", servers=4
    ),
    leads_again,
]
