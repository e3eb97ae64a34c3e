import pytest


@getattr(pytest.mark, "2B")
def TestProof(make_config):
    """A late AppendEntries must not delete a committed entry."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, absent = scenario.wait_for_leader()
        scenario.commit([leader, follower, absent], 101)
        cfg.disconnect(absent)
        cfg.delays.hold_requests([leader], [follower], containing="early")
        scenario.start(leader, "early")
        scenario.wait_until_held([leader], [follower])
        cfg.delays.stop_holding()
        scenario.commit([leader, follower], "committed")

        cfg.delays.drop_requests([leader], [follower])
        scenario.deliver()
        cfg.disconnect(leader)
        cfg.connect(absent)
        cfg.one("later", 2, True)
