import pytest


@getattr(pytest.mark, "2C")
def TestProof(make_config):
    """An entry that has replaced another must survive a restart."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        former, *others = scenario.wait_for_leader()
        scenario.commit([former, *others], 101)
        cfg.disconnect(former)
        scenario.start(former, 102)
        leader, absent = scenario.wait_for_leader(others)
        cfg.disconnect(absent)
        cfg.connect(former)
        scenario.commit([leader, former], 103)

        cfg.disconnect(leader)
        scenario.restart(former)
        cfg.connect(absent)
        cfg.one(104, 2, True)
