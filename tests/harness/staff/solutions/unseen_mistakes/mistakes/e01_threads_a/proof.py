import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """A deposed leader accepts an Append, and then receives a snapshot that covers the Append's index."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        key = scenario.key_of(group)
        writer = scenario.new_client()
        writer.Put(key, "first")
        deposed, _, _ = scenario.depose(group)
        reader = scenario.new_client(avoiding=deposed)
        for _ in range(40):
            reader.Get(key)
        scenario.begin(writer.Append, key, "lost")
        scenario.wait_until("the deposed leader has logged the Append", lambda: scenario.has_saved([deposed], "lost"))
        cfg.delays.stop_holding()
        cfg.sleep(1)
        scenario.finish_and_check(key)
