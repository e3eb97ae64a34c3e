import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A shard moves while the old owner's first server is cut off from its peers."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "x")
        scenario.cut_off(old[0])
        scenario.wait_for_leader(old[1:])
        scenario.move(key, new)
        reader = scenario.new_client()
        scenario.begin(reader.Get, key)
        assert scenario.happens(lambda: scenario.has_returned(reader), 20), "the Get has not returned after 20 s"
        scenario.finish_and_check(key)
