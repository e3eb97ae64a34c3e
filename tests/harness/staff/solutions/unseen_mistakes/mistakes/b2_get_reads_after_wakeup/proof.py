import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """The handlers of committed Gets stall while their shard moves away."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.new_client().Put(key, "x")
        readers = [scenario.new_client() for _ in range(8)]
        for _ in range(4):
            for reader in readers:
                reader.Get(key)
            cfg.stalls.before("ShardKV.submit", "with self.mu:", 1.9, nth=2)
            for reader in readers:
                scenario.begin(reader.Get, key)
            cfg.sleep(0.05)
            scenario.move(key, new)
            cfg.sleep(2)
            cfg.stalls.stop()
            scenario.finish()
            old, new = new, old
        scenario.finish_and_check(key)
