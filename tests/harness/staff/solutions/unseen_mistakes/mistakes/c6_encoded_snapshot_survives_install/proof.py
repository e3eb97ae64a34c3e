"""A follower catches up from a snapshot, trims a log of Gets, restarts, and becomes the leader."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3B")
def TestProof(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "old" * 400)
        scenario.wait_for_snapshots(group, "old")
        leader, behind, _ = scenario.wait_for_leader(group)
        scenario.separate([leader], [behind])
        client.Put("a", "new" * 400)
        scenario.wait_for_snapshots([leader], "new")
        cfg.delays.stop_holding()
        scenario.wait_for_snapshots([behind], "new")
        for _ in range(40):
            client.Get("b")
        scenario.wait_for_heartbeats(group)
        scenario.restart(behind)
        scenario.elect(behind)
        scenario.finish_and_check("a")
