import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A deposed leader loses the entry of an Append, and is elected again before the clerk reaches another server."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "x")
        leader, *followers = scenario.wait_for_leader(group)
        scenario.separate([leader], followers)
        cfg.delays.drop_requests(scenario.numbers_of(client), followers)
        scenario.begin(client.Append, "a", "lost")
        scenario.wait_until("the leader has saved the Append", lambda: scenario.has_saved([leader], "lost"))
        scenario.wait_for_leader(followers)
        scenario.new_client().Put("b", "y")

        cfg.delays.stop_holding()
        cfg.delays.drop_requests(scenario.numbers_of(client), group)
        scenario.wait_until("the Append is overwritten", lambda: not scenario.has_saved([leader], "lost"))
        scenario.elect(leader)
        scenario.finish_and_check("a")
