import pytest

import kvraft.config  # noqa: F401


@getattr(pytest.mark, "3B")
def TestProof(make_config):
    """A deposed leader installs a snapshot while a handler waits for an Append that was never committed."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        first, second = cfg.makeClient([leader], 1), cfg.makeClient(followers, 2)
        first.Put("k", "a")
        cfg.partition([leader], followers)
        scenario.wait_for_leader(followers)
        for number in range(50):
            second.Put("filler", str(number))

        requests = cfg.rpcCount(leader)
        scenario.begin(first.Append, "k", "b")
        scenario.wait_until("the old leader has the Append", lambda: cfg.rpcCount(leader) > requests)
        cfg.ConnectAll()
        cfg.sleep(1)
        cfg.ConnectClient(first, cfg.All())
        scenario.finish_and_check("k")
