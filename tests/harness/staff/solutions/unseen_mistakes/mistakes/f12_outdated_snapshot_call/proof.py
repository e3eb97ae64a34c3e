import pytest


@getattr(pytest.mark, "2D")
def TestProof(make_config):
    """A follower must ignore its service's snapshot if the leader has sent a newer one."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, slow, other = scenario.wait_for_leader()
        cfg.delays.hold_service(slow, 9)
        scenario.commit([leader, other], *range(101, 110))
        scenario.wait_until("the slow service has received index 9", lambda: cfg.delays.holds_service(slow))

        # The leader's snapshot at index 19 arrives before the slow service calls Snapshot for index 9.
        cfg.delays.drop_requests([leader], [slow], "AppendEntries with entries")
        scenario.commit([leader, other], *range(110, 120))
        scenario.wait_for_replies([slow], leader, 2)
        scenario.heal()
        cfg.one(120, 3, True)
