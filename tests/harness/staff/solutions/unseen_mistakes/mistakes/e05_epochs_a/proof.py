import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A leader is deposed after it has fetched from one of two old owners, and later leads another migration."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first, second, third = scenario.join(3)
        cfg.leave(2)
        cfg.sleep(1)
        scenario.elect(third[0])
        cfg.delays.drop_requests(third[:1], second)
        cfg.join(2)
        cfg.sleep(1.5)
        scenario.elect(third[1])
        cfg.sleep(1)
        scenario.heal()
        key = scenario.key_of(first)
        scenario.new_client().Put(key, "value")
        scenario.elect(third[0])
        scenario.move(key, third)
        cfg.sleep(1)
        scenario.finish_and_check(key)
