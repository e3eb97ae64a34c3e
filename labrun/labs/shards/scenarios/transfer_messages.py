"""The sweeps of part 4B, in which each fault hits each message of a transfer.

Few walks disturb one message at the right moment, so the sweeps do that systematically. `undisturbed_move` learns the
messages. labrun/labs/shards/harness/moving_shard.py explains their names.

Most scenarios move five shards at once. Two move a single shard, because they write to a key that stays with the
message's receiver, and a group that leaves has no such key.

No scenario needs progress from a leader that is cut off and behind, because the assignment does not demand that.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence

from labrun.hunt.scenario import Arguments
from labrun.hunt.written import Learned, Subject
from labrun.labs.shards.harness.moving_shard import FILLING_SHARDS, REPLY_TO
lazy from labrun.labs.shards.harness.config import Config

SUBJECT = Subject("4B", "messages of a transfer")


def undisturbed_move(make_config: Callable[..., Config]) -> list[str]:
    """Shards move without a fault."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write()
        return shards.watch_requests()
    return []  # the groups had no leaders


def _learned(cases_of: Callable[[Sequence[str]], Iterable[Arguments]]) -> Learned:
    return Learned(undisturbed_move, cases_of, "no group called another while a shard moved")


def _each_message(requests: Sequence[str]) -> Iterator[Arguments]:
    for name in dict.fromkeys(requests):
        yield from [(name,), (REPLY_TO + name,)]


def _each_message_of_one_shard(requests: Sequence[str]) -> Iterator[Arguments]:
    """Leave out the requests that have several shards, and so are rare."""
    return _each_message([name for name in requests if requests.count(name) > FILLING_SHARDS])


def _with_the_first_blocked(requests: Sequence[str]) -> list[Arguments]:
    return [(*message, requests[0]) for message in _each_message(requests)]


def _with_either_end_blocked(requests: Sequence[str]) -> list[Arguments]:
    """The later move stops at its beginning, or just before its end."""
    names = list(dict.fromkeys(requests))
    return [(*message, blocked) for message in _each_message(names) for blocked in dict.fromkeys([names[0], names[-1]])]


@SUBJECT.scenario("assignment 4B, Traps", cases=_learned(_each_message))
def ignores_a_message_after_its_move(make_config: Callable[..., Config], message: str) -> None:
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


@SUBJECT.scenario("assignment 4B, Traps", cases=_learned(_with_either_end_blocked))
def ignores_a_message_in_a_later_move(make_config: Callable[..., Config], message: str, blocked: str) -> None:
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


@SUBJECT.scenario("assignment 4B, Traps", cases=_learned(_each_message))
def confirms_no_replaced_transfer(make_config: Callable[..., Config], message: str) -> None:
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
        # A group may serve no key during a move.
        scenario.confirm("the new leader executes other writes", lambda: scenario.has_returned(*writers), 1)

        scenario.deliver(scenario.numbers_of(filler))
        held.release()
        cfg.delays.stop_holding()
        held.lose_retries()
        scenario.wait_for_heartbeats(held.receivers)
        held.wait_for_effect()
        shard.finish_and_check()


@SUBJECT.scenario("assignment 4B, Traps", cases=_learned(_each_message_of_one_shard))
def tells_the_shards_of_a_move_apart(make_config: Callable[..., Config], message: str) -> None:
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


@SUBJECT.scenario("assignment 4B, Traps", cases=_learned(_with_the_first_blocked))
def handles_a_retry_during_a_restart(make_config: Callable[..., Config], message: str, blocked: str) -> None:
    """The {message} follows a snapshot, and retries arrive while its receiver restarts from that snapshot."""
    with make_config(3, maxraftstate=3000) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        shard.write_without_reply()
        held = shard.move_and_hold(message)
        group = held.receivers
        scenario.begin(scenario.new_client().Put, shard.other_key_of(group), "pear" * 800)
        # A group may serve no key during a move.
        scenario.confirm("the receiver takes a snapshot", lambda: scenario.has_snapshots(group, "pear"), 1)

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
        has_retried = held.watch_retries()
        scenario.wait_for_leader(group)
        scenario.wait_for_calls(held.senders, group)
        scenario.confirm("a retry arrives after the restart", has_retried)
        cfg.delays.stop_holding()
        shard.lose(blocked)
        scenario.wait_for_heartbeats(group)
        shard.try_to_write()
        shard.finish_and_check()


@SUBJECT.scenario("assignment 4B, Traps", cases=_learned(_each_message))
def repeats_a_message_that_is_lost_for_long(make_config: Callable[..., Config], message: str) -> None:
    """The {message} is lost for 7 s, while the next move is announced and no clerk works."""
    with make_config(3, maxraftstate=1000) as cfg, cfg.scenario as scenario:
        shards = scenario.moving_shards()
        shards.write()
        shards.move(losing=message)
        cfg.sleep(2)
        scenario.confirm(f"the {message} is lost", shards.has_lost)
        shards.move()
        cfg.sleep(5)
        cfg.check_sizes()  # only the retries have filled the logs
        shards.finish_and_check()
