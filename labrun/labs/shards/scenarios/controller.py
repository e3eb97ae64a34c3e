"""The written scenarios of part 4A that are about configurations."""

from collections.abc import Callable

from labrun.hunt.written import Subject
lazy from labrun.labs.shards.controller_harness.config import Config

CONFIGURATIONS = Subject("4A", "configurations")


@CONFIGURATIONS.scenario("assignment 4A, Build")
def gives_shards_to_groups_that_join(make_config: Callable[..., Config]) -> None:
    """Three groups join, one after another."""
    with make_config(3) as cfg:
        client = cfg.makeClient(cfg.All())
        for gid in (1, 2, 3):
            client.Join({gid: [f"server-{gid}"]})
        cfg.check_all_configs(client)


@CONFIGURATIONS.scenario("assignment 4A, Traps")
def balances_shards_alike_at_each_server(make_config: Callable[..., Config]) -> None:
    """Up to twelve groups join and leave in a mixed order, and a clerk queries all configurations at each server."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        _, *followers = scenario.wait_for_leader()
        client = cfg.makeClient(cfg.All())
        for gids in ([7], [8, 9], [3], [20], [1], [15, 2, 30], [4, 5, 6]):
            client.Join({gid: [f"server-{gid}"] for gid in gids})
        for gids in ([8], [1, 30, 4], [7, 2], [20, 5]):
            client.Leave(gids)
        client.Move(0, 15)
        client.Move(1, 15)
        client.Join({8: ["server-8"]})
        client.Leave([3, 6, 8, 9, 15])
        client.Join({3: ["server-3"]})
        cfg.check_all_configs(client)
        for follower in followers:
            scenario.finish_and_check(at=follower)


@CONFIGURATIONS.scenario("paper, section 8")
def makes_each_change_once(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply, and repeat a request of each kind after further changes, twice with a new leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        joiner, leaver, mover, reader, other = (cfg.makeClient(cfg.All()) for _ in range(5))
        other.Join({1: ["a"], 2: ["b"]})
        for gid in (3, 4, 5):
            leader, *followers = scenario.wait_for_leader()
            scenario.lose_reply(leader, joiner.Join, {gid: ["c"]})
            scenario.lose_reply(leader, leaver.Leave, [2])
            scenario.lose_reply(leader, mover.Move, gid, 1)
            scenario.lose_reply(leader, reader.Query, -1)
            other.Leave([gid])
            other.Join({2: ["b"]})
            if gid > 3:
                cfg.crash1(leader)
                scenario.wait_for_leader(followers)
            scenario.finish()
            cfg.check_all_configs(other)
