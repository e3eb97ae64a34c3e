"""The sweep of part 4B: fixed scenarios (labrun.hunt.fixed) in which each fault hits each message of a transfer.

Only about 40 random scenarios of a sharded service fit into a minute, and few of them disturb one message at the right
moment. The sweep does that systematically. `undisturbed_move` learns the messages, and `cases_of` gives each of them to
each scenario. shardkv/_harness/scenarios/moving_shard.py explains their names.

Most scenarios move five shards at once. Two move a single shard, because they write to a key that stays with the
message's receiver, and a group that leaves has no such key.

No scenario needs progress from a leader that is cut off and behind, because the assignment does not demand that.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from labrun.hunt.plan import FixedScenario, Sweep
from shardkv._harness.scenarios.moving_shard import FILLING_SHARDS, REPLY_TO
from shardkv.config import Config


def undisturbed_move(make_config: Callable[..., Config]) -> list[str]:
    """Shards move without a fault."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write()
        return shards.watch_requests()
    return []  # the groups had no leaders


def late_after_move(make_config: Callable[..., Config], message: str) -> None:
    """The {message} arrives after a retry has moved the shards, and clerks have written at both owners."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write()
        held = shards.move_and_hold(message)
        shards.try_to_write()  # these clerks begin at the old owner
        held.let_retry_overtake()
        shards.write()
        held.elect_caller()
        held.release()
        held.wait_for_effect()
        shards.finish_and_check()
        cfg.wait_for_transfers(4)  # long enough for a flood to count


def late_in_later_move(make_config: Callable[..., Config], message: str, blocked: str) -> None:
    """The {message} arrives during a later move of the same shards, which waits for the {blocked}."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write_without_reply()
        held = shards.move_and_hold(message)
        held.let_retry_overtake()
        shards.write()
        shards.move()
        shards.write()
        held.elect_caller()

        shards.move(losing=blocked)
        shards.try_to_write()
        held.release()
        held.wait_for_effect()
        shards.try_to_write()
        shards.finish_and_check()


def at_deposed_leader(make_config: Callable[..., Config], message: str) -> None:
    """The {message} reaches a replaced leader, whose next indices other operations have filled."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        shard.write_without_reply()
        held = shard.move_and_hold(message)
        deposed, key = held.receiver, shard.other_key_of(held.receivers)
        filler = scenario.new_client()
        scenario.aim_at(deposed, filler.Get, key)  # takes the index of the next leader's empty entry
        scenario.depose(held.receivers)
        writers = [scenario.new_client(avoiding=deposed) for _ in range(3)]
        for writer in writers:
            scenario.begin(writer.Put, key, "banana")
        scenario.happens(lambda: scenario.has_returned(*writers), 1)  # not if the group serves no key during a move

        scenario.deliver(scenario.numbers_of(filler))
        held.release()
        cfg.delays.stop_holding()
        held.lose_retries()
        scenario.wait_for_heartbeats(held.receivers)
        held.wait_for_effect()
        shard.finish_and_check()


def other_shard_at_index(make_config: Callable[..., Config], message: str) -> None:
    """The {message} reaches a replaced leader, whose next indices other shards of that move have filled."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write()
        with shards.splitting(message) as (senders, receivers, successor):
            scenario.deliver(senders)
            cfg.delays.stop_holding()
            scenario.deliver([successor])
            scenario.wait_for_heartbeats(receivers, senders)
        shards.finish_and_check()


def replayed_after_restart(make_config: Callable[..., Config], message: str, blocked: str) -> None:
    """The {message} follows a snapshot, and retries arrive while its receiver restarts from that snapshot."""
    with make_config(3, maxraftstate=3000) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        shard.write_without_reply()
        held = shard.move_and_hold(message)
        group = held.receivers
        scenario.begin(scenario.new_client().Put, shard.other_key_of(group), "pear" * 800)
        scenario.happens(lambda: scenario.has_snapshots(group, "pear"), 1)  # not if it serves no key during a move

        cfg.delays.stop_holding()
        cfg.delays.drop_requests(group, held.senders)  # the other group does not learn that the message has arrived
        cfg.delays.drop_replies(group, held.senders)
        held.release()
        shard.try_to_write()
        shard.move()
        scenario.wait_for_configuration(group, seconds=0.5)

        cfg.delays.stop_holding()
        shard.lose(blocked)
        cfg.delays.drop_replies(group, group, "AppendEntries")  # the group cannot commit its log again
        scenario.restart(*group)
        scenario.wait_for_leader(group)
        scenario.wait_for_calls(held.senders, group)
        cfg.delays.stop_holding()
        shard.lose(blocked)
        scenario.wait_for_heartbeats(group)
        shard.try_to_write()
        shard.finish_and_check()


def lost_for_long(make_config: Callable[..., Config], message: str) -> None:
    """The {message} is lost for 7 s, while the next move is announced and no clerk works."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write()
        shards.move(losing=message)
        cfg.sleep(2)
        shards.move()
        cfg.sleep(5)
        cfg.check_sizes()  # only the retries have filled the logs
        shards.finish_and_check()


def cases_of(function: FixedScenario, requests: Sequence[str]) -> Iterator[tuple[str, ...]]:
    """Yield the arguments with which a scenario runs. `requests` is the result of `undisturbed_move`."""
    names = list(dict.fromkeys(requests))
    for name in names:
        if function is other_shard_at_index and requests.count(name) <= FILLING_SHARDS:
            continue  # one request has several shards
        for message in name, REPLY_TO + name:
            if function is late_in_later_move:  # the later move stops at its beginning, or just before its end
                yield from ((message, blocked) for blocked in dict.fromkeys([names[0], names[-1]]))
            elif function is replayed_after_restart:
                yield message, names[0]
            else:
                yield (message,)


SWEEP = Sweep(
    functions=(
        late_after_move,
        late_in_later_move,
        at_deposed_leader,
        other_shard_at_index,
        replayed_after_restart,
        lost_for_long,
    ),
    learn=undisturbed_move,
    cases_of=cases_of,
    unchecked="not checked: faults at each message of a transfer, because no group called another while a shard moved",
)
