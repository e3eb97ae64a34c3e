import pytest

import shardkv.config  # noqa: F401  (chooses the harness of part 4B)


@getattr(pytest.mark, "4B")
def TestProof(make_config):
    """Entries commit just after their handlers have timed out, while the handlers stall before the lock."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        clients = [scenario.new_client() for _ in range(4)]
        for client in clients:
            client.Put("a", "")
        cfg.stalls.before("ShardKV.submit", "with self.mu:", 0.5, nth=2)
        for attempt in range(4):
            leader, *followers = scenario.wait_for_leader(group)
            cfg.delays.hold_replies(followers, [leader])
            for i, client in enumerate(clients):
                scenario.begin(client.Append, "a", f"({attempt} {i})")
            cfg.sleep(1.05)
            cfg.delays.stop_holding()
            cfg.delays.release()
            scenario.wait_until("the Appends return", scenario.has_returned)
        cfg.stalls.stop()
        scenario.finish_and_check("a")
