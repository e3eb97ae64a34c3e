"""The reply to a Get arrives after its retry has returned, and the clerk then reads another key."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "x")
        client.Put("b", "y")
        leader = scenario.wait_for_leader(group)[0]
        scenario.lose_reply(leader, client.Get, "a")
        cfg.delays.stop_holding()
        scenario.wait_until("the Get returns", lambda: scenario.has_returned(client))
        scenario.deliver([leader])
        client.Get("b")
        scenario.finish_and_check("a", "b")
