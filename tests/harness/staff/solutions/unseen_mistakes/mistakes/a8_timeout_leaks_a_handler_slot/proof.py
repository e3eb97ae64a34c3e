"""Five clerks retry for 8 s at a leader whose followers are down. That server then leads again."""

import pytest

import kvraft.config  # noqa: F401 (chooses the harness)


@getattr(pytest.mark, "3A")
def TestProof(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader(scenario.one_group())
        for follower in followers:
            scenario.crash(follower)
        clients = [scenario.new_client() for _ in range(5)]
        cfg.delays.drop_requests(scenario.numbers_of(*clients), followers)
        for number, client in enumerate(clients):
            scenario.begin(client.Append, "a", f"x{number}")
        cfg.sleep(8)
        scenario.restart(*followers)
        scenario.elect(leader)
        scenario.finish_and_check("a")
