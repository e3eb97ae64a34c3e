import pytest

import shardctrler.config  # noqa: F401


@getattr(pytest.mark, "4A")
def TestProof(make_config):
    """A clerk retries a Move whose reply was lost, after another clerk has moved the same shard."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *_ = scenario.wait_for_leader()
        first, second = scenario.new_client(), scenario.new_client()
        first.Join({1: ["a"], 2: ["b"]})
        scenario.lose_reply(leader, first.Move, 0, 2)
        cfg.DisconnectClient(first, cfg.All())
        assert second.Query(-1).Shards[0] == 2
        second.Move(0, 1)

        cfg.ConnectClient(first, cfg.All())
        scenario.finish()
        config = second.Query(-1)
        assert (config.Num, config.Shards[0]) == (3, 1), "the first Move took effect twice"
