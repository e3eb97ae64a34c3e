import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A group gives one shard to a group that cannot pull it, and then another shard to a third group."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, slow, fast = scenario.join(3)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "value")
        cfg.sleep(1)
        cfg.delays.drop_requests(slow, old)
        scenario.move(key, slow)
        scenario.move(scenario.key_of(old), fast)
        cfg.sleep(2)
        scenario.finish_and_check(key)
