import pytest

import shardkv.config  # noqa: F401
from shardkv.api import key2shard


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A server that has missed a shard's arrival and a later Append catches up from the log, and becomes the leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = cfg.groups[:2]
        cfg.joinm(range(2))
        shard = key2shard("k")
        cfg.mck.Move(shard, old.gid)
        cfg.sleep(2)
        client = scenario.new_client()
        client.Put("k", "a")

        _, lagging, _ = scenario.wait_for_leader(new.numbers)
        new.crash1(new.numbers.index(lagging))
        cfg.mck.Move(shard, new.gid)
        cfg.sleep(1)
        client.Append("k", "b")

        new.start1(new.numbers.index(lagging))
        cfg.sleep(2)
        scenario.elect(lagging)
        scenario.finish_and_check("k")
