import pytest

import shardctrler.config  # noqa: F401  (chooses the harness of part 4A)


@getattr(pytest.mark, "4A")
def TestProof(make_config):
    """A Move is the first request after all servers have restarted."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Join({77: ["x"]})
        shard = next(i for i, gid in enumerate(client.Query(-1).Shards) if gid != 77)
        scenario.restart(*group)
        scenario.wait_for_leader(group)
        client.Move(shard, 77)
        scenario.finish_and_check()
