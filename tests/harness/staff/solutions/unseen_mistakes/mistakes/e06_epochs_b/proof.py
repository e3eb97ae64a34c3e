import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A clerk keeps asking the new owner for a shard that cannot arrive."""
    with make_config(3, maxraftstate=300) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        client = scenario.new_client()
        client.Put(key, "value")
        cfg.delays.drop_requests(new, old)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        scenario.begin(client.Append, key, "x" * 20)
        cfg.sleep(8)
        cfg.check_sizes()
        scenario.finish_and_check(key)
