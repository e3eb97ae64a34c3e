"""Fixed scenarios (labrun.hunt.fixed) for the traps of lab 3, which also apply to the controller and to shards.

Parts 4A and 4B run the same functions, so these use only the methods that all services share
(kvraft._harness.scenarios.steering).
"""

from collections.abc import Callable

from kvraft.config import Config


def replaced_operations(make_config: Callable[..., Config]) -> None:
    """Handlers of a deposed leader wait at indices that other operations fill, some of them when it leads again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader(scenario.one_group())
        rival, other, reader, *writers = (scenario.new_client() for _ in range(9))
        for client in (rival, other, reader, *writers):
            client.overwrite("a", "")
        scenario.separate([old_leader], others)
        cfg.delays.drop_requests(scenario.numbers_of(rival, other), [old_leader])
        rival.write("a", "apple")
        other.read("b")
        other.read("b")
        new_leader, _ = scenario.wait_for_leader(others)

        cfg.delays.hold_requests(others, [old_leader])
        scenario.wait_until_held(others, [old_leader])
        scenario.aim_at(new_leader, rival.write, "a", "cherry")
        scenario.aim_at(old_leader, writers[0].write, "a", "banana")
        scenario.aim_at(old_leader, reader.read, "a")
        for writer in writers[1:]:  # more than the new leader has entries
            scenario.aim_at(old_leader, writer.write, "a", f"({writer.number})")
        scenario.deliver(scenario.numbers_of(reader, *writers))
        cfg.delays.stop_holding()
        cfg.delays.drop_requests(scenario.numbers_of(rival, reader, *writers), others)
        cfg.delays.drop_replies([old_leader, *others], [new_leader], containing="cherry")  # it stays uncommitted
        scenario.deliver()

        scenario.elect(old_leader)
        cfg.delays.stop_holding()
        for _ in writers:
            other.read("b")
        scenario.finish_and_check("a")


def similar_entries(make_config: Callable[..., Config]) -> None:
    """A deposed leader's indices get operations that differ from its own only in the clerk, key, value or kind."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        for has_empty_entry in (False, True):  # a new leader may begin its term with one
            committed, waiting = scenario.similar_operations()
            deposed, successor, _ = scenario.depose(group)
            scenario.wait_for_heartbeats([server for server in group if server != deposed])
            scenario.send_in_order(successor, committed)
            if not scenario.happens(scenario.has_returned):
                scenario.finish()
            scenario.hold_entries(successor, deposed)

            writers = [scenario.new_client(avoiding=deposed) for _ in waiting]
            for writer, operation in zip(writers, waiting, strict=True):  # makes a wrong answer visible
                scenario.begin(writer.overwrite, operation.key, f"banana-{operation.key}")
            scenario.wait_until("the new leader has answered", scenario.has_returned)
            if has_empty_entry:
                filler = scenario.new_client()
                scenario.aim_at(deposed, filler.write, "z", "cherry")
                scenario.deliver(scenario.numbers_of(filler))
            scenario.send_in_order(deposed, waiting)
            scenario.deliver([successor])
            scenario.finish_and_check(*(operation.key for operation in waiting))


def old_data(make_config: Callable[..., Config]) -> None:
    """A read reaches a leader that is cut off, and another one a leader that has just restarted."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        old_leader, _, _ = scenario.wait_for_leader(group)
        reader, writer = scenario.new_client(), scenario.new_client(avoiding=old_leader)
        reader.write("a", "apple")
        scenario.cut_off(old_leader)
        writer.write("a", "banana")
        scenario.aim_at(old_leader, reader.read, "a")
        scenario.deliver()
        scenario.happens(lambda: scenario.has_returned(reader), 1)
        scenario.finish()
        scenario.restart(*group)
        reader.read("a")
        scenario.finish_and_check("a")


def cut_off_leader(make_config: Callable[..., Config]) -> None:
    """The clerks' leader stays cut off from its peers, and the clerks reach all servers."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        writer, reader = scenario.new_client(), scenario.new_client()
        writer.write("a", "apple")
        reader.read("a")
        leader, *followers = scenario.wait_for_leader(group)
        scenario.cut_off(leader)
        scenario.begin(writer.write, "a", "banana")
        scenario.begin(reader.read, "a")
        scenario.wait_for_leader(followers)
        cfg.check_answers()
        scenario.finish_and_check("a")


def twice_in_the_log(make_config: Callable[..., Config]) -> None:
    """An operation is in the log twice before its first entry is executed."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        leader, *followers = scenario.wait_for_leader(group)
        cfg.delays.drop_replies(group, group, containing="apple")
        scenario.begin(scenario.new_client().write, "a", "apple")
        scenario.wait_until_received(followers, "apple")
        cfg.delays.drop_replies(group, group, "AppendEntries")  # the next leader may log an entry of its own
        scenario.crash(leader)
        scenario.wait_for_leader(followers)
        cfg.sleep(0.5)  # the clerk repeats its operation
        scenario.finish_and_check("a")


def repeats_at_next_leader(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply, and repeat their operations at the next leader, after many other writes."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *followers = scenario.wait_for_leader(scenario.one_group())
        writer, overwriter, reader, *others = (scenario.new_client() for _ in range(40))
        scenario.lose_reply(leader, writer.write, "a", "apple")
        scenario.lose_reply(leader, overwriter.overwrite, "b", "banana")
        scenario.lose_reply(leader, reader.read, "a")
        others[0].read("b")
        for number in range(130):
            others[number % len(others)].overwrite("b", str(number))
        scenario.crash(leader)
        scenario.wait_for_leader(followers)
        scenario.finish_and_check("a", "b")


def repeats_at_same_leader(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply to operations that are not their first, and repeat them at the same leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader(scenario.one_group())
        writer, reader = scenario.new_client(), scenario.new_client()
        reader.read("a")
        writer.write("a", "apple")
        scenario.lose_reply(leader, writer.write, "a", "banana")
        scenario.lose_reply(leader, reader.read, "a")
        scenario.finish_and_check("a")


def late_request(make_config: Callable[..., Config]) -> None:
    """A request is late, and then a reply. A clerk with a timeout of its own has gone on to its next operation."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader(scenario.one_group())
        client, other = scenario.new_client(), scenario.new_client()
        scenario.aim_at(leader, client.write, "a", "apple")
        cfg.delays.stop_holding()
        if scenario.happens(lambda: scenario.has_returned(client), 3):
            scenario.lose_reply(leader, client.write, "a", "banana")
        scenario.deliver(scenario.numbers_of(client))
        other.read("a")
        scenario.finish_and_check("a")

        scenario.lose_reply(leader, client.read, "a")  # the reply is held, and arrives at `deliver`
        cfg.delays.stop_holding()
        if scenario.happens(lambda: scenario.has_returned(client), 3):
            other.write("a", "cherry")
            scenario.aim_at(leader, client.read, "a")
        scenario.deliver([leader])
        scenario.finish_and_check("a")


def repeats_after_restart(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply until all servers have restarted from a snapshot with their operations."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        leader, _, _ = scenario.wait_for_leader(group)
        writer, reader, *others = (scenario.new_client() for _ in range(22))
        writer.overwrite("a", "apple")
        scenario.lose_reply(leader, writer.write, "a", "banana")
        scenario.lose_reply(leader, reader.read, "a")
        for other in others * 2:
            other.overwrite("b", "x" * 50)
        scenario.wait_for_snapshots(group, "banana")
        scenario.restart(*group)
        scenario.finish_and_check("a")


def repeats_at_latecomer(make_config: Callable[..., Config]) -> None:
    """A clerk repeats an operation at a leader that has got it only within a snapshot."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        leader, latecomer, _ = scenario.wait_for_leader(group)
        writer, other = scenario.new_client(), scenario.new_client()
        writer.overwrite("a", "apple")
        scenario.wait_for_replies([latecomer], leader, 2)
        cfg.delays.drop_requests([leader], [latecomer], containing="banana")
        scenario.lose_reply(leader, writer.write, "a", "banana")
        for _ in range(8):
            other.overwrite("b", "x" * 200)
        scenario.wait_for_snapshots([leader], "banana")

        cfg.delays.stop_holding()
        cfg.delays.hold_requests(scenario.numbers_of(writer), group)
        scenario.wait_for_snapshots([latecomer], "banana")
        other.write("a", "cherry")
        scenario.wait_until_received([latecomer], "cherry")
        scenario.elect(latecomer)
        scenario.finish_and_check("a")


def skipped_index(make_config: Callable[..., Config]) -> None:
    """A deposed leader accepts a write just before a snapshot replaces its index."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        old_leader, *others = scenario.wait_for_leader(scenario.one_group())
        writer, other = scenario.new_client(), scenario.new_client(avoiding=old_leader)
        writer.overwrite("a", "apple")
        scenario.separate([old_leader], others)
        for _ in range(8):
            other.overwrite("b", "cherry" * 30)
        scenario.wait_for_snapshots(others, "cherry")

        cfg.delays.hold_requests(others, [old_leader])
        scenario.wait_until_held(others, [old_leader])
        scenario.aim_at(old_leader, writer.write, "a", "banana")
        scenario.deliver(scenario.numbers_of(writer))
        cfg.delays.stop_holding()
        scenario.deliver(others)
        scenario.finish_and_check("a")


def repeats_at_deposed_leader(make_config: Callable[..., Config]) -> None:
    """Clerks repeat executed operations at a deposed leader, just before it gets a snapshot that has them."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        deposed, successor, follower = scenario.depose(scenario.one_group())
        writer, reader, other = scenario.new_client(), scenario.new_client(), scenario.new_client(avoiding=deposed)
        clerks = scenario.numbers_of(writer, reader)
        cfg.delays.drop_requests(clerks, [deposed])
        other.write("a", "apple")
        scenario.lose_reply(successor, writer.write, "a", "banana")
        scenario.lose_reply(successor, reader.read, "a")
        for _ in range(8):
            other.overwrite("b", "cherry" * 30)
        scenario.wait_for_snapshots([successor], "cherry")

        cfg.delays.stop_holding()
        scenario.separate([deposed], [successor, follower])
        cfg.delays.drop_requests(clerks, [successor, follower])
        cfg.delays.hold_requests(clerks, [deposed])
        cfg.delays.lose()
        scenario.hold_entries(successor, deposed)
        for clerk in clerks:
            scenario.wait_until_held([clerk], [deposed])
        scenario.deliver(clerks)
        scenario.deliver([successor])
        scenario.finish_and_check("a")


def snapshot_within_a_batch(make_config: Callable[..., Config]) -> None:
    """Many writes are committed at once and cause a snapshot, from which all servers restart."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        clients = {key: scenario.new_client() for key in "abcdef"}
        for fruit, size in (("apple", 30), ("banana", 60), ("cherry", 120)):
            leader, *followers = scenario.wait_for_leader(group)
            for key, client in clients.items():
                scenario.aim_at(leader, client.write, key, fruit * size)
            cfg.delays.hold_replies(followers, [leader])
            scenario.deliver(scenario.numbers_of(*clients.values()))
            scenario.finish()
            scenario.wait_for_replies(followers, leader, 2)
            scenario.restart(*group)
            scenario.finish_and_check(*clients)


def log_of_one_operation(make_config: Callable[..., Config]) -> None:
    """Only Gets fill the log, then only Puts, only Appends, and only the repetitions of one Append."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group, client, key = scenario.one_group(), scenario.new_client(), "a" * 60
        scenario.fill_log(group, client.read, key)  # the key does not exist yet
        scenario.fill_log(group, client.overwrite, key, "apple")
        scenario.fill_log(group, client.read, key)
        scenario.fill_log(group, client.write, key, "banana")
        cfg.delays.drop_replies(group, scenario.numbers_of(client))
        scenario.begin(client.write, key, "cherry" * 20)
        scenario.fill_log(group)
        scenario.finish_and_check(key)


WITHOUT_SNAPSHOTS = [
    replaced_operations,
    old_data,
    cut_off_leader,
    twice_in_the_log,
    repeats_at_next_leader,
    repeats_at_same_leader,
    late_request,
    similar_entries,
]
WITH_SNAPSHOTS = [
    repeats_at_latecomer,
    repeats_after_restart,
    skipped_index,
    repeats_at_deposed_leader,
    snapshot_within_a_batch,
    log_of_one_operation,
]
