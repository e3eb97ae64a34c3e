"""A clerk is idle while its key's group leaves, hands over its shards, and is shut down."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, _ = scenario.join(2)
        key = scenario.key_of(old)
        client = scenario.new_client()
        client.Put(key, "x")
        scenario.leave(old)
        scenario.wait_for_transfer(key)
        for server in old:
            scenario.crash(server)
        client.Get(key)
        scenario.finish_and_check(key)
