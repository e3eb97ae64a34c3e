import pytest


@getattr(pytest.mark, "2A")
def TestProof(make_config):
    """A former leader that gets only one vote must not lead the same term as its rival."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        former, *others = scenario.wait_for_leader()
        cfg.disconnect(former)
        scenario.wait_for_leader(others)
        cfg.connect(former)
        leader, *followers = scenario.wait_for_leader()
        rival, friend, voter = (server for server in followers if server != former)
        term = scenario.term(leader)

        # Two candidates campaign in one term. Only the rival reaches a majority.
        cfg.delays.drop_requests([leader], [former, rival])
        cfg.delays.drop_requests([former, rival], range(5))
        cfg.delays.hold_requests([former], [friend], "RequestVote")
        cfg.delays.hold_requests([rival], [leader, voter], "RequestVote")
        scenario.wait_until("both campaign in one term", lambda: scenario.term(former) == scenario.term(rival) > term)
        cfg.delays.release(in_order=True)
        scenario.wait_until("the rival leads", lambda: scenario.leads(rival))
        cfg.sleep(0.02)
        assert cfg.GetState(former) != cfg.GetState(rival), "two leaders in one term"
