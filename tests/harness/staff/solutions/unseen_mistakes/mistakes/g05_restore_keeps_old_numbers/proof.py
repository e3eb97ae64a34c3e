import pytest

import kvraft.config  # noqa: F401


@getattr(pytest.mark, "3B")
def TestProof(make_config):
    """A follower learns of an Append from a snapshot, becomes the leader, and receives the clerk's retry."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        leader, lagging, other = scenario.wait_for_leader()
        first, second = cfg.makeClient(cfg.All(), 1), cfg.makeClient([leader, other], 2)
        first.Put("k", "a")
        cfg.sleep(0.5)
        cfg.partition([leader, other], [lagging])
        scenario.lose_reply(leader, first.Append, "k", "b")
        cfg.DisconnectClient(first, cfg.All())
        for number in range(50):
            second.Put("filler", str(number))

        cfg.ConnectAll()
        cfg.sleep(2)
        second.Put("filler", "last")
        cfg.sleep(0.5)
        scenario.elect(lagging)
        cfg.ConnectClient(first, cfg.All())
        scenario.finish_and_check("k")
