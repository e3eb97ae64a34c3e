import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A Get reaches a deposed leader after a newer Put, while an earlier Get still waits for its commit."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        leader, *followers = scenario.wait_for_leader(group)
        early, late, writer = (scenario.new_client() for _ in range(3))
        for client in (early, late, writer):
            client.Put("a", "old")
        cfg.delays.drop_requests(scenario.numbers_of(writer), [leader])

        cfg.delays.hold_replies(followers, [leader])
        scenario.begin(early.Get, "a")
        cfg.sleep(0.05)
        scenario.separate([leader], followers)
        scenario.wait_for_leader(followers)
        writer.Put("a", "new")

        scenario.begin(late.Get, "a")
        cfg.sleep(0.03)
        cfg.delays.release(followers)
        cfg.sleep(0.1)
        scenario.finish_and_check("a")
