import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """Six configurations pass between an Append whose reply is lost and its retry."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        owner, other = scenario.join(2)
        key, unrelated = scenario.key_of(owner), scenario.key_of(other)
        client = scenario.new_client()
        client.Put(key, "first")
        leader, *_ = scenario.wait_for_leader(owner)
        scenario.lose_reply(leader, client.Append, key, "once")
        for _ in range(6):
            scenario.move(unrelated, other)
        cfg.sleep(1)
        scenario.finish_and_check(key)
