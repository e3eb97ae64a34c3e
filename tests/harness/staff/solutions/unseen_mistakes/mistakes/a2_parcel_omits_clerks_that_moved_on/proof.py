"""An Append is delayed while its shard moves away and back, and its clerk writes to another shard."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        home, away = scenario.join(2)
        key, other_key = scenario.key_of(home), scenario.key_of(away)
        client = scenario.new_client()
        client.Get(key)
        leader = scenario.wait_for_leader(home)[0]
        scenario.aim_at(leader, client.Append, key, "x")
        cfg.delays.drop_requests(scenario.numbers_of(client), home)
        scenario.move(key, away)
        scenario.wait_until("the Append returns", lambda: scenario.has_returned(client))
        client.Append(other_key, "y")
        scenario.move(key, home)
        scenario.wait_for_transfer(key)
        cfg.delays.stop_holding()
        cfg.delays.release()
        cfg.sleep(0.5)
        scenario.finish_and_check(key)
