import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A shard with 36,000 characters moves to another group."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        client = scenario.new_client()
        for digit in "123456789":
            client.Append(key, digit * 4000)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        scenario.finish_and_check(key)
