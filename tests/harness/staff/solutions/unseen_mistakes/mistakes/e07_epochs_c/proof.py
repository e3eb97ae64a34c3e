import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A clerk is idle while its key's group leaves, hands over its shards, and is shut down permanently."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, _ = scenario.join(2)
        key = scenario.key_of(old)
        idle = scenario.new_client()
        idle.Put(key, "value")
        cfg.leave(0)
        cfg.sleep(2)
        assert scenario.new_client().Get(key) == "value"
        for server in old:
            scenario.crash(server)
        scenario.begin(idle.Get, key)
        assert scenario.happens(lambda: scenario.has_returned(idle), 20), "the Get has not returned after 20 s"
        scenario.finish_and_check(key)
