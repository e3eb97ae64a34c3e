import pytest


@getattr(pytest.mark, "2D")
def TestProof(make_config):
    """A server whose whole log is in its snapshot must refuse an outdated candidate."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, current, lagging = scenario.wait_for_leader()
        scenario.commit([leader, current, lagging], 101)
        cfg.disconnect(lagging)
        scenario.commit([leader, current], *range(102, 110))
        cfg.sleep(0.05)  # the services take a snapshot at index 9

        cfg.disconnect(leader)
        cfg.connect(lagging)
        successor, _ = scenario.wait_for_leader([current, lagging])
        assert successor == current, "the new leader lacks eight committed entries"
        cfg.one(110, 2, True)
