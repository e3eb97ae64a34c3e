import pytest


@getattr(pytest.mark, "2B")
def TestProof(make_config):
    """A leader must not count what a follower acknowledged in an earlier term."""
    with make_config(5) as cfg, cfg.scenario as scenario:
        leader, stale, *others = scenario.wait_for_leader()
        scenario.commit([leader, stale, *others], 101)
        cfg.partition([leader, stale], others)
        scenario.start(leader, 102, 103, 104)
        scenario.wait_for_replies([stale], leader, 3)

        # Another leader replaces the three entries.
        successor, *_ = scenario.wait_for_leader(others)
        scenario.commit([successor], 105)
        scenario.heal()
        scenario.wait_until_applied(range(5), 2)

        # The first leader returns, and its next entry reaches only one follower.
        scenario.elect(leader)
        scenario.wait_for_leader()
        helper, *rest = others
        cfg.partition([leader, helper], [stale, *rest])
        scenario.start(leader, 106)
        successor, *_ = scenario.wait_for_leader([stale, *rest])
        scenario.commit([successor], 107)
        scenario.heal()
        cfg.one(108, 5, True)
