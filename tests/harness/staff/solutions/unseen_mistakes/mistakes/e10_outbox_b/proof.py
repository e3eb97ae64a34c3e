import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A Pull arrives after a retry has moved the shard and the old owner has discarded the parcel."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        held = shard.move_and_hold(shard.watch_requests()[0])
        held.let_retry_overtake()
        shard.write()
        cfg.sleep(0.5)
        held.release()
        held.wait_for_effect()
        shard.finish_and_check()
