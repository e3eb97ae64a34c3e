"""The acknowledgements of a Get reach a deposed leader after a newer write and a second Get."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        scenario.new_client().Put("a", "old")
        leader, *followers = scenario.wait_for_leader(group)
        first, second = scenario.new_client(), scenario.new_client()
        scenario.aim_at(leader, first.Get, "a")
        cfg.delays.hold_replies(followers, [leader])
        scenario.deliver(scenario.numbers_of(first))
        cfg.sleep(0.15)
        scenario.separate([leader], followers)
        scenario.wait_for_leader(followers)
        scenario.new_client(avoiding=leader).Put("a", "new")
        scenario.aim_at(leader, second.Get, "a")
        scenario.deliver(scenario.numbers_of(second))
        cfg.sleep(0.05)
        scenario.deliver(followers)
        cfg.sleep(0.2)
        scenario.finish_and_check("a")
