"""The handler of a parcel stalls while its group takes the parcel's configuration."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        client = scenario.new_client()
        client.Put(key, "x")
        for _ in range(16):
            cfg.stalls.before("ShardKV.PushShards", "with self.mu:", 0.9)
            scenario.move(key, new)
            cfg.sleep(1)
            cfg.stalls.stop()
            client.Get(key)
            old, new = new, old
        scenario.finish_and_check(key)
