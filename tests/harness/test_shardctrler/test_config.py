"""Tests of shardctrler.config with scripted servers and clerks."""

from dataclasses import replace

import pytest

from labrun.labs.shards.controller_harness.config import Trial
from shardctrler._harness.client import ControllerOperation
from shardctrler.api import Config
from support.scripted_servers import MAKERS, raises

pytestmark = pytest.mark.quick

GROUPS = {1: ["a", "b"], 2: ["c"], 3: ["d"]}
BALANCED = Config(4, [1, 1, 1, 1, 2, 2, 2, 3, 3, 3], GROUPS)


@pytest.fixture
def cfg():
    cfg = Trial(MAKERS, "seed", print).make_config(1)
    yield cfg
    cfg.cleanup()


def client_that_gets(cfg, config):
    client = cfg.makeClient(cfg.All())
    client.clerk.answer = config
    return client


def test_correct_configurations_pass(cfg):
    cfg.check_groups(client_that_gets(cfg, Config()), [])
    cfg.check_groups(client_that_gets(cfg, BALANCED), [1, 2, 3])
    cfg.check_names(client_that_gets(cfg, BALANCED), GROUPS)
    cfg.check_same_config(BALANCED, BALANCED.copy())


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"Groups": {1: [], 2: []}}, "wanted 3 groups, got 2"),
        ({"Groups": GROUPS | {4: []}}, "wanted 3 groups, got 4"),
        ({"Groups": {1: [], 2: [], 4: []}}, "missing group 3"),
        ({"Shards": [1, 1, 1, 2, 2, 2, 3, 3, 3, 0]}, "shard 9 -> invalid group 0"),
        ({"Shards": [1, 1, 1, 1, 2, 2, 2, 2, 3, 3]}, "max 4 too much larger than min 2"),
        ({"Shards": [1] * 5 + [2] * 5}, "max 5 too much larger than min 0"),
        ({"Num": "4"}, "Query must return a Config with an int as Num"),
        *(({"Shards": shards}, "Query must return a Config with a list of 10 gids") for shards in ([1] * 9, [1] * 11, ["1"] * 10, None)),
        *(({"Groups": groups}, "Query must return a Config with a dict") for groups in ([], {"1": []}, {1: "a"}, {1: [1]})),
    ],
)  # fmt: skip
def test_wrong_configuration_fails(cfg, change, message):
    with raises(message):
        cfg.check_groups(client_that_gets(cfg, replace(BALANCED, **change)), [1, 2, 3])


def test_servers_of_a_group_must_keep_their_order(cfg):
    with raises(r"wrong servers for gid 1: \[a b\]: "):
        cfg.check_names(client_that_gets(cfg, BALANCED), {2: ["c"], 1: ["b", "a"]})


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"Num": 5}, "Num wrong"),
        ({"Shards": BALANCED.Shards[::-1]}, "Shards wrong"),
        ({"Groups": GROUPS | {4: []}}, "number of Groups is wrong"),
        ({"Groups": {1: ["a", "b"], 2: ["c"], 4: ["d"]}}, r"len\(Groups\) wrong"),
        ({"Groups": GROUPS | {3: []}}, r"len\(Groups\) wrong"),
        ({"Groups": GROUPS | {3: ["e"]}}, "Groups wrong"),
    ],
)
def test_different_configurations_fail(cfg, change, message):
    with raises(message):
        cfg.check_same_config(BALANCED, replace(BALANCED, **change))


def test_operation_has_ten_seconds_after_the_tests_last_step(cfg):
    client = cfg.makeClient(cfg.All())
    client.call = ControllerOperation("Query", (-1,), 0, called=1)
    cfg.seconds = lambda: 5
    cfg.ShutdownServer(0)
    cfg.seconds = lambda: 15
    client.check_progress()
    cfg.seconds = lambda: 15.001
    with raises(r"Query\(-1\) has not returned"):
        client.check_progress()


def test_all_configurations_are_checked_against_the_history(cfg):
    cfg.check_all_configs(client_that_gets(cfg, Config()))
    with raises("there are more configurations than changes"):
        cfg.check_all_configs(client_that_gets(cfg, Config(1)))
