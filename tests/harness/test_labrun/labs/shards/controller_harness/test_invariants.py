"""Tests of the controller's invariants, on histories that are written out or computed with the reference."""

import itertools
import math
import random

import pytest

from labrun.labs.shards.controller_harness.invariants import fewest_moves, violations
from shardctrler._harness.client import ControllerOperation
from shardctrler.api import Config
from shardctrler.common import JoinArgs, LeaveArgs, MoveArgs
from shardctrler.server import changed

pytestmark = pytest.mark.quick

ONE, BOTH = {1: ["a"]}, {1: ["a"], 2: ["b"]}
FIRST = Config(1, [1] * 10, ONE)
SECOND = Config(2, [1] * 5 + [2] * 5, BOTH)
JOIN_1, JOIN_2 = ("Join", ONE), ("Join", {2: ["b"]})


def in_sequence(*calls):
    """Return a history without overlaps. A Query is a number and its result."""
    history = []
    for time, (first, *rest) in enumerate(calls):
        kind, args, result = (first, rest, None) if isinstance(first, str) else ("Query", [first], rest[0])
        history.append(ControllerOperation(kind, tuple(args), 0, time, time + 0.5, result))
    return history


def first_message(history):
    return next((violation.message for violation in violations(history)), "")


def after_two_joins(shards, groups=BOTH):
    return [JOIN_1, JOIN_2, (1, FIRST), (2, Config(2, shards, groups))]


@pytest.mark.parametrize(
    ("calls", "message"),
    [
        ([JOIN_1, (-1, Config(2, [1] * 10, ONE))], "more configurations than changes"),
        ([JOIN_1, (-1, Config())], "lacks a change"),
        ([JOIN_1, (7, Config())], "lacks a change"),
        ([JOIN_1, (0, FIRST)], "another configuration"),
        ([JOIN_1, (1, FIRST), JOIN_2, (1, Config(1, [1] * 10, BOTH))], "has changed"),
        (after_two_joins([1] * 10, ONE), "wrong groups"),
        (after_two_joins([1] * 5 + [2] * 4 + [0]), "has no group"),
        (after_two_joins([1] * 6 + [2] * 4), "not even"),
        ([JOIN_1, JOIN_2, (2, SECOND), ("Move", 0, 2), (3, Config(3, SECOND.Shards, BOTH))], "Move must"),
        (
            [JOIN_1, JOIN_2, (2, SECOND), ("Join", {3: []}), (3, Config(3, [1, 1, 1, 1, 2, 2, 2, 3, 3, 3], BOTH | {3: []}))],
            "4 shards, where 3 would do",
        ),
    ],
)  # fmt: skip
def test_each_violation_is_named(calls, message):
    assert message in first_message(in_sequence(*calls))


def test_open_change_may_show_or_not_but_must_not_disappear():
    def history(*results):
        join, *queries = in_sequence(JOIN_1, *((-1, result) for result in results))
        join.returned = math.inf
        return [join, *queries]

    assert first_message(history(Config(), Config(), FIRST, FIRST)) == ""
    assert "gone back" in first_message(history(FIRST, Config()))
    assert "gone back" in first_message(history(Config(), FIRST, Config()))


def test_query_that_overlaps_a_newer_answer_may_return_the_older_configuration():
    join, before, newer, older = in_sequence(JOIN_1, (-1, Config()), (-1, FIRST), (-1, Config()))
    join.returned, older.called = math.inf, newer.returned
    assert first_message([join, before, newer, older]) == ""


def test_configuration_cannot_come_from_a_change_that_had_already_made_another():
    joins_1_again = Config(2, FIRST.Shards, ONE)
    (violation,) = violations(in_sequence(JOIN_1, JOIN_2, (1, FIRST), (2, joins_1_again)))
    assert (violation.subject, violation.kind) == ("groups", "Join")
    assert violation.facts.startswith("Join({2: ['b']}) has turned Config(Num=1")


def test_configuration_cannot_come_from_a_change_that_began_after_it():
    assert "wrong groups" in first_message(
        in_sequence(JOIN_1, JOIN_2, (0, Config()), (1, Config(1, [2] * 10, {2: ["b"]})))
    )


def test_query_for_an_old_configuration_does_not_hide_a_newer_one():
    join, *queries = in_sequence(JOIN_1, (-1, FIRST), (0, Config()), (-1, Config()))
    join.returned = math.inf
    assert "gone back" in first_message([join, *queries])


@pytest.mark.parametrize("seed", range(20))
def test_overlapping_operations_of_a_correct_controller_violate_nothing(seed):
    rng, configs, history = random.Random(seed), [Config()], []
    for time in range(80):
        gid, shard, num = rng.randint(1, 14), rng.randrange(10), rng.randint(-1, len(configs) + 1)
        change = ("Join", ({gid: ["x"]},), JoinArgs({gid: ["x"]}))
        if gid in configs[-1].Groups:
            change = rng.choice([("Leave", ([gid],), LeaveArgs([gid])), ("Move", (shard, gid), MoveArgs(shard, gid))])
        configs.append(changed(configs[-1], change[2]))
        result = configs[num if num < len(configs) else -1]
        for operation in ((*change[:2], None), ("Query", (num,), result)):
            called, returned = time - rng.randrange(4), time + rng.randrange(4)
            history.append(ControllerOperation(*operation[:2], 0, called, returned, operation[2]))
    assert first_message(history) == ""


def test_fewest_moves_agrees_with_a_search():
    gids = (1, 2, 3)
    even = [each for each in itertools.product(gids, repeat=5) if all(1 <= each.count(gid) <= 2 for gid in gids)]
    for shards in itertools.combinations_with_replacement((0, *gids), 5):
        assert fewest_moves(shards, gids) == min(sum(map(int.__ne__, shards, each)) for each in even)
