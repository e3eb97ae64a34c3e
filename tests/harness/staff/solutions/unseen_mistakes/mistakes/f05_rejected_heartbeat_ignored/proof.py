import pytest


@getattr(pytest.mark, "2B")
def TestProof(make_config):
    """A lagging follower must catch up with a new leader without a new command."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, current, lagging = scenario.wait_for_leader()
        scenario.commit([leader, current, lagging], 101)
        cfg.disconnect(lagging)
        scenario.commit([leader, current], 102, 103)
        cfg.disconnect(leader)
        cfg.connect(lagging)
        scenario.wait_for_leader([current, lagging])
        cfg.connect(leader)
        caught_up = scenario.happens(lambda: cfg.nCommitted(3)[0] == 3, 20)
        assert caught_up, "a follower still lacks committed entries after 20 s without faults"
