import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """The confirmation of a shard's first move arrives while the same group sends the shard again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        request = shard.watch_requests()[0]
        held = shard.move_and_hold(f"reply to the {request}")
        held.let_retry_overtake()
        shard.write()
        shard.move()
        shard.write()
        shard.move(losing=request)
        held.elect_caller()
        held.release()
        held.wait_for_effect()
        shard.finish_and_check()
