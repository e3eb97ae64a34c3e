"""A follower receives a snapshot and a later entry while its threads stall, and becomes the leader."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3B")
def TestProof(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        for attempt in range(10):
            leader, behind, _ = scenario.wait_for_leader(group)
            scenario.separate([leader], [behind])
            client.Put("b", f"filler{attempt}" * 200)
            scenario.wait_for_snapshots([leader], f"filler{attempt}")
            client.Append("a", str(attempt))
            cfg.stalls.before("KVServer.install", "with self.mu:", 0.9)
            cfg.delays.stop_holding()
            cfg.sleep(1)
            cfg.stalls.stop()
            scenario.elect(behind)
            client.Get("a")
        scenario.finish_and_check("a")
