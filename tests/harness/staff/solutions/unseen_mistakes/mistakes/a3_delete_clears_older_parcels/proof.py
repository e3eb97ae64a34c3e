"""A later parcel overtakes an earlier one for another group, and then the sender restarts."""

import pytest

import shardkv.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        sender, slow, fast = scenario.join(3)
        first = scenario.key_of(sender)
        second = scenario.key_of(sender, unlike=first)
        scenario.new_client().Put(first, "x")
        cfg.delays.drop_requests(sender, slow)
        scenario.move(first, slow)
        scenario.move(second, fast)
        scenario.wait_for_transfer(second)
        cfg.sleep(1)
        scenario.restart(*sender)
        scenario.finish_and_check(first, second)
