import pytest

import shardkv.config  # noqa: F401
from shardkv.api import key2shard


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A former owner still retries its push when the receiver waits for the same shard again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first, second, third = cfg.groups
        cfg.joinm(range(3))
        shard = key2shard("k")
        cfg.mck.Move(shard, first.gid)
        cfg.sleep(2)
        client = scenario.new_client()
        client.Put("k", "a")

        cfg.delays.drop_replies(second.numbers, first.numbers, "PushShard")
        cfg.mck.Move(shard, second.gid)
        cfg.sleep(1)
        client.Append("k", "b")
        cfg.mck.Move(shard, third.gid)
        cfg.sleep(1)
        client.Append("k", "c")

        cfg.delays.drop_requests(third.numbers, second.numbers, "PushShard")
        cfg.mck.Move(shard, second.gid)
        cfg.sleep(3)
        scenario.finish_and_check("k")
