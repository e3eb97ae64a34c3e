import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A leader confirms a shard and crashes before its followers, both former leaders, learn of the commit."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "value")
        leader, *followers = new
        for server in (*followers, leader):
            scenario.elect(server)
            cfg.sleep(0.3)
        cfg.delays.hold_requests(old, new)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        cfg.delays.hold_replies(followers, [leader])
        cfg.delays.release(old)
        scenario.wait_until("a follower has saved the shard", lambda: scenario.has_saved(followers, "value"))
        cfg.sleep(0.02)
        cfg.delays.drop_requests([leader], followers)
        cfg.delays.release(followers)
        cfg.sleep(0.2)
        scenario.crash(leader)
        scenario.wait_for_leader(followers)
        scenario.finish_and_check(key)
