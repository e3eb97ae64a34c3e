"""A configuration that moves no shard is followed by one that does."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "x")
        scenario.move(key, old)
        scenario.move(key, new)
        scenario.finish_and_check(key)
