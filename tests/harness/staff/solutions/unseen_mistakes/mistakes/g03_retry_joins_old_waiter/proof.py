import pytest

import kvraft.config  # noqa: F401


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    """A clerk retries at a re-elected leader that has discarded the entry of the first attempt."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        first, second = cfg.makeClient([leader], 1), cfg.makeClient([leader], 2)
        first.Put("k", "a")
        second.Get("k")
        cfg.partition([leader], followers)
        requests = cfg.rpcCount(leader)
        appending = cfg.spawn("first clerk", first.Append, "k", "b")
        scenario.wait_until("the leader has the first Append", lambda: cfg.rpcCount(leader) > requests)
        cfg.sleep(0.05)
        scenario.begin(second.Append, "k", "c")
        cfg.sleep(0.1)
        cfg.DisconnectClient(first, [leader])
        cfg.DisconnectClient(second, [leader])

        # The first Append is committed in a new term, which discards both entries of the old leader.
        cfg.ConnectClient(first, followers)
        cfg.wait_for(appending, 20)
        cfg.ConnectAll()
        cfg.sleep(1)
        scenario.elect(leader)
        cfg.ConnectClient(second, cfg.All())
        scenario.finish_and_check("k")
