"""Fixed scenarios (labrun.hunt.fixed) for the traps of lab 3."""

from collections.abc import Callable

from kvraft.config import Config


def replaced_operations(make_config: Callable[..., Config]) -> None:
    """Handlers of a deposed leader wait at indices at which other operations are committed."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        writer, reader, rival, other = (cfg.makeClient(cfg.All(), number) for number in range(4))
        for client in (writer, reader, rival, other):
            client.Put("a", "")
        cfg.delays.drop_requests([old_leader], others)
        cfg.delays.drop_requests([*others, *scenario.numbers_of(rival, other)], [old_leader])
        rival.Append("a", "apple")
        other.Get("b")
        other.Get("b")

        cfg.delays.hold_requests(others, [old_leader])
        scenario.wait_until_held(others, [old_leader])
        scenario.aim_at(old_leader, writer.Append, "a", "banana")
        scenario.aim_at(old_leader, reader.Get, "a")
        scenario.deliver(scenario.numbers_of(writer, reader))
        cfg.delays.stop_holding()
        scenario.deliver(others)
        scenario.finish()
        other.Get("a")
        cfg.check_history()


def old_data(make_config: Callable[..., Config]) -> None:
    """A Get reaches a leader that is cut off, and another one a leader that has just restarted."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        reader, writer = cfg.makeClient(cfg.All(), 0), cfg.makeClient(others, 1)
        reader.Put("a", "apple")
        cfg.partition([old_leader], others)
        writer.Put("a", "banana")
        scenario.aim_at(old_leader, reader.Get, "a")
        scenario.deliver()
        scenario.happens(lambda: scenario.has_returned(reader), 1)
        scenario.finish()
        scenario.restart(*cfg.All())
        reader.Get("a")
        cfg.check_history()


def cut_off_leader(make_config: Callable[..., Config]) -> None:
    """The clerks' leader stays cut off from its peers, and the clerks reach all servers."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        scenario.wait_for_leader()
        cfg.duties.check_clerks()


def twice_in_the_log(make_config: Callable[..., Config]) -> None:
    """An operation is in the log twice before its first entry is executed."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        client = cfg.makeClient(cfg.All())
        cfg.delays.drop_replies(cfg.All(), cfg.All(), containing="apple")
        scenario.begin(client.Append, "a", "apple")
        scenario.wait_until_received(followers, "apple")
        cfg.crash1(leader)
        scenario.finish()
        client.Get("a")
        cfg.check_history()


def repeats_at_next_leader(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply, and repeat their operations at the next leader, after many other writes."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader()
        appender, putter, reader, *others = (cfg.makeClient(cfg.All(), number) for number in range(40))
        scenario.lose_reply(leader, appender.Append, "a", "apple")
        scenario.lose_reply(leader, putter.Put, "b", "banana")
        scenario.lose_reply(leader, reader.Get, "a")
        others[0].Get("b")
        for number in range(130):
            others[number % len(others)].Put("b", str(number))
        cfg.crash1(leader)
        scenario.wait_for_leader(followers)
        scenario.finish()
        reader.Get("a")
        reader.Get("b")
        cfg.check_history()


def repeats_at_same_leader(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply to operations that are not their first, and repeat them at the same leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader()
        writer, reader = cfg.makeClient(cfg.All(), 0), cfg.makeClient(cfg.All(), 1)
        reader.Get("a")
        writer.Append("a", "apple")
        scenario.lose_reply(leader, writer.Append, "a", "banana")
        scenario.lose_reply(leader, reader.Get, "a")
        scenario.finish()
        reader.Get("a")
        cfg.check_history()


def late_request(make_config: Callable[..., Config]) -> None:
    """A request is late. A clerk with a timeout of its own has gone on to its next operation by then."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader()
        client, other = cfg.makeClient(cfg.All(), 0), cfg.makeClient(cfg.All(), 1)
        scenario.aim_at(leader, client.Append, "a", "apple")
        cfg.delays.stop_holding()
        if scenario.happens(lambda: scenario.has_returned(client), 3):
            scenario.lose_reply(leader, client.Append, "a", "banana")
        scenario.deliver(scenario.numbers_of(client))
        other.Get("a")
        scenario.finish()
        other.Get("a")
        cfg.check_history()


def repeats_after_restart(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply until all servers have restarted from a snapshot with their operations."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader()
        writer, reader, *others = (cfg.makeClient(cfg.All(), number) for number in range(22))
        writer.Put("a", "apple")
        scenario.lose_reply(leader, writer.Append, "a", "banana")
        scenario.lose_reply(leader, reader.Get, "a")
        for other in others * 2:
            other.Put("b", "x" * 50)
        scenario.wait_for_snapshots(cfg.All(), "banana")
        scenario.restart(*cfg.All())
        scenario.finish()
        reader.Get("a")
        cfg.check_history()


def repeats_at_latecomer(make_config: Callable[..., Config]) -> None:
    """A clerk repeats an operation at a leader that has got it only within a snapshot."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        leader, latecomer, _ = scenario.wait_for_leader()
        writer, other = cfg.makeClient(cfg.All(), 0), cfg.makeClient(cfg.All(), 1)
        writer.Put("a", "apple")
        scenario.wait_for_replies([latecomer], leader, 2)
        cfg.delays.drop_requests([leader], [latecomer], containing="banana")
        scenario.lose_reply(leader, writer.Append, "a", "banana")
        for _ in range(8):
            other.Put("b", "x" * 200)
        scenario.wait_for_snapshots([leader], "banana")

        cfg.delays.stop_holding()
        cfg.delays.hold_requests(scenario.numbers_of(writer), cfg.All())
        scenario.wait_for_snapshots([latecomer], "banana")
        other.Append("a", "cherry")
        scenario.wait_until_received([latecomer], "cherry")
        scenario.elect(latecomer)
        scenario.finish()
        other.Get("a")
        cfg.check_history()


def skipped_index(make_config: Callable[..., Config]) -> None:
    """A deposed leader accepts a write just before a snapshot replaces its index."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader()
        writer, other = cfg.makeClient(cfg.All(), 0), cfg.makeClient(others, 1)
        writer.Put("a", "apple")
        cfg.delays.drop_requests([old_leader], others)
        cfg.delays.drop_requests(others, [old_leader])
        for _ in range(8):
            other.Put("b", "cherry" * 30)
        scenario.wait_for_snapshots(others, "cherry")

        cfg.delays.hold_requests(others, [old_leader])
        scenario.wait_until_held(others, [old_leader])
        scenario.aim_at(old_leader, writer.Append, "a", "banana")
        scenario.deliver(scenario.numbers_of(writer))
        cfg.delays.stop_holding()
        scenario.deliver(others)
        scenario.finish()
        writer.Get("a")
        cfg.check_history()


def snapshot_within_a_batch(make_config: Callable[..., Config]) -> None:
    """Many writes are committed at once and cause a snapshot, from which all servers restart."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        clients = [cfg.makeClient(cfg.All(), number) for number in range(6)]
        for fruit, size in (("apple", 30), ("banana", 60), ("cherry", 120)):
            leader, *followers = scenario.wait_for_leader()
            for client in clients:
                scenario.aim_at(leader, client.Append, str(client.number), fruit * size)
            cfg.delays.hold_replies(followers, [leader])
            scenario.deliver(scenario.numbers_of(*clients))
            scenario.finish()
            scenario.wait_for_replies(followers, leader, 2)
            scenario.restart(*cfg.All())
            for client in clients:
                client.Get(str(client.number))
            cfg.check_history()


WITHOUT_SNAPSHOTS = [
    replaced_operations,
    old_data,
    cut_off_leader,
    twice_in_the_log,
    repeats_at_next_leader,
    repeats_at_same_leader,
    late_request,
]
WITH_SNAPSHOTS = [repeats_at_latecomer, repeats_after_restart, skipped_index, snapshot_within_a_batch]
