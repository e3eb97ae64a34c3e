import pytest

import kvraft.config  # noqa: F401


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    """A re-elected leader reuses an index at which a handler has timed out."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        first, second = cfg.makeClient([leader], 1), cfg.makeClient(followers, 2)
        first.Put("k", "a")
        cfg.partition([leader], followers)
        requests = cfg.rpcCount(leader)
        scenario.begin(first.Append, "k", "b")
        scenario.wait_until("the clerk has tried three times", lambda: cfg.rpcCount(leader) >= requests + 3, 30)
        cfg.DisconnectClient(first, [leader])

        scenario.wait_for_leader(followers)
        second.Append("k", "c")
        cfg.ConnectAll()
        cfg.sleep(1)
        scenario.elect(leader)
        cfg.ConnectClient(first, cfg.All())
        scenario.finish_and_check("k")
