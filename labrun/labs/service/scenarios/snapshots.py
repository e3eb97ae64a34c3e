"""The written scenarios of part 3B. Part 4B runs them, too."""

from collections.abc import Callable

from labrun.hunt.written import Subject
lazy from labrun.labs.kv.harness.config import Config

TRIMMING = Subject("3B", "trimming the log")
RESTORING = Subject("3B", "restoring snapshots")
SUBJECTS = [TRIMMING, RESTORING]


@TRIMMING.scenario("assignment 3B, Limits")
def trims_a_log_of_any_operation(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm_snapshots(scenario.wait_for_leader(group)[0])
        scenario.finish_and_check(key)


@TRIMMING.scenario("paper, section 7")
def takes_a_snapshot_at_the_right_index(make_config: Callable[..., Config]) -> None:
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
            scenario.confirm_snapshots(leader)
            scenario.restart(*group)
            scenario.finish_and_check()


@RESTORING.scenario("assignment 3B, Traps")
def executes_once_across_a_restart(make_config: Callable[..., Config]) -> None:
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
        scenario.finish_and_check()


@RESTORING.scenario("assignment 3B, Traps")
def executes_once_across_an_installation(make_config: Callable[..., Config]) -> None:
    """A clerk repeats an operation at a leader that has got it only within a snapshot."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        leader, latecomer, _ = scenario.wait_for_leader(group)
        writer, other = scenario.new_client(), scenario.new_client()
        writer.overwrite("a", "apple")
        scenario.wait_for_replies([latecomer], leader, 2)
        cfg.delays.drop_requests([leader], [latecomer], containing="banana")
        scenario.lose_reply(leader, writer.write, "a", "banana")
        other.read("a")  # or else the history would allow the write to take effect only at its repetition
        for _ in range(8):
            other.overwrite("b", "x" * 200)
        scenario.wait_for_snapshots([leader], "banana")

        cfg.delays.stop_holding()
        cfg.delays.hold_requests(scenario.numbers_of(writer), group)
        scenario.wait_for_snapshots([latecomer], "banana")
        scenario.confirm_installed(latecomer)
        other.write("a", "cherry")
        scenario.wait_until_received([latecomer], "cherry")
        scenario.elect(latecomer)
        scenario.finish_and_check(at=latecomer)


@RESTORING.scenario("assignment 3B, Traps")
def confirms_no_write_that_a_snapshot_skips(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm("the old leader logs the write", lambda: scenario.has_saved([old_leader], "banana"), 0.1)
        cfg.delays.stop_holding()
        scenario.deliver(others)
        scenario.confirm_installed(old_leader)
        scenario.finish_and_check(at=old_leader)


@RESTORING.scenario("assignment 3B, Traps")
def answers_repetitions_from_a_snapshot(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm_leader(deposed)
        scenario.deliver(clerks)
        scenario.deliver([successor])
        scenario.confirm_installed(deposed)
        scenario.finish_and_check(at=deposed)
