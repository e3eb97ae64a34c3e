"""Fixed scenarios (labrun.hunt.fixed) for the traps of part 4A."""

from collections.abc import Callable

from shardctrler.config import Config


def many_changes(make_config: Callable[..., Config]) -> None:
    """Up to twelve groups join and leave in a mixed order, and each server in turn tells all configurations."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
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
            scenario.wait_for_replies([follower], leader, 2)
            scenario.elect(follower)
            cfg.check_all_configs(client)
            leader = follower


def repeated_requests(make_config: Callable[..., Config]) -> None:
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


def join_twice_in_the_log(make_config: Callable[..., Config]) -> None:
    """A Join is in the log twice before its first entry is executed."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        client = cfg.makeClient(cfg.All())
        cfg.delays.drop_replies(cfg.All(), cfg.All(), containing="apple")
        scenario.begin(client.Join, {1: ["apple"]})
        scenario.wait_until_received(followers, "apple")
        cfg.crash1(leader)
        scenario.finish()
        cfg.check_all_configs(client)


def late_join(make_config: Callable[..., Config]) -> None:
    """A Join is late. A clerk with a timeout of its own has let the group leave by then."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader()
        client = cfg.makeClient(cfg.All())
        scenario.aim_at(leader, client.Join, {1: ["a"], 2: ["b"]})
        cfg.delays.stop_holding()
        if scenario.happens(lambda: scenario.has_returned(client), 3):
            client.Leave([1])
        scenario.deliver()
        scenario.finish()
        cfg.check_all_configs(client)


def replaced_requests(make_config: Callable[..., Config]) -> None:
    """A deposed leader gets a Join and a Query just before it learns of newer configurations."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        joiner, reader, rival = cfg.makeClient(cfg.All()), cfg.makeClient(cfg.All()), cfg.makeClient(others)
        reader.Join({1: ["a"]})
        cfg.delays.drop_requests([old_leader], others)
        cfg.delays.drop_requests(others, [old_leader])
        for gid in (2, 3, 4):
            rival.Join({gid: ["b"]})

        cfg.delays.hold_requests(others, [old_leader])
        scenario.wait_until_held(others, [old_leader])
        scenario.aim_at(old_leader, joiner.Join, {5: ["c"]})
        scenario.aim_at(old_leader, reader.Query, -1)
        scenario.deliver(scenario.numbers_of(joiner, reader))
        cfg.delays.stop_holding()
        scenario.deliver(others)
        scenario.finish()
        cfg.check_all_configs(reader)


SCENARIOS = [replaced_requests, many_changes, repeated_requests, join_twice_in_the_log, late_join]
