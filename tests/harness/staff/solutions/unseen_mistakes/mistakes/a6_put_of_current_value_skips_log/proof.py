"""A deposed leader receives a Put that restores the value that it still has."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        scenario.new_client().Put("a", "on")
        deposed, _, _ = scenario.depose(group)
        scenario.new_client(avoiding=deposed).Put("a", "off")
        client = scenario.new_client()
        scenario.aim_at(deposed, client.Put, "a", "on")
        scenario.deliver(scenario.numbers_of(client))
        cfg.sleep(0.2)
        scenario.finish_and_check("a")
