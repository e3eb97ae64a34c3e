import pytest

import shardctrler.config  # noqa: F401  (chooses the harness of part 4A)


@getattr(pytest.mark, "4A")
def TestProof(make_config):
    """A clerk asks for the next configuration before and after the Join that creates it."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        scenario.one_group()
        client = scenario.new_client()
        num = client.Query(-1).Num + 1
        client.Query(num)
        client.Join({77: ["x"]})
        assert client.Query(num).Num == num
        scenario.finish_and_check()
