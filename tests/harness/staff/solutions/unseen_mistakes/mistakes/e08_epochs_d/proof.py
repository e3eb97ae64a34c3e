import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A new leader creates a key, and a clerk then reads the key at the deposed leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        key = scenario.key_of(group)
        reader = scenario.new_client()
        reader.Get(key)
        deposed, _, _ = scenario.depose(group)
        scenario.new_client(avoiding=deposed).Put(key, "value")
        reader.Get(key)
        scenario.finish_and_check(key)
