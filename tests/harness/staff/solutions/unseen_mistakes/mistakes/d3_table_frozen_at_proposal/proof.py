import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """An Append is uncommitted when the leader proposes its shard's move, and the clerk retries at the new owner."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        client = scenario.new_client()
        client.Put(key, "start")
        leader, *followers = scenario.wait_for_leader(old)
        cfg.delays.drop_replies(old, scenario.numbers_of(client))
        cfg.delays.hold_replies(followers, [leader])
        scenario.begin(client.Append, key, "x")
        cfg.sleep(0.05)
        scenario.move(key, new)
        cfg.sleep(0.3)
        cfg.delays.stop_holding()
        cfg.delays.drop_replies(old, scenario.numbers_of(client))
        cfg.delays.release(followers)
        scenario.wait_until("the new owner answers", scenario.has_returned, 25)
        scenario.finish_and_check(key)
