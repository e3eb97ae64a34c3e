import pytest


@getattr(pytest.mark, "2A")
def TestProof(make_config):
    """A vote from an earlier term must not elect a candidate."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, candidate, rival = scenario.wait_for_leader()
        cfg.delays.drop_requests([leader, rival], [candidate])
        cfg.delays.drop_requests([candidate], [leader])
        cfg.delays.hold_replies([rival], [candidate], "RequestVote")
        scenario.wait_until_held([rival], [candidate])

        # The rival wins the next term, in which the candidate campaigns again.
        cfg.delays.drop_requests([leader, candidate], [rival])
        scenario.wait_until(
            "the rival leads the candidate's term",
            lambda: scenario.leads(rival) and scenario.term(candidate) == scenario.term(rival),
        )
        cfg.delays.release()
        cfg.sleep(0.02)
        assert cfg.GetState(candidate) != cfg.GetState(rival), "two leaders in one term"
