import pytest

import shardkv.config  # noqa: F401
from shardkv.api import key2shard


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """The old owner's leader is deposed during a push, and is re-elected before the shard has moved."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = cfg.groups[:2]
        cfg.joinm(range(2))
        shard = key2shard("k")
        cfg.mck.Move(shard, old.gid)
        cfg.sleep(2)
        client = scenario.new_client()
        client.Put("k", "a")

        leader, successor, _ = scenario.wait_for_leader(old.numbers)
        cfg.delays.hold_requests(old.numbers, new.numbers, "PushShard")
        cfg.mck.Move(shard, new.gid)
        scenario.wait_until_held([leader], new.numbers)
        scenario.elect(successor)
        scenario.wait_for_leader(old.numbers)
        cfg.delays.lose([leader], "PushShard")
        cfg.sleep(1)
        scenario.elect(leader)
        scenario.wait_for_leader(old.numbers)

        scenario.begin(client.Append, "k", "b")
        scenario.finish_and_check("k")
