import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """The old owner can reach only a deposed leader of the new owner, and pushes the shard to it twice."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "value")
        cfg.delays.drop_requests(old, new)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        deposed, successor, other = scenario.depose(new)
        cfg.delays.stop_holding()
        scenario.separate([deposed], [successor, other])
        cfg.delays.drop_requests(old, [successor, other])
        cfg.sleep(3)
        scenario.finish_and_check(key)
