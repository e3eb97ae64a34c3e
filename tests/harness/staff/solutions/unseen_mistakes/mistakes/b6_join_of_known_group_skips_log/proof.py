import pytest

import shardctrler.config  # noqa: F401  (chooses the harness of part 4A)


@getattr(pytest.mark, "4A")
def TestProof(make_config):
    """A group leaves through the new leader, and asks the deposed leader to join again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        joiner = scenario.new_client()
        joiner.Join({77: ["x"]})
        deposed, *_ = scenario.depose(group)
        scenario.new_client(avoiding=deposed).Leave([77])
        scenario.aim_at(deposed, joiner.Join, {77: ["x"]})
        cfg.delays.release(scenario.numbers_of(joiner))
        cfg.sleep(0.2)
        scenario.finish_and_check()
