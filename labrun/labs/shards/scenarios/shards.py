"""The written scenarios of part 4B that are about moving shards.

Each one works whether the old owner sends a shard or the new one fetches it, and demands none of the challenges.
"""

from collections.abc import Callable

from labrun.hunt.written import Subject
lazy from labrun.labs.shards.harness.config import Config

MOVES = Subject("4B", "moving shards")
CONFIGURATIONS = Subject("4B", "order of configurations")
REPETITIONS = Subject("4B", "repetitions across moves")
FAULTS = Subject("4B", "faults during a transfer")
SUBJECTS = [MOVES, CONFIGURATIONS, REPETITIONS, FAULTS]


@MOVES.scenario("assignment 4B, Build")
def moves_a_shard_with_its_data(make_config: Callable[..., Config]) -> None:
    """A shard moves to another group and back, and nothing fails."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        shard.write()
        shard.move()
        shard.finish_and_check()


@MOVES.scenario("assignment 4B, Traps")
def exchanges_shards_without_a_deadlock(make_config: Callable[..., Config]) -> None:
    """Two groups exchange shards, and their leaders call each other at the same time."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        one, other = scenario.join(2)
        keys = scenario.key_of(one), scenario.key_of(other)
        leader, other_leader = (scenario.wait_for_leader(group)[0] for group in (one, other))
        cfg.delays.drop_replies(one, other)
        cfg.delays.drop_replies(other, one)
        scenario.move(keys[0], other)
        scenario.move(keys[1], one)
        cfg.sleep(1)  # each group gets as far as it can without a reply
        cfg.delays.hold_requests([leader], [other_leader])
        cfg.delays.hold_requests([other_leader], [leader])
        scenario.confirm(
            "both leaders call", lambda: cfg.delays.count_held(one, other) and cfg.delays.count_held(other, one), 1
        )
        cfg.delays.stop_holding()
        cfg.delays.release()
        scenario.finish_and_check(*keys)


@MOVES.scenario("assignment 4B, Traps")
def logs_the_arrival_of_a_shard(make_config: Callable[..., Config]) -> None:
    """A shard arrives and gets writes before a follower receives it. That follower leads, and then all restart."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, key = cfg.makeClient(), scenario.key_of(old)
        client.Append(key, "apple")
        leader, latecomer, _ = scenario.wait_for_leader(new)
        cfg.ShutdownServer(1, new.index(latecomer))
        scenario.move(key, new)
        scenario.wait_for_transfer(key)
        client.Append(key, "banana")
        client.Append(key, "cherry")
        scenario.restart(latecomer)
        scenario.wait_for_replies([latecomer], leader, 3)
        scenario.finish_and_check(at=latecomer)
        scenario.restart(*old, *new)
        scenario.finish_and_check(key)


@CONFIGURATIONS.scenario("assignment 4B, Traps")
def checks_the_owner_when_it_executes(make_config: Callable[..., Config]) -> None:
    """Gets, the configuration that takes their shard away, and a write are committed together."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        writer, *readers = (cfg.makeClient() for _ in range(7))
        writer.Put(key, "apple")
        for number in range(4):
            leader, *followers = scenario.wait_for_leader(old)
            cfg.delays.hold_requests(old, cfg.controller.numbers)
            for reader in readers:
                scenario.aim_at(leader, reader.Get, key)
            scenario.aim_at(leader, writer.Append, key, f"({number})")
            scenario.move(key, new)
            scenario.wait_until_held([leader], cfg.controller.numbers)

            cfg.delays.stop_holding()
            cfg.delays.hold_replies(followers, [leader])
            scenario.deliver(scenario.numbers_of(*readers))
            cfg.delays.release([leader])
            scenario.wait_for_save(leader)  # of the configuration
            scenario.deliver(scenario.numbers_of(writer))
            cfg.delays.stop_holding()
            scenario.deliver(followers)
            scenario.finish_and_check(key)
            old, new = new, old


@CONFIGURATIONS.scenario("assignment 4B, Traps")
def refuses_a_write_after_a_transfer(make_config: Callable[..., Config]) -> None:
    """A write follows a configuration in the old owner's log, and is committed only after the transfer."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        writer, key = cfg.makeClient(), scenario.key_of(old)
        writer.Append(key, "apple")
        leader, *followers = scenario.wait_for_leader(old)
        scenario.aim_at(leader, writer.Append, key, "banana")
        cfg.delays.hold_replies(followers, [leader], containing="server-")  # a configuration names servers
        scenario.move(key, new)
        scenario.wait_until_held(followers, [leader])
        scenario.deliver(scenario.numbers_of(writer))
        scenario.confirm("the old owner logs the write", lambda: scenario.has_saved([leader], "banana"), 0.1)

        cfg.delays.stop_holding()
        cfg.delays.drop_replies(followers, [leader], containing="banana")
        scenario.deliver(followers)
        scenario.confirm("the shard arrives first", lambda: scenario.has_saved(new, "apple"), 1)
        scenario.finish_and_check(key)


@CONFIGURATIONS.scenario("assignment 4B, Traps")
def waits_for_a_lagging_old_owner(make_config: Callable[..., Config]) -> None:
    """A shard moves for the third time, while its old owner does not reach the controller and gets a write."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, key = cfg.makeClient(), scenario.key_of(old)
        for group in (new, old):
            scenario.move(key, group)
            scenario.wait_for_transfer(key)
        client.Append(key, "apple")
        cfg.delays.drop_requests(old, cfg.controller.numbers)
        scenario.move(key, new)
        scenario.wait_for_configuration(new)
        scenario.happens(lambda: scenario.has_saved(new, "apple"), 0.5)  # only if it is handed over too early
        scenario.begin(client.Append, key, "banana")
        scenario.confirm("the old owner executes the write", lambda: scenario.has_returned(client), 0.5)
        scenario.finish_and_check(key)


@CONFIGURATIONS.scenario("assignment 4B, Traps")
def skips_no_configuration(make_config: Callable[..., Config]) -> None:
    """A group does not reach the controller while it gains a shard and loses it again."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first, second, third = scenario.join(3)
        key = scenario.key_of(first)
        cfg.makeClient().Append(key, "apple")
        cfg.delays.drop_requests(second, cfg.controller.numbers)
        scenario.move(key, second)
        scenario.wait_for_configuration(first, third)
        scenario.move(key, third)
        scenario.wait_for_configuration(third)
        scenario.finish_and_check(key)


@CONFIGURATIONS.scenario("assignment 4B, Traps")
def passes_on_no_shard_before_it_arrives(make_config: Callable[..., Config]) -> None:
    """Two owners of a shard leave, one after the other, while the first one is down."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first, second, third = scenario.join(3)
        client, key = cfg.makeClient(), scenario.key_of(first)
        cfg.makeClient().Append(key, "apple")
        cfg.ShutdownGroup(0)
        scenario.move(key, second)
        scenario.wait_for_configuration(second, third)
        scenario.move(key, third)
        scenario.leave(first)
        scenario.leave(second)
        scenario.begin(client.Append, key, "banana")
        scenario.happens(lambda: scenario.has_returned(client), 1)  # only if an empty shard is served
        scenario.finish_and_check(key)


@REPETITIONS.scenario("assignment 4B, Traps")
def executes_once_at_the_new_owner(make_config: Callable[..., Config]) -> None:
    """A clerk gets no reply until the shard has moved, and its new owner has restarted from a snapshot."""
    with make_config(3, maxraftstate=100) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, key = cfg.makeClient(), scenario.key_of(old)
        client.Append(scenario.key_of(new), "apple")
        client.Append(key, "banana")
        scenario.lose_reply(scenario.wait_for_leader(old)[0], client.Append, key, "cherry")
        scenario.move(key, new)
        scenario.wait_for_transfer(key)
        scenario.wait_for_snapshots(new, "cherry")
        scenario.restart(*new)
        scenario.finish_and_check(key)


@REPETITIONS.scenario("assignment 4B, Traps")
def executes_once_at_a_third_owner(make_config: Callable[..., Config]) -> None:
    """A clerk gets no reply until the shard has passed through a group that the clerk has never used."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        first, second, third = scenario.join(3)
        key = scenario.key_of(first)
        scenario.lose_reply(scenario.wait_for_leader(first)[0], cfg.makeClient().Append, key, "apple")
        for group in (second, third):
            scenario.move(key, group)
            scenario.wait_for_transfer(key)
        scenario.finish_and_check(key)


@REPETITIONS.scenario("assignment 4B, Traps")
def executes_once_after_a_refusal(make_config: Callable[..., Config]) -> None:
    """A clerk gets no reply for a write, and its repetition reaches the old owner after the shard has moved."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, key = cfg.makeClient(), scenario.key_of(old)
        clerk, controller = scenario.numbers_of(client), scenario.wait_for_leader(cfg.controller.numbers)[:1]
        scenario.lose_reply(scenario.wait_for_leader(old)[0], client.Append, key, "apple")
        cfg.delays.stop_holding()
        cfg.delays.drop_requests(clerk, old)
        cfg.delays.hold_replies(controller, clerk)
        cfg.delays.lose()
        scenario.wait_until_held(controller, clerk)  # with the old configuration

        scenario.move(key, new)
        scenario.wait_for_transfer(key)
        cfg.delays.stop_holding()
        answers = scenario.watch_replies(old, clerk)
        scenario.deliver()
        scenario.confirm("the repetition reaches the old owner", answers, 2)
        scenario.finish_and_check(key)


@REPETITIONS.scenario("assignment 4B, Traps")
def executes_once_after_another_arrival(make_config: Callable[..., Config]) -> None:
    """A clerk gets no reply until its group has received another shard, which the clerk has used before."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, moving, staying = cfg.makeClient(), scenario.key_of(old), scenario.key_of(new)
        client.Append(moving, "apple")
        client.Append(staying, "banana")
        scenario.lose_reply(scenario.wait_for_leader(new)[0], client.Append, staying, "cherry")
        scenario.move(moving, new)
        scenario.wait_for_transfer(moving)
        scenario.finish_and_check(staying)


@FAULTS.scenario("assignment 4B, Traps")
def finishes_a_transfer_with_new_leaders(make_config: Callable[..., Config]) -> None:
    """Both groups get new leaders while a shard is between them, and a write waits for it."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, key = cfg.makeClient(), scenario.key_of(old)
        client.Append(key, "apple")
        scenario.separate(old, new)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        scenario.begin(client.Append, key, "banana")
        for group in (old, new):
            leader, *followers = scenario.wait_for_leader(group)
            cfg.delays.drop_requests([leader], followers)
            scenario.wait_for_leader(followers)
        scenario.finish_and_check(key)


@FAULTS.scenario("assignment 4B, Traps")
def finishes_a_transfer_when_it_leads_again(make_config: Callable[..., Config]) -> None:
    """The leaders of both groups lose their roles and regain them while a shard is between the groups."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        cfg.makeClient().Append(key, "apple")
        scenario.separate(old, new)
        scenario.move(key, new)
        scenario.wait_for_configuration(old, new)
        for group in (old, new):
            leader, follower, _ = scenario.wait_for_leader(group)
            scenario.elect(follower)
            scenario.elect(leader)
        scenario.finish_and_check(key)


@FAULTS.scenario("assignment 4B, Traps")
def finishes_a_transfer_after_a_restart(make_config: Callable[..., Config]) -> None:
    """Both groups restart from snapshots while a shard is between them, and its old owner has left."""
    with make_config(3, maxraftstate=100) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        key = scenario.key_of(old)
        scenario.lose_reply(scenario.wait_for_leader(old)[0], cfg.makeClient().Append, key, "apple")
        scenario.separate(old, new)
        scenario.leave(old)
        scenario.wait_for_configuration(old, new)
        scenario.confirm_snapshots(*old, *new)
        scenario.restart(*old, *new)
        scenario.finish_and_check(key)
        cfg.join(0)
        scenario.leave(new)
        scenario.finish_and_check(key)


@FAULTS.scenario("assignment 4B, Traps")
def finishes_a_transfer_from_a_snapshot(make_config: Callable[..., Config]) -> None:
    """A follower of each group learns of two moves only from a snapshot, and then leads during the second one."""
    with make_config(3, maxraftstate=100) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        latecomers = [scenario.wait_for_leader(group)[-1] for group in (shard.old, shard.new)]
        for server in latecomers:
            scenario.crash(server)
        shard.move()
        shard.write()
        cfg.wait_for_transfers(2)
        scenario.separate(shard.old, shard.new)
        shard.move()
        cfg.sleep(0.5)  # the running servers take the configuration

        scenario.restart(*latecomers)
        for server in latecomers:
            scenario.elect(server)
            scenario.confirm_installed(server)
        shard.finish_and_check()


@FAULTS.scenario("assignment 4B, Traps")
def finishes_a_transfer_without_clerks(make_config: Callable[..., Config]) -> None:
    """A group restarts from a snapshot in which it awaits a shard, and must pass the shard on without any clerk."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        old, new = scenario.join(2)
        client, key, other_key = cfg.makeClient(), scenario.key_of(old), scenario.key_of(new)
        client.Append(key, "apple")
        scenario.separate(old, new)
        scenario.move(key, new)
        scenario.wait_for_configuration(new)
        scenario.begin(client.Put, other_key, "x" * 1000)  # causes a snapshot, if the group accepts it now
        scenario.confirm("the group executes a write while it awaits the shard", scenario.has_returned, 0.5)
        scenario.finish_and_check(key)
        cfg.sleep(0.25)  # the groups may still confirm the transfer
        scenario.confirm_snapshots(*new)
        scenario.restart(*new)
        scenario.move(key, old)
        scenario.finish_and_check(key)


@FAULTS.scenario("assignment 4B, Traps")
def takes_each_step_of_a_transfer_once(make_config: Callable[..., Config]) -> None:
    """Two moves are due while one group commits nothing, so that it logs each step of the first one several times."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        keys = shard.key, shard.other_key_of(shard.new)
        slow_group = shard.new  # it loses both shards, and then gets them back
        for fruit in ("apple", "banana"):
            for key in keys:
                cfg.makeClient().Append(key, f"{fruit}-{key}")
            cfg.wait_for_transfers(2)
            scenario.separate(shard.old, shard.new)
            shard.move()
            scenario.move(keys[1], shard.new)
            scenario.wait_for_configuration(shard.old, shard.new)
            cfg.sleep(0.3)  # a group may take the second configuration, too

            cfg.delays.stop_holding()
            cfg.delays.drop_replies(slow_group, slow_group)
            cfg.sleep(1.5)  # longer than most timeouts for an entry
            scenario.finish_and_check(*keys)


@FAULTS.scenario("assignment 4B, Limits")
def trims_a_log_of_any_change(make_config: Callable[..., Config]) -> None:
    """Only configurations fill a group's log, then only refused operations, and then only arriving shards."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        client = cfg.makeClient()
        for key in shards.keys:
            client.Put(key, "pear" * 450)  # the five shards together exceed the limit of 8,000 bytes
        scenario.fill_log(shards.new, scenario.move, shards.key, shards.new)  # no shard moves

        scenario.separate(shards.old, shards.new)
        shards.move()
        scenario.wait_for_configuration(shards.old, shards.new)
        scenario.begin(client.Append, shards.key, "apple" * 30)
        scenario.happens(scenario.watch_replies(shards.new, scenario.numbers_of(client)), 1)
        scenario.fill_log(shards.new)

        for old_owner_commits in (False, True):  # at first it confirms no deletion, which would add further entries
            cfg.delays.stop_holding()
            cfg.delays.drop_requests(scenario.numbers_of(client), shards.new)
            if not old_owner_commits:
                cfg.delays.drop_replies(shards.old, shards.old)
            cfg.sleep(0.5)
            # Any snapshot is enough: a Raft may keep the snapshot's last entry, and that entry may have all shards.
            has_arrived = scenario.has_saved(shards.new, "pear")
            if has_arrived and not scenario.happens(lambda: scenario.has_snapshots(shards.new, "pear"), 2):
                scenario.fill_log(shards.new)
        scenario.confirm(
            "the shards arrive",
            lambda: scenario.has_saved(shards.new, "pear") or scenario.has_snapshots(shards.new, "pear"),
        )
        scenario.finish_and_check()
