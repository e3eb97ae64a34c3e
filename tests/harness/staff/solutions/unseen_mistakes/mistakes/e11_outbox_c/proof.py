import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A leader's configuration entry is overwritten, and the same server is then elected again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "value")
        cfg.sleep(1)
        controller = list(cfg.controller.numbers)
        deposed, successor, other = scenario.depose(new)
        cfg.delays.drop_requests([successor, other], controller)
        cfg.sleep(0.2)
        scenario.move(key, new)
        cfg.sleep(1)
        cfg.delays.stop_holding()
        cfg.delays.drop_requests([successor, other], controller)
        cfg.sleep(0.5)
        scenario.elect(deposed)
        scenario.finish_and_check(key)
