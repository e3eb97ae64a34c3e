"""All servers restart from a snapshot in which a value contains an equals sign."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3B")
def TestProof(make_config):
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "x=1")
        client.Put("b", "filler" * 200)
        scenario.wait_for_snapshots(group, "filler")
        scenario.restart(*group)
        scenario.finish_and_check("a")
