"""A clerk cannot reach the leader for some seconds, while the followers answer it."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "x")
        leader = scenario.wait_for_leader(group)[0]
        cfg.delays.drop_requests(scenario.numbers_of(client), [leader])
        scenario.begin(client.Append, "a", "y")
        cfg.sleep(4)
        scenario.finish_and_check("a")
