import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A server answers a pull, misses the shard's return, and learns of the next offer from a snapshot."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        resident_key = scenario.key_of(old, unlike=key)
        client = scenario.new_client()
        client.Put(key, "first")
        cfg.delays.drop_requests(new, old[1:], "PullShards")
        scenario.move(key, new)
        scenario.new_client().Get(key)
        cfg.delays.stop_holding()

        scenario.separate(old[:1], old[1:])
        scenario.wait_for_leader(old[1:])
        scenario.move(key, old)
        cfg.sleep(3)
        client.Put(key, "second")
        cfg.delays.drop_requests(new, old, "PullShards")
        scenario.move(key, new)
        cfg.sleep(1)
        for _ in range(30):
            client.Put(resident_key, "x" * 100)

        cfg.delays.stop_holding()
        cfg.delays.drop_requests(new, old[1:], "PullShards")
        cfg.sleep(3)
        scenario.finish_and_check(key)
