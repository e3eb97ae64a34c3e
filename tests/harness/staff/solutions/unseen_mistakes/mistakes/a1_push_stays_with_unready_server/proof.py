"""A shard must reach a group whose first server is cut off from its peers."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        client = scenario.new_client()
        client.Put(key, "x")
        scenario.cut_off(new[0])
        scenario.wait_for_leader(new[1:])
        scenario.move(key, new)
        cfg.sleep(2)
        scenario.begin(client.Get, key)
        assert scenario.happens(lambda: scenario.has_returned(client), 20), "the Get has not returned"
        scenario.finish_and_check(key)
