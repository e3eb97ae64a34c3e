import pytest

import shardctrler.config  # noqa: F401  (chooses the harness of part 4A)


@getattr(pytest.mark, "4A")
def TestProof(make_config):
    """Moves drain a group, which then leaves."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        client = scenario.new_client()
        client.Join({1: ["x"], 2: ["y"], 3: ["z"]})
        for shard, gid in enumerate(client.Query(-1).Shards):
            if gid == 3:
                client.Move(shard, 1)
        client.Leave([3])
        shards = client.Query(-1).Shards
        assert shards.count(1) == shards.count(2), f"the shards are not balanced after the Leave: {shards}"
        scenario.finish_and_check()
