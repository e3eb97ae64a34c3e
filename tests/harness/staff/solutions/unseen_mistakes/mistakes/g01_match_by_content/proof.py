import pytest

import kvraft.config  # noqa: F401


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    """Two clerks append the same text at the same index on both sides of a partition, and both Appends must count."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        first, second = cfg.makeClient([leader], 1), cfg.makeClient(followers, 2)
        first.Put("k", "start ")
        cfg.partition([leader], followers)
        scenario.wait_for_leader(followers)
        second.Append("k", "x")

        requests = cfg.rpcCount(leader)
        scenario.begin(first.Append, "k", "x")
        scenario.wait_until("the old leader has the Append", lambda: cfg.rpcCount(leader) > requests)
        cfg.ConnectAll()
        cfg.sleep(1)
        cfg.ConnectClient(first, cfg.All())
        scenario.finish_and_check("k")
