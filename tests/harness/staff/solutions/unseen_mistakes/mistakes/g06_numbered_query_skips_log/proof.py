import pytest

import shardctrler.config  # noqa: F401


@getattr(pytest.mark, "4A")
def TestProof(make_config):
    """A clerk asks a leader that is cut off for a configuration that the majority has created."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        reader, writer = cfg.makeClient([leader]), cfg.makeClient(followers)
        reader.Join({1: ["a"]})
        cfg.partition([leader], followers)
        scenario.wait_for_leader(followers)
        writer.Join({2: ["b"]})

        answers = []
        requests = cfg.rpcCount(leader)
        querying = cfg.spawn("reader", lambda: answers.append(reader.Query(2)))
        scenario.wait_until("the old leader has the Query", lambda: cfg.rpcCount(leader) > requests)
        cfg.sleep(1)
        cfg.ConnectAll()
        cfg.ConnectClient(reader, cfg.All())
        scenario.finish()
        cfg.wait_for(querying, 20)
        assert answers[0].Num == 2, f"Query(2) returned configuration {answers[0].Num} after the second Join"
