import pytest


@getattr(pytest.mark, "2A")
def TestProof(make_config):
    """A server must not vote a second time after the winner's heartbeat."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        voter, first, second = scenario.wait_for_leader()
        term = scenario.term(voter)
        cfg.delays.drop_requests(range(3), [first, second])
        cfg.delays.hold_requests([first, second], [voter], "RequestVote")
        scenario.wait_until("both campaign in one term", lambda: scenario.term(first) == scenario.term(second) > term)

        cfg.delays.release([first], in_order=True)
        scenario.wait_until("the first candidate leads", lambda: scenario.leads(first))
        cfg.sleep(0.03)  # the first heartbeat arrives
        cfg.delays.release([second], in_order=True)
        cfg.sleep(0.02)
        assert cfg.GetState(first) != cfg.GetState(second), "two leaders in one term"
