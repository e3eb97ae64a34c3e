"""A group hands one shard to a group that is down, and then another shard to a healthy group."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        home, down, healthy = scenario.join(3)
        first = scenario.key_of(home)
        second = scenario.key_of(home, unlike=first)
        client = scenario.new_client()
        client.Put(second, "x")
        for server in down:
            scenario.crash(server)
        scenario.move(first, down)
        scenario.move(second, healthy)
        scenario.wait_for_configuration(home, healthy)
        cfg.sleep(1)
        client.Get(second)
        scenario.finish_and_check(first, second)
