"""A delayed Append and its retry reach the leader together."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "x")
        leader, *followers = scenario.wait_for_leader(group)
        scenario.aim_at(leader, client.Append, "a", "y")
        scenario.wait_until_held(scenario.numbers_of(client), [leader], 2)
        cfg.delays.hold_replies(followers, [leader])
        scenario.deliver(scenario.numbers_of(client))
        cfg.delays.stop_holding()
        cfg.delays.release()
        cfg.sleep(1)
        scenario.finish_and_check("a")
