import pytest


@getattr(pytest.mark, "2C")
def TestProof(make_config):
    """An entry of an older term must not be applied while another leader can replace it."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first, *others = scenario.wait_for_leader()
        scenario.commit([first, *others], 101)
        cfg.disconnect(first)
        scenario.start(first, 102)
        second, voter = scenario.wait_for_leader(others)
        cfg.disconnect(second)
        scenario.start(second, 103)

        # The first leader returns, and copies its old entry to a majority.
        cfg.connect(first)
        scenario.wait_for_leader([first, voter])
        scenario.wait_for_replies([voter], first, 4)

        # The second leader's entry has a newer term, so it wins.
        cfg.disconnect(first)
        cfg.connect(second)
        cfg.one(104, 2, True)
