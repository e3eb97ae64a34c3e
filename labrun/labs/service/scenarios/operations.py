"""The written scenarios of part 3A, which also apply to the controller and to shards.

Parts 4A and 4B run the same functions, so these use only the methods that all services share
(labrun.labs.service.harness.steering).
"""

from collections.abc import Callable

from labrun.hunt.written import Subject
lazy from labrun.labs.kv.harness.config import Config

OPERATIONS = Subject("3A", "operations")
REPETITIONS = Subject("3A", "repeated requests")
DEPOSED_LEADERS = Subject("3A", "deposed leaders")
SUBJECTS = [OPERATIONS, REPETITIONS, DEPOSED_LEADERS]


@OPERATIONS.scenario("assignment 3A, Build")
def answers_a_write_and_a_read(make_config: Callable[..., Config]) -> None:
    """One clerk writes and reads, and nothing fails."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        scenario.one_group()
        client = scenario.new_client()
        client.overwrite("a", "apple")
        client.write("a", "banana")
        scenario.finish_and_check()


@OPERATIONS.scenario("paper, section 8")
def leaves_a_leader_that_is_cut_off(make_config: Callable[..., Config]) -> None:
    """The clerks' leader stays cut off from its peers, and the clerks reach all servers."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        writer, reader = scenario.new_client(), scenario.new_client()
        writer.write("a", "apple")
        reader.read("a")
        leader, *followers = scenario.wait_for_leader(group)
        scenario.cut_off(leader)
        scenario.aim_at(leader, writer.write, "a", "banana")
        scenario.aim_at(leader, reader.read, "a")
        cfg.delays.stop_holding()
        scenario.deliver()
        scenario.wait_for_leader(followers)
        cfg.check_answers()
        scenario.finish_and_check()


@OPERATIONS.scenario("paper, section 8")
def reads_no_old_data(make_config: Callable[..., Config]) -> None:
    """Reads reach cut-off leaders just after their successors' first writes, and then a leader that has restarted."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        group = scenario.one_group()
        reader = scenario.new_client()
        for number in range(12):  # a lease that is too long shows only after an early election
            old_leader, *followers = scenario.wait_for_leader(group)
            reader.read("a")
            writers = [scenario.new_client(avoiding=old_leader) for _ in followers]
            for follower, writer in zip(followers, writers, strict=True):  # so that no clerk has to find the successor
                scenario.aim_at(follower, writer.write, "a", f"({writer.number})")
            cfg.sleep(cfg.rng.uniform(0.1, 0.3))
            scenario.cut_off(old_leader)
            scenario.wait_for_leader(followers)
            cfg.delays.stop_holding()
            scenario.deliver()
            scenario.wait_for_first(*writers)
            scenario.aim_at(old_leader, reader.read, "a")
            scenario.deliver()
            scenario.happens(lambda: scenario.has_returned(reader), 0.05 if number else 1)
            scenario.finish()
        scenario.restart(*group)
        reader.read("a")
        scenario.finish_and_check()


@OPERATIONS.scenario("paper, section 2")
def answers_with_a_bare_majority(make_config: Callable[..., Config]) -> None:
    """Only two servers of a group run: a deposed leader with an uncommitted write, and a server with a newer term."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        writer, reader = scenario.new_client(), scenario.new_client()
        first_leader, *others = scenario.wait_for_leader(scenario.one_group())
        writer.write("a", "apple")
        scenario.wait_for_replies(others, first_leader)
        scenario.separate([first_leader], others)
        scenario.aim_at(first_leader, writer.write, "a", "banana")
        scenario.deliver(scenario.numbers_of(writer))
        scenario.confirm("the old leader logs the write", lambda: scenario.has_saved([first_leader], "banana"), 1)
        scenario.crash(first_leader)
        second_leader, _ = scenario.wait_for_leader(others)

        scenario.crash(second_leader)
        scenario.restart(first_leader)
        cfg.delays.stop_holding()
        cfg.delays.lose()
        scenario.begin(reader.read, "a")
        cfg.check_answers()
        scenario.finish_and_check()


@REPETITIONS.scenario("paper, section 8")
def executes_once_after_a_lost_reply(make_config: Callable[..., Config]) -> None:
    """Clerks get no reply to operations that are not their first, and repeat them at the same leader."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader(scenario.one_group())
        writer, reader = scenario.new_client(), scenario.new_client()
        reader.read("a")
        writer.write("a", "apple")
        scenario.lose_reply(leader, writer.write, "a", "banana")
        scenario.lose_reply(leader, reader.read, "a")
        scenario.finish_and_check()


@REPETITIONS.scenario("paper, section 8")
def executes_once_across_leaders(make_config: Callable[..., Config]) -> None:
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
        scenario.finish_and_check()


@REPETITIONS.scenario("paper, section 8")
def executes_once_what_is_logged_twice(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm("the log has the operation twice", lambda: scenario.has_saved(followers, "apple", times=2), 2)
        scenario.finish_and_check()


@REPETITIONS.scenario("paper, section 8")
def ignores_a_late_request_or_reply(make_config: Callable[..., Config]) -> None:
    """A request is late, and then a reply. A clerk with a timeout of its own has gone on to its next operation."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, _, _ = scenario.wait_for_leader(scenario.one_group())
        client, other = scenario.new_client(), scenario.new_client()
        scenario.aim_at(leader, client.write, "a", "apple")
        cfg.delays.stop_holding()
        scenario.confirm("the clerk's own timeout ends its Call", lambda: scenario.has_returned(client), 3)
        if not scenario.has_returned(client):  # this clerk cannot overtake its own request
            scenario.finish_and_check()
            return
        scenario.lose_reply(leader, client.write, "a", "banana")
        scenario.deliver(scenario.numbers_of(client))
        other.read("a")
        scenario.finish_and_check()

        scenario.lose_reply(leader, client.read, "a")  # the reply is held, and arrives at `deliver`
        cfg.delays.stop_holding()
        scenario.confirm("the clerk's own timeout ends its read", lambda: scenario.has_returned(client), 3)
        if scenario.has_returned(client):
            other.write("a", "cherry")
            scenario.aim_at(leader, client.read, "a")
        scenario.deliver([leader])
        scenario.finish_and_check()


@DEPOSED_LEADERS.scenario("assignment 3A, Traps")
def confirms_no_replaced_operation(make_config: Callable[..., Config]) -> None:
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
        scenario.confirm("the old leader logs the write", lambda: scenario.has_saved([old_leader], "banana"), 0.1)
        cfg.delays.stop_holding()
        cfg.delays.drop_requests(scenario.numbers_of(rival, reader, *writers), others)
        cfg.delays.drop_replies([old_leader, *others], [new_leader], containing="cherry")  # it stays uncommitted
        scenario.deliver()

        scenario.elect(old_leader)
        cfg.delays.stop_holding()
        for _ in writers:
            other.read("b")
        scenario.finish_and_check()


@DEPOSED_LEADERS.scenario("assignment 3A, Traps")
def tells_similar_operations_apart(make_config: Callable[..., Config]) -> None:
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
            scenario.confirm_leader(deposed)
            scenario.deliver([successor])
            scenario.finish_and_check()
