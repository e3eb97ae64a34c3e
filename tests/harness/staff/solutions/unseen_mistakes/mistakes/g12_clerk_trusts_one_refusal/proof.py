import pytest

import shardkv.config  # noqa: F401
from shardkv.api import key2shard


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A Get must return while the first server of the shard's new owner is cut off."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = cfg.groups[:2]
        cfg.joinm(range(2))
        shard = key2shard("k")
        cfg.mck.Move(shard, old.gid)
        cfg.sleep(2)
        client = scenario.new_client()
        client.Put("k", "a")

        scenario.cut_off(new.numbers[0])
        scenario.wait_for_leader(new.numbers[1:])
        cfg.mck.Move(shard, new.gid)
        cfg.sleep(2)

        reading = cfg.spawn("reader", scenario.new_client().Get, "k")
        cfg.wait_for(reading, 20)
        assert not reading.is_alive(), "the Get has not returned within 20 s, although only one server is cut off"
        scenario.finish_and_check("k")
