import pytest

import shardkv.config  # noqa: F401
from shardkv.api import key2shard


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A push reaches only the new owner's leader, which is cut off and cannot commit it."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = cfg.groups[:2]
        cfg.joinm(range(2))
        shard = key2shard("k")
        cfg.mck.Move(shard, old.gid)
        cfg.sleep(2)
        client = scenario.new_client()
        client.Put("k", "a")

        leader, *followers = scenario.wait_for_leader(new.numbers)
        cfg.delays.drop_requests(old.numbers, new.numbers, "PushShard")
        cfg.mck.Move(shard, new.gid)
        cfg.sleep(1)
        scenario.cut_off(leader)
        scenario.wait_for_leader(followers)
        cfg.delays.stop_holding()
        cfg.delays.drop_requests(old.numbers, followers, "PushShard")
        scenario.wait_for_replies([leader], scenario.wait_for_leader(old.numbers)[0])
        cfg.sleep(2)

        scenario.begin(client.Append, "k", "b")
        scenario.finish_and_check("k")
