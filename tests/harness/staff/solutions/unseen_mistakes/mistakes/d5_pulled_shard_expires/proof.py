import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """The reply to a pull is lost, and the new owner is then down for 6 s."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "value")
        scenario.elect(old[0])
        cfg.delays.hold_requests(new, old)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        cfg.delays.hold_replies(old, new)
        cfg.delays.release(new)
        scenario.wait_until_held(old[:1], new)
        for server in new:
            scenario.crash(server)
        cfg.sleep(6)
        scenario.finish_and_check(key)
