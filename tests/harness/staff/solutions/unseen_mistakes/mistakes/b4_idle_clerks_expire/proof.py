import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """The retry of an executed Append arrives five configurations later."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        client = scenario.new_client()
        client.Put("a", "x")
        leader, *_ = scenario.wait_for_leader(group)
        scenario.lose_reply(leader, client.Append, "a", "y")
        for _ in range(5):
            scenario.move("b", group)
        cfg.sleep(1)
        scenario.finish_and_check("a")
