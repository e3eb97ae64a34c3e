"""Get handlers stall while their shard leaves and begins to come back."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        home, away = scenario.join(2)
        key = scenario.key_of(home)
        clients = [scenario.new_client() for _ in range(8)]
        for client in clients:
            client.Put(key, "x")
        for _ in range(3):
            cfg.delays.drop_requests(away, home)
            cfg.stalls.before("ShardKV.submit", "with self.mu:", 0.9, nth=2)
            for client in clients:
                scenario.begin(client.Get, key)
            scenario.move(key, away)
            scenario.move(key, home)
            cfg.stalls.stop()
            scenario.finish()
        scenario.finish_and_check(key)
