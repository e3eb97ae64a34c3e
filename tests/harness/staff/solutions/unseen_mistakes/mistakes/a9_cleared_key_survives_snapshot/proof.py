"""A follower misses the Put that clears a key, catches up from a snapshot, and becomes the leader."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3B")
def TestProof(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "old")
        scenario.wait_for_heartbeats(group)
        leader, behind, _ = scenario.wait_for_leader(group)
        scenario.separate([leader], [behind])
        client.Put("a", "")
        client.Put("b", "filler" * 200)
        scenario.wait_for_snapshots([leader], "filler")
        cfg.delays.stop_holding()
        scenario.wait_for_snapshots([behind], "filler")
        scenario.elect(behind)
        scenario.finish_and_check("a")
